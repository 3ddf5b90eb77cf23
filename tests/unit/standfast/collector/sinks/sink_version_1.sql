-- The tables of version 1, as its collectors made them; {bytes} and {int} differ by database.
CREATE TABLE standfast_schema (version {int} NOT NULL PRIMARY KEY);
CREATE TABLE records (
    topic_id TEXT NOT NULL,
    topic TEXT NOT NULL,
    partition {int} NOT NULL,
    "offset" {int} NOT NULL,
    key {bytes},
    value {bytes},
    headers TEXT NOT NULL,
    timestamp_ms {int},
    event_time {int},
    feed TEXT,
    sequence {int},
    repeat {int} NOT NULL,
    sha256 {bytes} NOT NULL,
    stored_at {int} NOT NULL,
    host TEXT NOT NULL,
    PRIMARY KEY (topic_id, partition, "offset"));
CREATE UNIQUE INDEX records_of_feed ON records (feed, sequence)
    WHERE repeat = 0 AND sequence IS NOT NULL;
CREATE INDEX records_repeated ON records (feed, sequence)
    WHERE repeat <> 0;
CREATE TABLE conflicts (
    topic_id TEXT NOT NULL,
    topic TEXT NOT NULL,
    partition {int} NOT NULL,
    "offset" {int} NOT NULL,
    key {bytes},
    value {bytes},
    headers TEXT NOT NULL,
    timestamp_ms {int},
    event_time {int},
    feed TEXT,
    sequence {int},
    sha256 {bytes} NOT NULL,
    stored_at {int} NOT NULL,
    host TEXT NOT NULL,
    PRIMARY KEY (topic_id, partition, "offset", sha256));
CREATE TABLE dead_letters (
    topic_id TEXT NOT NULL,
    topic TEXT NOT NULL,
    partition {int} NOT NULL,
    "offset" {int} NOT NULL,
    reason TEXT NOT NULL,
    feed TEXT,
    sequence {int},
    timestamp_ms {int},
    stored_at {int} NOT NULL,
    host TEXT NOT NULL,
    PRIMARY KEY (topic_id, partition, "offset"));
CREATE TABLE canary (
    token TEXT NOT NULL,
    partition {int} NOT NULL,
    "offset" {int} NOT NULL,
    broker {int},
    stored_at {int} NOT NULL,
    consumer TEXT NOT NULL,
    host TEXT NOT NULL,
    PRIMARY KEY (token, partition, "offset"));
CREATE INDEX canary_by_age ON canary (stored_at);
CREATE VIEW events AS SELECT * FROM records WHERE repeat <> 1;
INSERT INTO standfast_schema VALUES (1);
