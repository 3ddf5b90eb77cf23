# Every alarm: who raises it after how long, what it means, and what to do first. Prometheus' rules and
# docs/runbook.md are generated from this file (`python -m standfastctl.reference`); a test compares it with the code.
# Capitals in a cause stand for a name. Links are relative to docs/. A row with `only` is for clusters that run that quorum.

# --- Raised by the machines, and critical. Each has a rule that fires while the alarm is active. ---

last-stand:
  means: a single broker accepts all writes; in a cluster of more than three, some partitions are written with their only live replica
  after: 1.2 s
  by: guardian
  do: "[power the other hosts on](operate/two-in-the-morning.md#2-one-replica-takes-the-writes)"
min-isr-lowered:
  means: another broker is back, but some topics still accept writes with a single replica
  after: at once
  by: guardian
  do: wait for the replicas; if it persists, `standfastctl status` names the host to power on, or to give up with `standfastctl rescue`
offline:
  means: during a last stand, some partitions have no live broker in their ISR
  after: 1.2 s
  by: guardian
  do: power on a host of that ISR
unclean-election:
  only: kraft
  means: Kafka elected a replica outside the ISR, which may lack acknowledged records; Standfast never asks for that
  after: at once
  by: guardian
  do: copy that partition's folder on the hosts whose brokers are down before they start, then run `standfastctl audit`
unsupported-feature:
  only: kraft
  means: someone raised `eligible.leader.replicas.version` or `kraft.version`, as `kafka-features.sh upgrade` does
  after: at once
  by: guardian
  do: "[disable the first again; the second cannot be lowered](start/kraft.md#features-that-must-stay-off)"
gate-kafka:
  means: the start gate holds a broker, which would lead with a damaged replica
  after: a minute after the start at most
  by: gate
  do: "[start the other brokers first](operate/operations.md#start-gate)"
mended-kafka:
  means: a broker found damaged replicas or [an older disk](operate/older-disks.md) at its start, and is fetching the missing records
  after: the start
  by: gate
  do: check the host's disk; see [what was moved aside](operate/operations.md#start-gate)
segment:
  means: the probe found a damaged segment on its broker's disk, or cannot check the segments
  after: a week at most; minutes in a small log
  by: probe
  do: "check the host's disk; the replica is [repaired by itself](operate/operations.md#damaged-segments) unless the alarm says why that waits"
older-disk:
  means: a running server's disk differs from the quorum's record, as after a snapshot; it was killed, so that its start gate repairs it
  after: 5 s
  by: probe
  do: it restarts by itself; see [older disks](operate/older-disks.md)
salvage:
  means: a starting broker saved records that its leader lacks, and that may have been acknowledged
  after: the start, or three minutes later
  by: gate, then probe
  do: "the probe resends a feed's; `standfastctl salvage` [resends the others](operate/older-disks.md#salvage)"
truncated:
  means: a running broker discarded committed records, because its leader lacks them
  after: 5 s
  by: probe
  do: "[`standfastctl salvage`](operate/older-disks.md#salvage) shows what is left of them; then run `standfastctl audit`"
rollback:
  means: the quorum's metadata was rolled back, because most voters came back with older disks
  after: 5 s
  by: probe
  do: "[put the newer disks back, or accept the loss](operate/older-disks.md#most-disks-are-older)"
gate-zookeeper:
  only: zookeeper
  means: the start gate holds or repaired a damaged voter, or a last stand excluded it
  after: a minute after the start at most
  by: gate
  do: "[start the other voters first](operate/operations.md#start-gate); after a last stand, `standfastctl rejoin`"
gate-kafka-controller:
  only: kraft
  means: the start gate holds or repaired a damaged or unformatted controller, or a last stand excluded it
  after: a minute after the start at most
  by: gate
  do: "[start the other voters first](operate/operations.md#start-gate); after a last stand, `standfastctl rejoin`"
gate-clock:
  means: the start gate holds a broker, because by its clock Kafka would compact or delete too early
  after: the start
  by: gate
  do: "[set the clock](operate/operations.md#start-gate)"
ensemble:
  means: "`standfastctl last-stand` narrowed the quorum, and not every voter has rejoined"
  after: at once
  by: the operator's command
  do: "[bring the other machines back](operate/two-in-the-morning.md#5-rejoin-the-others)"
  rule: standfast_ensemble_narrowed{$cluster} == 1  # the alarm is sent once, and may last for days
no-quorum:
  means: the voters have no quorum, so no leader can be elected and no metadata can change
  after: 1 min
  by: probe
  do: run `standfastctl status`; [power voters on](operate/two-in-the-morning.md#3-writes-fail)
away-HOST:
  means: a machine is down, or its broker or voter is unreachable or cut off from the others; one more failure may stop writes
  after: 3 min
  by: probe
  do: "[power it on](operate/two-in-the-morning.md#1-a-machine-or-server-is-down); if it is on, `standfastctl status` names the journal to read there"
partitions-offline:
  means: partitions have no leader, outside a last stand
  after: 1 min
  by: probe
  do: "[power on a host of their ISR](operate/two-in-the-morning.md#6-partitions-without-a-leader)"
under-min-isr:
  means: partitions have fewer in-sync replicas than `min.insync.replicas`, outside a last stand
  after: 3 min
  by: probe
  do: "`standfastctl status` says which broker is behind, and why"
hang-kafka:
  means: a broker hung, or its replicas are stuck, as after a full disk or without a reachable voter; it was killed, unless others are unreachable too. After its clock was set back, one that stays fenced for 3 s, or stops fetching a partition, is always killed
  after: 12 s; 1 min for stuck replicas
  by: probe
  do: it restarts by itself; bring back whatever else `standfastctl status` shows as down
hang-zookeeper:
  only: zookeeper
  means: a voter hung, and was killed unless the quorum needs it
  after: 12 s
  by: probe
  do: it restarts by itself; bring back whatever else `standfastctl status` shows as down
hang-kafka-controller:
  only: kraft
  means: a controller hung, or stopped writing to ZooKeeper during a migration, and was killed unless the quorum needs it. One that cannot elect for 3 s after its clock was set back is always killed
  after: 12 s
  by: probe
  do: it restarts by itself; bring back whatever else `standfastctl status` shows as down
unregistered:
  means: a running broker lost its registration, and was killed because Kafka never renews it
  after: 15 s; on KRaft 4 s, or 5 min if it has not served since its start
  by: probe
  do: it restarts by itself; if that repeats, `journalctl -u kafka` there shows why
restarts-UNIT:
  means: systemd restarted a unit at least three times in ten minutes, and keeps restarting it
  after: the third restart
  by: probe
  do: "`journalctl -u UNIT` shows its error"
late-CONSUMER:
  means: a consumer's oldest unread record is more than a minute old
  after: 5 min
  by: probe
  do: "`standfastctl status` names the partition, offset and host; then read `standfastctl logs CONSUMER`"
disk:
  means: a disk has less than 10% of its space or inodes free, or a broker's has less than 20% and will be full within a day; or a write to it fails or takes more than 30 s
  after: 10 s
  by: probe
  do: "`standfastctl status` names the topic that grows, and [the way out](operate/full-disks.md)"
producers-held:
  means: the brokers' disks are nearly full, so Kafka refuses all writes; spools keep their records, and other producers get errors
  after: 0 s
  by: probe
  do: "`standfastctl status` names [the way out](operate/full-disks.md); writes resume by themselves once there is room"
records-held:
  means: records outlast their retention, because a reader, a sink, a dead letter or the off-site copy still needs them; the disks fill meanwhile
  after: 1 min
  by: probe
  do: "`standfastctl status` names [the holder and its next step](operate/retention.md#when-records-are-held)"
retention:
  means: no old record can be deleted, because a broker or a group's coordinator does not answer; the disks fill meanwhile
  after: 1 h
  by: probe
  do: "`standfastctl status` names the cause"
offsite-late:
  means: the off-site copy is more than five minutes old, dated ahead by a wrong clock, or another cluster's, so a disaster would lose more than seconds
  after: 5 min
  by: shipper
  do: "`standfastctl logs offsite` says why; it catches up by itself, from what Kafka still has"
offsite-retention:
  means: the off-site copy is late, and a topic that does not wait for it will soon delete records that it lacks
  after: half of a topic's retention
  by: shipper
  do: repair the copy, or raise that topic's retention until it has caught up
offsite-missing:
  means: the store has lost or archived an object that a restore needs, so the shipper copies the log again; or it cannot be listed
  after: an hour at most
  by: shipper
  do: "`standfastctl offsite` names it; let the store [keep objects](operate/offsite.md#set-it-up) for `offsite.days`, outside archives such as Glacier"
unsafe-topics:
  means: an application created a topic with too few replicas, one on an unknown broker, or its own min ISR, flush or election setting
  after: 10 s
  by: probe
  do: "a probe repairs it once its brokers are in sync, so bring back those that `standfastctl status` names; then [fix the application's settings](develop/applications.md#topics-that-an-application-creates)"
outgrown:
  means: a topic, or an application's own topics, take more of a host's disk than their `size`; nothing is deleted, so the disk may fill
  after: 10 min
  by: probe
  do: "raise the [`size`](develop/applications.md#small-topics-kept-for-long), then `standfastctl deploy` and `standfastctl roll`"
dead-letters:
  means: records that a sink or a handler rejects went to the dead-letter topic, each with the reason
  after: at once
  by: collector
  do: "[retry or dismiss them](develop/sinks.md#dead-letters) with `standfastctl refill --dead-letters`; the log keeps them until then"
missing-COLLECTOR:
  means: the hosts' audit found records that a sink lacks or holds with other content, and cannot refill them; the log keeps them
  after: 1 min
  by: collector
  do: "run `standfastctl audit`, and follow its `next:`"
sink-away-COLLECTOR:
  means: a collector stores nothing, because its sink is down or full, or rejects even records that it already holds
  after: 1 min
  by: collector
  do: fix the database; the collector resumes by itself
copy-COLLECTOR:
  means: a host cannot compare its SQLite file with any other, so it may lack old rows
  after: 15 min
  by: collector
  do: "`standfastctl logs COLLECTOR` has the cause; start the other hosts' collectors, or run `standfastctl deploy` if the topic is missing. It [resumes by itself](develop/sinks.md#sqlite)"
stuck-TOPIC:
  means: a handler fails or hangs on a record, or a record can be neither stored nor dead-lettered; its partition is blocked, and the others continue
  after: 10 s
  by: collector
  do: fix the cause that the alarm names, and the record is [retried](develop/handlers.md#retries); or [roll back or skip](operate/operations.md#a-consumer-that-is-behind) with `standfastctl consumer rollback` or `standfastctl move-consumer --skip`
sink-back-COLLECTOR:
  means: a sink has lost records that it had stored, as in a restore or a failover; the collector reads them again, in order
  after: 2 s
  by: collector
  do: nothing, if you know why; `moved-TOPIC` follows if the log no longer has them all
moved-TOPIC:
  means: records were deleted before a collector read them or its restored sink got them again, or a partition's log was truncated
  after: at once
  by: collector
  do: run `standfastctl audit`; raise the retention, or make the sink keep up
certificate:
  means: a certificate of the machine expires within 30 days, or its broker does not load a renewed one
  after: 1 min
  by: probe
  do: run `standfastctl renew`
clock:
  means: the machine has had no time server for so long that its clock may be off by 5 s or more
  after: 10 min
  by: probe
  do: check `timedatectl timesync-status` or `chronyc tracking`
stranger-COLLECTOR:
  means: a foreign client joined a collector's consumer group; the records that it reads are not stored
  after: 1 min
  by: collector
  do: stop it, or give it its own group; then run `standfastctl audit` and `standfastctl refill`
damaged-TOPIC:
  means: a consumer is stuck at a corrupt record on the partition's leader
  after: at once
  by: collector
  do: "[check that broker's whole log](operate/operations.md#check-every-segment), unless the alarm `segment` has announced the repair"
conflict-TOPIC:
  means: a record arrived with other content than the sink has for its offset, or for its feed's number; both are kept
  after: at once
  by: collector
  do: after a rescue nothing, since [both are real](develop/sinks.md#changed-and-stray-rows). For a feed's number, look for a program that [forwards records](develop/sinks.md#forward-records) with their headers
anew-TOPIC:
  means: a topic was deleted and created again
  after: 5 s at most
  by: collector
  do: find out who did it; the sinks keep the earlier records
probe:
  means: the probe crashed, and is restarting
  after: at once
  by: probe
  do: read `journalctl -u standfast-probe`
relay-down:
  means: a producer's relay is stopped, hangs or keeps crashing; it neither accepts nor sends records
  after: 35 s
  by: alert service
  do: read `journalctl -u standfast-relay` there; its spools keep what they hold
relay-certificate:
  means: the certificate that a relay uses expires within 30 days; after that its records stay in the spool
  after: at once
  by: alert service
  do: run `standfastctl deploy`
spool-age-TOPIC:
  means: a record has waited in a relay's spool for more than a minute; that machine's disk holds its only copy
  after: 1 min
  by: alert service
  do: run `standfastctl status`; if the cluster accepts writes, read `journalctl -u standfast-relay` on that machine
spool-full-TOPIC:
  means: a relay's spool is 80% full; at 100% the relay refuses new records
  after: at once
  by: alert service
  do: "[restore writes, or enlarge the spool](operate/two-in-the-morning.md#records-wait-on-a-producer)"
spool-loss-TOPIC:
  means: a relay set aside records that Kafka will never accept, or found records damaged on its disk; the others are sent
  after: at once
  by: alert service
  do: "`standfastctl audit` names them; [resend and dismiss them](develop/sinks.md#audit-from-spool-to-sink)"
undelivered-HOST:
  means: a machine cannot deliver its alarms to the inventory's `alert`; a monitor sends this one for it
  after: the third failed attempt, 15 s
  by: alert service
  do: "`standfastctl status` shows its alarms; `standfastctl test-alarm` says why delivery fails, and clears this alarm once it works"
other:
  means: a program or a person logged any other line at priority crit
  after: at once
  by: whoever logged it
  do: read `journalctl -p crit` on that machine
  rule: standfast_alarm_active{$cluster, cause!~"$causes"} == 1

# --- Raised by Prometheus, since they need history or an outside view. They are warnings unless `wakes` is set.
# A rule fires within `after` plus one scrape: its metric needs `lag` seconds (30 by default) to show the state, and
# the rule must hold for the rest. Names that begin with $ come from the inventory. ---

unreachable:
  means: Prometheus reaches no machine of the cluster; if all are down, none can raise an alarm
  after: 1 min
  by: Prometheus
  wakes: true
  lag: 10
  do: run `standfastctl status`; if the cluster is healthy, check the monitor's network and `standfastctl certs`
  rule: absent(up{$cluster, role!="producer"} == 1)
producer-unreachable:
  means: Prometheus cannot reach a producer's machine, or its alert service does not run; it can raise no alarm itself
  after: 3 min
  by: Prometheus
  wakes: true
  do: run `standfastctl status`; if the machine is off, switch it on, since its spools may hold unsent records
  rule: count by (host) (up{$cluster, role="producer"} unless standfast_relay_up{$cluster})
not-scraped:
  means: a machine's metrics cannot be scraped, or its probe or a JMX agent exports none, so its rules cannot fire
  after: 3 min
  by: Prometheus
  do: run `standfastctl status`; read `journalctl -u standfast-metrics -u standfast-probe` on that machine
  rule: >-
    count by (host) (
      (up{$cluster, role!="producer"} unless node_time_seconds{$cluster} - standfast_probe_timestamp_seconds{$cluster} < 60)
      or node_time_seconds{$cluster} - standfast_machine_timestamp_seconds{$cluster} > 60
      or standfast_agent_up{$cluster} == 0 or node_textfile_scrape_error{$cluster} == 1)
under-replicated:
  means: a broker has replicas that are out of sync
  after: 5 min
  by: Prometheus
  do: "`standfastctl status` says why; after `standfastctl add` or `standfastctl replace` they are still catching up"
  rule: min by (machine) (standfast_broker_replicas{$cluster} - standfast_broker_in_sync_replicas{$cluster}) > 0
controllers:
  means: the cluster has no active controller, or more than one; a dead leader is not replaced
  after: 2 min
  by: Prometheus
  do: run `standfastctl status`; read `journalctl -u 'kafka*'` on the machines that claim the role
  rule: >-  # only if every live server that can be the controller is scraped
    sum(kafka_active_controller{$cluster}) != 1
    unless count(kafka_active_controller{$cluster}) < max(sum by (host) ($controllers_up{$cluster}))
metadata-lag:
  only: kraft
  means: a broker no longer follows the metadata log although the quorum is healthy; its leaders and settings are stale
  after: 3 min
  lag: 60
  by: Prometheus
  do: read `journalctl -u kafka` there, and check its network path to the controllers and `standfastctl certs`
  rule: >-
    max by (host) (kafka_metadata_lag_seconds{$cluster}) > 30
    and on () max(standfast_voter_leader{$cluster}) == 1
metadata-errors:
  only: kraft
  means: a broker or a controller could not read or apply a metadata record, and keeps running with metadata that may be wrong
  after: 30 s
  by: Prometheus
  do: find the ERROR in `journalctl -u 'kafka*'` there; after the fix, `standfastctl reboot HOST` loads the metadata again
  rule: >-
    count by (host, server) (kafka_metadata_errors_total{$cluster} > 0
      or kafka_metadata_load_errors_total{$cluster} > 0 or kafka_metadata_apply_errors_total{$cluster} > 0)
min-isr-differs:
  means: a topic's `min.insync.replicas` is below the inventory's, and no last stand lowered it
  after: 4 min
  lag: 90
  by: Prometheus
  do: "`standfastctl plan` shows it, and `standfastctl deploy` restores it; `standfastctl timeline` may say who changed it"
  rule: >-
    (max by (topic) (standfast_topic_min_in_sync_replicas{$cluster}) < on (topic) ($min_isr))
    unless on () standfast_guardian_lowered_topics{$cluster} > 0
throttle-left:
  means: a topic's replication is still throttled although all replicas are in sync; the next recovery would be slow
  after: 5 min
  lag: 90
  by: Prometheus
  do: "`standfastctl status` names the command that removes the throttle"
  rule: >-
    min by (topic) (standfast_topic_throttled{$cluster}) == 1
    unless on () standfast_broker_replicas{$cluster} > standfast_broker_in_sync_replicas{$cluster}
canary:
  means: the canary record that the probe sends through a broker each minute is not acknowledged
  after: 4 min
  lag: 90
  by: Prometheus
  do: "`standfastctl verify` sends one, and shows the broker's response"
  rule: max by (partition) (standfast_canary_acknowledged{$cluster}) == 0
feed-waits:
  means: a feed has had records in flight for a minute without any acknowledgement
  after: 90 s
  lag: 90
  by: Prometheus
  do: run `standfastctl status`; if the cluster is healthy, the feed's own output has the error
  rule: standfast_feed_waiting_seconds > 60  # no cluster label: feeds run elsewhere
feed-spool:
  means: an application's own spool holds a record older than a minute, is 80% full, or has set-aside or damaged records
  after: 90 s
  lag: 90
  by: Prometheus
  do: "`standfast spool DIR` on its machine says which; then see `spool-age`, `spool-full` or `spool-loss`"
  rule: >-  # a deployed relay's spools have their machine's alarms
    count by (feed, topic) (
      standfast_spool_oldest_seconds > 60
      or standfast_spool_used_bytes / standfast_spool_limit_bytes >= 0.8
      or standfast_spool_set_aside_records + standfast_spool_damaged_records > 0)
    unless on (feed, topic) standfast_spool_limit_bytes{job="standfast", owner="relay"}
above-promise:
  means: the last day's volume exceeds `promise.bytes_per_day`; the disks may not hold the promised retention
  after: 30 s
  by: Prometheus
  do: put the real volume into the inventory; `standfastctl plan` says whether the disks hold it
  rule: sum(increase(kafka_received_bytes_total{$cluster, $stream}[1d])) > $bytes_per_day
disk-fills:
  means: a disk has less than 20% free, and at the rate of the last six hours it will be full within a day
  after: 5 min
  by: Prometheus
  do: "`standfastctl status` names the topic that grows, and [the way out](operate/full-disks.md)"
  rule: >-
    standfast_disk_free_bytes{$cluster} / standfast_disk_size_bytes{$cluster} < 0.2
    and predict_linear(standfast_disk_free_bytes{$cluster}[6h], 86400) < 0
not-rolled:
  means: a deploy staged a change more than a day ago, and no roll has applied it
  after: 30 s
  by: Prometheus
  do: run `standfastctl plan`, then `standfastctl roll`
  rule: time() - min by (service) (standfast_set_due_timestamp_seconds{$cluster}) > 86400
audit-old:
  means: a collector runs, and its own audit has not seen the sink for 15 minutes; the log keeps its records meanwhile
  after: 5 min
  by: Prometheus
  do: "`standfastctl logs COLLECTOR` says why the audit waits"
  rule: >-
    count by (collector) (standfast_collector_sink_up{$cluster})
      unless time() - min by (collector) (standfast_audit_proof_timestamp_seconds{$cluster}) < 900
