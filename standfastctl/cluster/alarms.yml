# Every alarm, once: who raises it after how long, what it means, what to do first. Prometheus' rules and
# docs/runbook.md are made of it (`python -m cluster.monitoring`); a test holds it against the code.
# Capitals in a cause stand for a name. Links are as seen from docs/.

# --- The machines raise these themselves, and they wake somebody. Each has a rule that fires while it stands. ---

last-stand:
  means: one broker takes all writes alone; of more than three, some partitions are written with the one copy that lives
  after: 1.2 s
  by: guardian
  do: "[switch the others on](operations.md#one-broker-is-left)"
min-isr-lowered:
  means: another broker is back, and some topics still take writes with a single copy
  after: at once
  by: guardian
  do: wait until the copies are in sync; where it lasts, `standfastctl status` names the host to switch on, and `standfastctl rescue` helps where that one is destroyed
offline:
  means: in a last stand, partitions whose in-sync set has no broker that lives
  after: 1.2 s
  by: guardian
  do: switch a host of that set on
gate-kafka:
  means: a broker does not start, since it would lead with a damaged copy
  after: the start, a minute at most
  by: gate
  do: "[start the others first](operations.md#a-server-does-not-start-the-gate)"
mended-kafka:
  means: a broker found damaged copies at its start; it put them aside, and fetches them anew
  after: at its start
  by: gate
  do: "look at the disk of its host; [what was put aside](operations.md#a-server-does-not-start-the-gate)"
gate-zookeeper:
  means: a voter does not start on damaged data, or its data were mended; or a last stand left it out
  after: the start, a minute at most
  by: gate
  do: "[start the others first](operations.md#a-server-does-not-start-the-gate); `standfastctl rejoin`"
gate-clock:
  means: a broker does not start, since by its host's clock retention would delete what it should keep
  after: the start
  by: gate
  do: "[set the clock](operations.md#a-server-does-not-start-the-gate)"
ensemble:
  means: somebody narrowed ZooKeeper's ensemble (`standfastctl last-stand`); over when it is the inventory's again
  after: at once
  by: whoever typed it
  do: "[bring the others back](two-in-the-morning.md#5-the-way-back)"
  rule: standfast_ensemble_narrowed{$cluster} == 1  # it is told once, and may last for days
no-quorum:
  means: no ZooKeeper voter serves; no leader can be elected, and nothing changes
  after: 1 min
  by: probe
  do: "`standfastctl status`; [switch voters on](two-in-the-morning.md#3-something-cannot-be-written)"
away-HOST:
  means: a machine is off, or its broker or its voter does not answer; one more death may be one too many
  after: 3 min
  by: probe
  do: "[switch it on](operations.md#one-machine-is-dead); where it is on, `journalctl -u kafka -u zookeeper` there"
partitions-offline:
  means: partitions have no leader, and it is no last stand
  after: 1 min
  by: probe
  do: "[switch a host of their in-sync set on](two-in-the-morning.md#6-partitions-without-a-leader)"
under-min-isr:
  means: partitions have fewer copies in sync than writes need, and it is no last stand
  after: 3 min
  by: probe
  do: "`standfastctl status`: which broker is behind, and why"
hang-kafka:
  means: a broker hung and was ended, or is let alone, since others do not answer either; or its copies stood still (a full disk kills the thread that fetches them), and it was ended once for that
  after: 12 s; copies 1 min
  by: probe
  do: "`standfastctl status`; it comes back by itself, or the others come first"
hang-zookeeper:
  means: a voter hung and was ended, or is let alone, since there would be no quorum without it
  after: 12 s
  by: probe
  do: "`standfastctl status`; it comes back by itself, or the others come first"
restarts-UNIT:
  means: systemd restarted a unit three times or more within ten minutes; it goes on
  after: the third
  by: probe
  do: "`journalctl -u UNIT`: its own error"
late-CONSUMER:
  means: the oldest record that a consumer has not read waits for more than a minute
  after: 5 min
  by: probe
  do: "`standfastctl status`: whether it runs, and by how much it is behind; `journalctl -u 'consumer-*'`"
disk:
  means: less than a tenth of a disk is free, a write to it fails, or takes longer than 30 s
  after: 10 s
  by: probe
  do: free some, or take a larger one
dead-letters:
  means: records that the sink cannot take went to the dead-letter topic, each with its reason
  after: at once
  by: collector
  do: "`standfastctl audit` names them; mend the cause, then `standfastctl refill --dead-letters`"
sink-away-COLLECTOR:
  means: a collector stores nothing; its sink is down or full, or refuses even what it holds already
  after: 1 min
  by: collector
  do: mend the database; the collector goes on by itself
stuck-TOPIC:
  means: a record can be neither stored nor a dead letter; its partition stands still, the others go on
  after: 10 s
  by: collector
  do: its sentence says what refuses it; it is tried again every 10 s
moved-TOPIC:
  means: records were deleted before a collector read them, or a partition's log lost its end
  after: at once
  by: collector
  do: "`standfastctl audit`; more retention, or a sink that keeps up"
certificate:
  means: a certificate of the machine ends within 30 days, or its broker does not take a renewed one
  after: 1 min
  by: probe
  do: "`standfastctl renew`"
clock:
  means: no time server was heard for so long that the machine's clock may be wrong by 5 s or more
  after: 10 min
  by: probe
  do: "`timedatectl timesync-status`, or `chronyc tracking`"
stranger-COLLECTOR:
  means: a program that is not Standfast's joined a collector's group; what it reads is not stored
  after: 1 min
  by: collector
  do: stop it, or give it a group of its own; then `standfastctl audit`, and `standfastctl refill`
damaged-TOPIC:
  means: a consumer met a damaged record at its leader, and waits there
  after: at once
  by: collector
  do: "[look at all of its log](operations.md#a-server-does-not-start-the-gate)"
conflict-TOPIC:
  means: a record came again with another content; both are kept
  after: at once
  by: collector
  do: "the sink's table `conflicts`: which one is right?"
anew-TOPIC:
  means: somebody deleted a topic and made it anew
  after: 5 s at most
  by: collector
  do: who, and why; what was in it is in the sinks
probe:
  means: the probe failed, and begins anew
  after: at once
  by: probe
  do: "`journalctl -u standfast-probe`"
undelivered-HOST:
  means: a machine cannot deliver its alarms to the inventory's `alert:`; a monitor sends this one in its place
  after: the third failed attempt, 15 s
  by: alert service
  do: "`standfastctl status` shows its alarms; `standfastctl test-alarm` says why they fail, and ends this one once they arrive"
other:
  means: a server, a script of yours or a person wrote a line at priority crit, with a cause that is none of these
  after: at once
  by: whoever wrote it
  do: "`journalctl -p crit` there"
  rule: standfast_alarm_active{$cluster, cause!~"$causes"} == 1

# --- Prometheus alone sees these: they need a history, or a look from outside. They can wait for the morning, unless
# they say `wakes`. A rule fires within `after` and one scrape. Of that time its metric needs `lag` seconds to show the
# state (30 by default), and for the rest the rule must hold. What begins with $ comes from the inventory. ---

unreachable:
  means: Prometheus reaches no machine of the cluster; if all are dead, none of them can tell
  after: 1 min
  by: Prometheus
  wakes: true
  lag: 10
  do: "`standfastctl status`; if the cluster is well, look at the monitor's network, and at `standfastctl certs`"
  rule: absent(up{$cluster} == 1)
not-scraped:
  means: a machine's metrics cannot be read, or its probe or a JMX agent gives none; its rules are blind
  after: 3 min
  by: Prometheus
  do: "`standfastctl status`; `journalctl -u standfast-metrics -u standfast-probe` there"
  rule: >-
    count by (host) (
      (up{$cluster} unless node_time_seconds{$cluster} - standfast_probe_timestamp_seconds{$cluster} < 60)
      or node_time_seconds{$cluster} - standfast_machine_timestamp_seconds{$cluster} > 60
      or standfast_agent_up{$cluster} == 0 or node_textfile_scrape_error{$cluster} == 1)
under-replicated:
  means: a broker has replicas that are out of sync
  after: 5 min
  by: Prometheus
  do: "`standfastctl status` says why; after `standfastctl add` or `standfastctl replace` they are still being copied"
  rule: min by (machine) (standfast_broker_replicas{$cluster} - standfast_broker_in_sync_replicas{$cluster}) > 0
controllers:
  means: no broker is the controller, or several think that they are; a dead leader is not replaced
  after: 2 min
  by: Prometheus
  do: "`standfastctl status`; `journalctl -u kafka` on the hosts that claim it"
  rule: >-  # only where each broker that lives is heard
    sum(kafka_active_controller{$cluster}) != 1
    unless count(kafka_active_controller{$cluster}) < max(sum by (host) (standfast_broker_up{$cluster}))
min-isr-differs:
  means: a topic takes writes with fewer copies than the inventory asks for, and no last stand lowered it
  after: 4 min
  lag: 90
  by: Prometheus
  do: "`standfastctl plan` shows it, and `standfastctl deploy` puts it back; `standfastctl timeline` may say who it was"
  rule: >-
    (max by (topic) (standfast_topic_min_in_sync_replicas{$cluster}) < on (topic) ($min_isr))
    unless on () standfast_guardian_lowered_topics{$cluster} > 0
throttle-left:
  means: a topic's replication is throttled, and all replicas are in sync; the next recovery would be slow
  after: 5 min
  lag: 90
  by: Prometheus
  do: "`standfastctl status` names the command that takes it away"
  rule: >-
    min by (topic) (standfast_topic_throttled{$cluster}) == 1
    unless on () standfast_broker_replicas{$cluster} > standfast_broker_in_sync_replicas{$cluster}
canary:
  means: the record that the probe sends each minute through a broker is not acknowledged
  after: 4 min
  lag: 90
  by: Prometheus
  do: "`standfastctl verify` sends one, and says what the broker answers"
  rule: max by (partition) (standfast_canary_acknowledged{$cluster}) == 0
feed-waits:
  means: a feed has had records under way for a minute without any acknowledgement
  after: 90 s
  lag: 90
  by: Prometheus
  do: "`standfastctl status`; if the cluster is well, the feed's own output says what refuses it"
  rule: standfast_feed_waiting_seconds > 60  # of any machine: feeds run elsewhere
above-promise:
  means: more came in within the last day than `promise.bytes_per_day`; the disks may not hold the days that are promised
  after: 30 s
  by: Prometheus
  do: "put the true figure into the inventory; `standfastctl plan` says whether the disks hold it"
  rule: sum(increase(kafka_received_bytes_total{$cluster, $stream}[1d])) > $bytes_per_day
disk-fills:
  means: less than a fifth of a disk is free, and at the rate of the last six hours it is full within a day
  after: 5 min
  by: Prometheus
  do: "`du -xh --max-depth=2 /` there: is it Kafka, or something else? `standfastctl prune`"
  rule: >-
    standfast_disk_free_bytes{$cluster} / standfast_disk_size_bytes{$cluster} < 0.2
    and predict_linear(standfast_disk_free_bytes{$cluster}[6h], 86400) < 0
not-rolled:
  means: a deploy staged a change more than a day ago, and no roll has made it live
  after: 30 s
  by: Prometheus
  do: "`standfastctl plan`, then `standfastctl roll`"
  rule: time() - min by (service) (standfast_set_due_timestamp_seconds{$cluster}) > 86400
audit-failed:
  means: the last audit found records missing or changed in a sink, or could not read everything
  after: 30 s
  by: Prometheus
  do: "[refill](operations.md#something-is-missing-in-a-database) while the log has them; then `standfastctl audit` again"
  rule: >-
    count by (collector) (standfast_audit_good{$cluster, $collectors} == 0
      and topk by (collector) (1, standfast_audit_timestamp_seconds{$cluster}))
audit-old:
  means: the last audit is older than half of `promise.retention_days`; a hole could leave the log unseen
  after: 30 s
  by: Prometheus
  do: "`standfastctl audit`, best by cron each night"
  rule: time() - max by (collector) (standfast_audit_timestamp_seconds{$cluster, $collectors}) > $retention_seconds / 2
