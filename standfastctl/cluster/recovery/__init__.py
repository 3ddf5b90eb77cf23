"""Last stand, rejoin and rescue: who may go on, and who may come back."""
