# The user's hooks and roles.

standfastctl/tasks/roll/roll.py:
  tests: [tasks/roll/test_hooks]
  without:
    - why: A step's gate is checked again after its hook.
      text: self.recheck(step) if self.hooks.before else step
      becomes: step

standfastctl/tasks/roll/hooks.py:
  tests: [tasks/roll/test_hooks]
  without:
    - why: The after hook runs when a step fails or is interrupted.
      text: self._after(step, result)
      becomes: pass

standfastctl/deployer/own_roles.py:
  tests: [tasks/replace/test_replace]
  without:
    - why: A role that cannot be read does not stop a recovery.
      text: changes, failure = [], str(error)
      becomes: raise
