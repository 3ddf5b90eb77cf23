collect_ignore_glob = ["*/inventory/*"]  # a release's example check is no test of ours
