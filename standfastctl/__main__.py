"""`python -m standfastctl`."""

from standfastctl.cli import main

main()
