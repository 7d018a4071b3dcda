p2posd(8)

# NAME

p2posd - cluster membership, failure detection and failover daemon

# SYNOPSIS

*p2posd* [*--config* _FILE_] [*--data-dir* _DIR_] [*--socket* _PATH_] [*--check*] [*--log-format* _text|json_] [*--original* _DIR_] [*--version*] [*--help*]

# DESCRIPTION

*p2posd* runs on every server of a cluster. It stores the membership that an admin has signed, detects failed members,
and grants leases by quorum, so that a service can run on one server at a time. There is no leader. Members communicate
with libp2p over QUIC and TCP, and authenticate each other by their keys.

A node is in one of three states. It is *unconfigured* if it has no membership snapshot that includes it. It is
*healthy* if more than half of the voting members are online; this is called quorum. Otherwise it is
*degraded*. *p2posctl explain* gives the reason for the current state.

The daemon runs in the foreground. It logs to standard error, or to the journal when systemd starts it. SIGTERM and
SIGINT shut it down gracefully, and a second signal stops it immediately. SIGHUP reloads the configuration. If the new
configuration is invalid, the old one stays in effect.

# OPTIONS

*--config* _FILE_
	Read the configuration from _FILE_. The default is */etc/p2pos/config.json*. See *p2pos-config*(5).

*--data-dir* _DIR_
	Keep the configuration, key, database and socket in _DIR_. This allows an unprivileged user to run one or more nodes.

*--socket* _PATH_
	Create the control socket at _PATH_. The default is */run/p2pos/p2posd.sock*.

*--check*
	Validate the configuration, print any errors, and exit.

*--log-format* _text|json_
	Set the format of the log lines on standard error.

*--original* _DIR_
	Import the database of a node of the Go implementation, list its members, and exit. Used by *p2posctl migrate*.

# FILES

_/etc/p2pos/config.json_
	The configuration. Only root and the group p2pos can read it.

_/var/lib/p2pos/node.key_
	The node's private key, which is its identity. It is created at the first start and never replaced. If it cannot be
	read, the daemon does not start.

_/var/lib/p2pos/p2pos.db_
	Members, snapshots and history. Use *p2posctl db check*, *backup* and *compact* to maintain it.

_/var/lib/p2pos/p2pos.floor_
	The time and hash of the newest snapshot ever accepted. It is stored outside the database, so that restoring an old
	backup cannot bring back removed members.

_/var/lib/p2pos/last-failure_
	The reason why the last start failed. A successful start removes it.

_/run/p2pos/p2posd.sock_
	The control socket. See *p2pos-rpc*(7).

_/run/p2pos-readers/p2posd.sock_
	The read-only control socket for the group named by *control.read_only_group*. p2posctl uses it when it has no access
	to the main socket.

# METRICS

*p2posctl metrics* prints the metrics in the Prometheus text format; add *--textfile* for the textfile collector of the
node exporter. If _metrics.listen_ is set, the daemon also serves them over HTTP at */metrics*. It accepts GET and HEAD
requests whose Host header is the listening address (or localhost, on loopback). The address must be a loopback address
unless _metrics.expose_ is true. A Grafana dashboard and alert rules are installed in */usr/share/doc/p2pos/grafana*.

# EXIT STATUS

|[ *0*
:[ Clean shutdown
|  *64*
:  Usage error
|  *69*
:  An address is in use, or another p2posd uses the socket
|  *70*
:  Internal error, or out of memory
|  *73*, *74*
:  Cannot use the data directory; storage error
|  *78*
:  Invalid configuration or key; systemd does not restart the service

# SEE ALSO

*p2pos*(7), *p2posctl*(8), *p2pos-config*(5), *p2pos-rpc*(7), *p2pos-protocols*(7)
