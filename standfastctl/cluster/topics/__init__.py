"""Moving a consumer group in its topics, and deleting a topic."""
