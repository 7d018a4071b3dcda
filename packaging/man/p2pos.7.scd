p2pos(7)

# NAME

p2pos - join Linux servers into a cluster without a master or an external database

# DESCRIPTION

Each server runs the daemon *p2posd*(8), and is controlled with *p2posctl*(8). This page introduces the five parts of
p2pos and the commands that start each. Most commands need root, or membership in the group p2pos.

# MEMBERSHIP AND HEALTH

The members are the nodes in a list that an admin has signed. They watch each other with heartbeats and probes. A node is
_healthy_ while it reaches a quorum, which is more than half of the voting members, and _degraded_ otherwise.
All members vote, unless an admin makes them _non-voting_.

*p2posctl init --cluster* _ID_
	Creates a cluster, and prints a join string. Back up the keys that it writes. Then start p2posd.service.

*p2posctl join* _STRING_
	Sets up another server, which asks to join when p2posd.service starts.

*p2posctl member approve* _NAME_ *--admin-key* @_FILE_
	Signs a membership that includes that server.

*p2posctl health*
	Exits with 0 if the node is healthy, and with 1 if it is degraded. With p2pos-state.service enabled, units can
	follow p2pos-healthy.target instead.

# CONNECTIONS

Nodes use encrypted libp2p connections over QUIC and TCP, on port 4100. Members behind NAT connect through a member that
is publicly reachable, and then directly if their routers allow it.

*p2posctl bootstrap add* _DOMAIN_
	Finds members through the TXT records of \_dnsaddr._DOMAIN_.

*p2posctl peer list*
	Shows the open connections.

# FAILOVER

A _lease_ is a lock that a quorum grants to one node for a limited time. A node that cannot renew its lease stops its
work before another node starts. There are three ways to use leases.

*p2posctl service add* _NAME_ _OPTIONS_
	Keeps a virtual IP, a systemd unit, a PostgreSQL primary or a command running on one server, with health checks.

*p2posctl once* _NAME_ *--within* _TIME_ -- _COMMAND_
	Runs a scheduled job on one server, although every server invokes it.

*p2posctl lease run* _NAME_ -- _COMMAND_
	Runs a script on one server at a time, as *flock*(1) does on one machine.

# MESSAGES AND FILES

Messages and files stay on disk until the recipient has them. A message that an admin has signed can start a program on
many servers.

*p2posctl msg send* _NODE_ _TEXT_
	Sends a message, which *p2posctl msg watch* receives.

*p2posctl file send* _PATH_ _NODE_
	Sends a file or a directory.

*p2posctl contact invite*, *p2posctl contact accept* _INVITATION_
	Make two nodes contacts, which exchange messages without a common cluster.

# INTERFACES

*p2posctl status*
	Shows the cluster and its services. If something is wrong, *p2posctl explain* gives the cause and a fix.

*p2posctl rpc call* _METHOD_
	Calls the JSON-RPC API on the control socket; see *p2pos-rpc*(7).

*p2posctl metrics*
	Prints the metrics in the Prometheus text format.

*p2posctl web*
	Serves the web UI on this machine.

# FILES

_/etc/p2pos/config.json_
	The configuration; see *p2pos-config*(5).

_/var/lib/p2pos_
	The node's key and data.

_/run/p2pos/p2posd.sock_
	The control socket.

_/usr/share/doc/p2pos/docs/README.md_
	The manual; under _/usr/local_ if p2pos was installed from source.

# SEE ALSO

*p2posctl*(8), *p2posd*(8), *p2pos-config*(5), *p2pos-rpc*(7), *p2pos-protocols*(7)
