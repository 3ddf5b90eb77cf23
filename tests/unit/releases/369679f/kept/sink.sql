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
        whole INTEGER NOT NULL DEFAULT 0,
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
INSERT INTO "records" VALUES('id','trades',0,0,X'42',X'7B2273796D626F6C223A202242222C20226E6F7465223A202274776F5C6E6C696E6573227D','[["standfast-feed", "feed-5e0d5fb7"], ["standfast-sequence", "2"], ["standfast-event-time", "1798971736334"]]',1798971738356,1798971736334,'feed-5e0d5fb7',2,0,X'D8648EFC1B31204E341D1CA645FC85B849D1A6F2721E1818CD9CCB81ECDD7FBB',1798971738585,'kafka1');
INSERT INTO "records" VALUES('id','trades',2,0,X'41',X'7B2273796D626F6C223A202241222C20226E6F7465223A20226669727374227D','[["standfast-feed", "feed-5e0d5fb7"], ["standfast-sequence", "1"], ["standfast-event-time", "1798971736333"]]',1798971738356,1798971736333,'feed-5e0d5fb7',1,0,X'C90210F5261808086570F7637258B6DFF14766A6C0E963033504A4DFAB26F38A',1798971738585,'kafka1');
INSERT INTO "records" VALUES('id','trades',0,1,X'43',X'7B2273796D626F6C223A202243222C20226E6F7465223A20227468697264227D','[["standfast-feed", "feed-5e0d5fb7"], ["standfast-sequence", "4"], ["standfast-event-time", "1798971736334"]]',1798971738356,1798971736334,'feed-5e0d5fb7',4,0,X'C8829619342BA8BC338E0042B9106506C85D28AAE2286EF366FEAD98D699335F',1798971738585,'kafka1');
CREATE TABLE standfast_schema (version INTEGER NOT NULL PRIMARY KEY);
INSERT INTO "standfast_schema" VALUES(2);
CREATE UNIQUE INDEX records_of_feed ON records (feed, topic, sequence)
        WHERE repeat = 0 AND sequence IS NOT NULL;
CREATE INDEX records_repeated ON records (feed, sequence)
        WHERE repeat <> 0;
CREATE INDEX canary_by_age ON canary (stored_at);
CREATE VIEW events AS SELECT * FROM records WHERE repeat <> 1;
COMMIT;