# What Standfast sets in zookeeper.properties, in the order of the file, each with its reason.
# {names in braces} are computed from the inventory. How to read the fields: cluster/settings/catalogue.py.
file: zookeeper.properties
version: ZooKeeper 3.9.7
sections:
  - title: Who votes
    settings:
      - name: dataDir
        value: /var/lib/zookeeper/data
        owned: the layout of the hosts
        reason: Snapshots of the tree, and myid, the number of this voter.
      - name: dataLogDir
        value: /var/lib/zookeeper/log
        owned: the layout of the hosts
        reason: >-
          The transaction log, on a path of its own so that it can have a disk of its own: every
          change waits until it is flushed.
      - name: clientPort
        value: "{zookeeper_port}"
        before: VOTERS_CLOSED
        owned: ports.zookeeper
        reason: Where the brokers connect.
      - name: clientPortAddress
        value: "{address}"
        before: VOTERS_CLOSED
        owned: hosts.NAME.address and witnesses.NAME.address
        reason: Listen for clients on the inventory's address only.
      - name: secureClientPort
        value: "{zookeeper_port}"
        since: VOTERS_CLOSED
        owned: ports.zookeeper
        reason: Where the brokers connect, with TLS. There is no other port.
      - name: secureClientPortAddress
        value: "{address}"
        since: VOTERS_CLOSED
        owned: hosts.NAME.address and witnesses.NAME.address
        reason: Listen for clients on the inventory's address only.
      - name: "server.{id}"
        value: "{voter_address}:{peer_port}:{election_port}"
        each: voter
        owned: hosts and witnesses
        reason: >-
          The voters, by address: a name that resolved to 127.0.1.1 would keep a quorum from ever
          forming. One that was replaced keeps its number.

  - title: How fast a death is noticed
    settings:
      - name: tickTime
        value: 1000
        reason: >-
          The unit, in ms, in which the next two are counted. Sessions may last 2 to 20 of them, so
          the brokers' 6 s fit.
        safe: {between: [500, 5000], why: "sessions of 6 s would end while a busy broker lives, or could not be had"}
      - name: initLimit
        value: 10
        reason: A voter has 10 s to connect to a new leader and to load its tree.
        safe: {between: [5, 120], why: "a voter would give up before it has its leader's tree, or hold up an election for so long"}
      - name: syncLimit
        value: 2
        reason: >-
          A voter that does not answer its leader for 2 s is dropped. With 5, a silent death that
          took the leader stopped acknowledgements for 12.2 and 13.1 s, with 2 for 9.1 and 10.4 s:
          a new leader starts every session's clock again.
        safe: {between: [2, 10], why: "with less a busy voter is dropped at each slow flush, with more a silent death stops everything for longer"}
      - name: learner.closeSocketAsync
        value: "true"
        since: BROKERS_ACCEPT
        reason: >-
          A follower votes as soon as it has given up its leader. By default it first closes the
          connection, and with TLS that waits for the silent leader for another syncLimit. No
          session expires meanwhile, so a broker that failed with the leader is replaced that much
          later.
      - name: leader.closeSocketAsync
        value: "true"
        since: BROKERS_ACCEPT
        reason: >-
          The leader may drop a silent follower in the thread that pings all the others. A close that
          waits there would make them give up their leader.

  - title: Nothing lost
    settings:
      - name: forceSync
        value: "yes"
        reason: Every change is flushed to disk before it is acknowledged. This is the default, said aloud.
        safe: {equals: "yes", why: "a power cut could undo changes that the brokers already rely on"}
      - name: snapshot.trust.empty
        value: "false"
        reason: >-
          A voter whose snapshots are missing although its log is there does not start as if it had
          always been empty.
        safe: {equals: "false", why: "a voter that lost its snapshots would start with a part of the tree, and may lead with it"}
      - name: db.autocreate
        value: "false"
        reason: >-
          An empty voter does not vote before it has the tree from the others. With the default, two
          wiped voters elect an empty ensemble, and the third silently keeps a different tree. The
          first start of a cluster says `initialize` once, in a file.
        safe: {equals: "false", why: "two wiped voters would elect an empty ensemble beside the third's tree"}

  - title: Housekeeping
    settings:
      - name: autopurge.purgeInterval
        value: 1
        reason: Delete old snapshots and logs every hour. By default nothing is ever deleted, and the disk fills.
        safe: {at_least: 1, why: "nothing would ever be deleted, and the disk fills"}
      - name: autopurge.snapRetainCount
        value: 5
        reason: How many snapshots, with the logs they need, stay.
        limit: {at_least: 3, why: "ZooKeeper keeps three in any case"}
      - name: admin.enableServer
        value: "false"
        reason: No HTTP server that nobody asked for, on port 8080 of every address.
      - name: 4lw.commands.whitelist
        value: ruok,srvr,mntr,conf,isro
        reason: >-
          The questions that a voter answers on its client port: alive, in which role, with which
          figures, with which voters. None of them changes anything.
        safe: {with: [ruok, srvr, mntr, conf], why: "the probes, the gates and standfastctl status ask these; unanswered, a voter counts as hung"}

  - title: Who may connect
    settings:
      - name: serverCnxnFactory
        value: org.apache.zookeeper.server.NettyServerCnxnFactory
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          ZooKeeper's default server cannot do TLS.
      - name: authProvider.x509
        value: org.apache.zookeeper.server.auth.X509AuthenticationProvider
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          Who a client is, its certificate says.
      - name: enforce.auth.enabled
        value: "true"
        since: VOTERS_CLOSED
        owned: security
        reason: >-
          A client without an identity is sent away before it reads anything.
      - name: enforce.auth.schemes
        value: x509
        since: VOTERS_CLOSED
        owned: security
        reason: >-
          Certificates are the only identities here.
      - name: X509AuthenticationProvider.superUser
        value: "CN=operator,O={cluster}"
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          The operator may change what the brokers made: a restore and a rescue do.
      - name: ssl.keyStore.type
        value: PEM
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          Key and certificate lie in one file, which is replaced whole.
      - name: ssl.keyStore.location
        value: /etc/standfast/identity/zookeeper/identity.pem
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          Who this voter is, for its clients.
      - name: ssl.trustStore.type
        value: PEM
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          As above.
      - name: ssl.trustStore.location
        value: /etc/standfast/identity/zookeeper/ca.crt
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          Whose certificates count: the cluster's own. Whoever connects may read the whole tree, so applications do not.
      - name: client.certReload
        value: "true"
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          A renewed certificate takes effect without a restart.
      - name: sslQuorum
        value: "true"
        since: BROKERS_ACCEPT
        owned: security
        reason: >-
          The voters talk to each other with TLS as well.
      - name: portUnification
        value: "false"
        since: VOTERS_CLOSED
        owned: security
        reason: >-
          And with nothing else.
      - name: ssl.quorum.keyStore.type
        value: PEM
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          As above.
      - name: ssl.quorum.keyStore.location
        value: /etc/standfast/identity/zookeeper/identity.pem
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          Who this voter is, for the others.
      - name: ssl.quorum.trustStore.type
        value: PEM
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          As above.
      - name: ssl.quorum.trustStore.location
        value: /etc/standfast/identity/zookeeper/ca.crt
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          As for clients.
      - name: sslQuorumReloadCertFiles
        value: "true"
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          As for clients.
      - name: fips-mode
        value: "false"
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          With the default, true, nobody looks for whom a voter's certificate is. One with that of another address became the leader.
      - name: ssl.quorum.allowReverseDnsLookup
        value: "false"
        since: VOTERS_ACCEPT
        owned: security
        reason: >-
          Certificates are for addresses. What a name server says of these does not count.

  - title: While `secure` moves the cluster to TLS
    settings:
      - name: client.portUnification
        value: "true"
        since: VOTERS_ACCEPT
        before: VOTERS_CLOSED
        owned: security
        reason: The port for clients takes TLS and plaintext, until every client speaks TLS.
      - name: portUnification
        value: "true"
        since: VOTERS_ACCEPT
        before: VOTERS_CLOSED
        owned: security
        reason: The ports for voters take both as well. All voters accept TLS before the first one calls with it.

also_checked:
  - name: maxClientCnxns
    safe: {between: [20, 100000, 0], why: "so many connections one address may have: brokers, probes and guardians share a host's"}
  - name: snapCount
    safe: {between: [1000, 1000000], why: "a voter would write snapshots all the time, or read a long log at its start"}
  - name: electionAlg
    owned: "Standfast itself: only the default is supported"
  - name: peerType
    owned: hosts and witnesses
  - name: dynamicConfigFile
    owned: hosts and witnesses
  - name: standaloneEnabled
    owned: hosts and witnesses
  - name: reconfigEnabled
    safe: {equals: "false", why: "voters could be added or removed without the inventory knowing"}
  - name: skipACL
    safe: {equals: "no", why: "anybody could change what only the brokers may"}
  - name: maxCnxns
    safe: {between: [100, 1000000, 0], why: "so many connections a voter takes in all: brokers, guardians and probes need theirs"}
  - name: leaderServes
    safe: {equals: "yes", why: "a leader that answers no client counts as hung, and is ended"}
  - name: localSessionsEnabled
    safe: {equals: "false", why: "a broker's registration needs a session that all voters know"}
  - name: group.{id}
    owned: "Standfast itself: each voter has one vote, and more than half of them decide"
  - name: weight.{id}
    owned: "Standfast itself: each voter has one vote, and more than half of them decide"
  - name: globalOutstandingLimit
    safe: {at_least: 100, why: "a voter would stop reading from its clients, and their sessions end"}
  - name: flushDelay
    safe: {between: [0, 10], why: "each change would wait so long for its flush"}
  - name: txnLogSizeLimitInKb
    safe: {between: [65536, 1073741824, -1], why: "each log takes 64 MB from its beginning, and small ones fill the disk"}
  - name: snapSizeLimitInKb
    safe: {between: [65536, 1073741824, -1], why: "a voter would write snapshots all the time, or read a long log at its start"}
  - name: snapshot.compression.method
    owned: "Standfast itself: its start gate reads the snapshots"

plugins:
  names: []
  prefixes: []
