"""What a deploy and a roll would do, and what is refused."""
