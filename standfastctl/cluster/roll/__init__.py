"""What a roll has to do, in which order, and whether it may go on."""
