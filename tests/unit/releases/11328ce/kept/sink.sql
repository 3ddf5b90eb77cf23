BEGIN TRANSACTION;
CREATE TABLE canary (
        token TEXT NOT NULL,
        partition INTEGER NOT NULL,
        "offset" INTEGER NOT NULL,
        broker INTEGER,
        stored_at INTEGER NOT NULL,
        consumer TEXT NOT NULL,
        host TEXT NOT NULL,
        PRIMARY KEY (token, partition, "offset"));
CREATE TABLE conflicts (
        topic_id TEXT NOT NULL,
        topic TEXT NOT NULL,
        partition INTEGER NOT NULL,
        "offset" INTEGER NOT NULL,
        key BLOB,
        value BLOB,
        headers TEXT NOT NULL,
        timestamp_ms INTEGER,
        event_time INTEGER,
        feed TEXT,
        sequence INTEGER,
        sha256 BLOB NOT NULL,
        stored_at INTEGER NOT NULL,
        host TEXT NOT NULL,
        PRIMARY KEY (topic_id, partition, "offset", sha256));
CREATE TABLE dead_letters (
        topic_id TEXT NOT NULL,
        topic TEXT NOT NULL,
        partition INTEGER NOT NULL,
        "offset" INTEGER NOT NULL,
        reason TEXT NOT NULL,
        feed TEXT,
        sequence INTEGER,
        timestamp_ms INTEGER,
        stored_at INTEGER NOT NULL,
        host TEXT NOT NULL,
        PRIMARY KEY (topic_id, partition, "offset"));
CREATE TABLE records (
        topic_id TEXT NOT NULL,
        topic TEXT NOT NULL,
        partition INTEGER NOT NULL,
        "offset" INTEGER NOT NULL,
        key BLOB,
        value BLOB,
        headers TEXT NOT NULL,
        timestamp_ms INTEGER,
        event_time INTEGER,
        feed TEXT,
        sequence INTEGER,
        repeat INTEGER NOT NULL,
        sha256 BLOB NOT NULL,
        stored_at INTEGER NOT NULL,
        host TEXT NOT NULL,
        PRIMARY KEY (topic_id, partition, "offset"));
INSERT INTO "records" VALUES('id','trades',1,0,X'42',X'7B2273796D626F6C223A202242222C20226E6F7465223A202274776F5C6E6C696E6573227D','[["standfast-feed", "feed-2d6e4597"], ["standfast-sequence", "2"], ["standfast-event-time", "1798255013019"]]',1798255013020,1798255013019,'feed-2d6e4597',2,0,X'9C4550E5DDB76C1DDD751FC5092A726FCC3C5971BA316439416BE4AED32838C9',1798255013628,'kafka1');
INSERT INTO "records" VALUES('id','trades',3,0,X'41',X'7B2273796D626F6C223A202241222C20226E6F7465223A20226669727374227D','[["standfast-feed", "feed-2d6e4597"], ["standfast-sequence", "1"], ["standfast-event-time", "1798255013015"]]',1798255013019,1798255013015,'feed-2d6e4597',1,0,X'38FA2CF2220D1CBB94B6243CFF701F498BB71DF2B6EB5577B36C8542262B00B8',1798255013628,'kafka1');
INSERT INTO "records" VALUES('id','trades',3,1,X'43',X'7B2273796D626F6C223A202243222C20226E6F7465223A20227468697264227D','[["standfast-feed", "feed-2d6e4597"], ["standfast-sequence", "3"], ["standfast-event-time", "1798255013027"]]',1798255013027,1798255013027,'feed-2d6e4597',3,0,X'AE97B363FA19A26768A3656C5490B9D468F8848D97F7E2407AE41D4C7FF5573D',1798255013628,'kafka1');
CREATE TABLE standfast_schema (version INTEGER NOT NULL PRIMARY KEY);
INSERT INTO "standfast_schema" VALUES(1);
CREATE UNIQUE INDEX records_of_feed ON records (feed, sequence)
        WHERE repeat = 0 AND sequence IS NOT NULL;
CREATE INDEX records_repeated ON records (feed, sequence)
        WHERE repeat <> 0;
CREATE INDEX canary_by_age ON canary (stored_at);
CREATE VIEW events AS SELECT * FROM records WHERE repeat <> 1;
COMMIT;