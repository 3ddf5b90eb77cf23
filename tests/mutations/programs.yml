# What keeps a deploy from running the wrong program as root, or from misjudging a machine.

standfastctl/cluster/system/shell.py:
  tests: [cluster/system/test_system]
  without:
    - why: The probe runs no program that others than root can replace.
      text: '[ -z "$unsafe" ] || return 0'
      becomes: ':'
    - why: Nor one that a group can replace.
      text: ' -o -perm -020 ! -gid 0'
      becomes: ''
    - why: Nor one whose owners could not be read.
      text: ' || unsafe=$path'
      becomes: ''
    - why: No command runs a Python that others than root can replace.
      text: '&& [ -z "$unsafe" ] && fits'
      becomes: '&& fits'
    - why: A Python without its library is not run, so `replace` goes on to install it.
      text: import ctypes, json, sys
      becomes: import sys
    - why: A deployed machine that lost its Python is not taken for one without data.
      text: echo "{LOST_PYTHON}"; exit 1;
      becomes: ':;'

standfastctl/cluster/system/system.py:
  tests: [cluster/system/test_system]
  without:
    - why: Installing a newer Java does not switch the servers to it.
      text: if linked := [one for one in fit if one.linked]
      becomes: if linked := []
