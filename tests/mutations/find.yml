# What keeps `records` from calling a record absent, or stored, wrongly.

standfastd/topics/find.py:
  tests: [standfastd/topics/test_find]
  without:
    - why: A key that is not in its usual partitions is looked for in the others.
      text: if result.matches and not complaints
      becomes: if not complaints
    - why: A partition that could not be read is named.
      text: " - complaints.keys():"
      becomes: ":"

consumers/standfast/collector/audit/trace.py:
  tests: [standfast/collector/audit/test_trace]
  without:
    - why: Another record at the same offset does not count as stored.
      text: not record or is_digest_of(bytes(digest), record)
      becomes: "True"
