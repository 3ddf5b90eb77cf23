# KRaft's settings, and the metadata version that no older Kafka can read.
standfastctl/cluster/plan/metadata_version.py:
  tests: [cluster/plan/test_metadata_version]
  without:
    - why: A deploy would stage a Kafka that cannot read the metadata.
      text: if archive and is_older(archive, now)
      becomes: if False
    - why: While the controllers are down, a deploy would forget that the version was raised.
      text: finalized(features) or noted or FIRST
      becomes: finalized(features) or FIRST
standfastctl/tasks/roll/finalize.py:
  tests: [cluster/plan/test_metadata_version]
  without:
    - why: The version would rise while a crashed broker still has the old Kafka.
      text: late := behind(cluster, seen.machines, wanted)
      becomes: late := {}
standfastctl/cluster/settings/values.py:
  tests: [cluster/inventory/test_kraft]
  without:
    - why: The controllers would create and delete topics by Kafka's defaults.
      text: for row in brokers if is_shared(row.name)
      becomes: for row in brokers if False
