# What keeps a command from talking to the wrong machine, or from trusting a session that is dead.

standfastctl/connect/sshsettings.py:
  tests: [../servers/test_sshsettings]
  without:
    - why: No command trusts a machine whose key it has never seen.
      text: '"StrictHostKeyChecking yes"'
      becomes: '"StrictHostKeyChecking accept-new"'

standfastctl/connect/openssh.py:
  tests: [../servers/test_sshsettings, tasks/monitoring/test_logs]
  without:
    - why: A jump host's new key is not taken for a machine that was replaced.
      text: if lines[-1] == "Host key verification failed."
      becomes: if "Host key verification failed." in lines
    - why: A session whose connection has ended counts as ended, and so does its lock.
      text: |-
        finally:
                    self.close()
      becomes: |-
        finally:
                    pass
