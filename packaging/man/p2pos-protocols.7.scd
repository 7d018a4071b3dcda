p2pos-protocols(7)

# NAME

p2pos-protocols - what p2posd nodes say to each other

# DESCRIPTION

Nodes are libp2p peers. They listen on QUIC (quic-v1) and TCP on one port, 4100 if not configured otherwise; TCP is secured by Noise (XX) or
TLS 1.3 and multiplexed by Yamux. A peer is its Ed25519 public key; its peer id is what a connection has to prove. Nobody is believed for being
connected: lists, heartbeats and addresses are signed, and the signature is what counts.

Each protocol below is one stream: a question of one JSON object and a newline, then an answer alike, where there is one.

# PROTOCOLS OF THE CLUSTER

*/p2pos/membership/1.0.0*
	Pull: who opens it sends nothing and gets the signed list in force, or an error. Members and admins only.

*/p2pos/membership-push/1.0.0*
	Push: a signed list; answered once it is on disk and in force, or with the reason why not. Open to everybody, because only the signatures decide.

*/p2pos/heartbeat/1.0.0*
	"I am here", signed with a time; every 30 s, and when somebody doubts it. Not answered.

*/p2pos/heartbeat-digest/1.0.0*
	Heartbeats of others, passed on as they were signed.

*/p2pos/roll/1.0.0*
	In large clusters: how new are your heartbeats of the others? Answered with those that are newer.

*/p2pos/suspect/1.0.0*
	This member does not answer me: do you hear it? Signed by nobody and believed by nobody, it only makes others ask.

*/p2pos/status/1.0.0*
	What this node knows of each member. Members and admins only.

*/p2pos/peers/1.0.0*
	Signed addresses of members. Members only.

*/p2pos/admin/1.0.0*
	An admin shows its proof and may then ask what members may.

# PROTOCOLS OF LIBP2P

*/multistream/1.0.0*, */noise*, */tls/1.0.0*, */yamux/1.0.0*, */ipfs/id/1.0.0*, */ipfs/id/push/1.0.0*, */ipfs/ping/1.0.0*, */perf/1.0.0* (members only).

# WHO MAY DO WHAT

Members: everything above. An admin, by its key or its proof: to pull, push, and ask for the status, ten minutes at a time. Anybody else is a guest: identify, ping,
push and admin, for a minute; it appears in *p2posctl member pending*. A node that belongs to no cluster yet lets everybody in as an admin would be.

# LISTS AND KEYS

The system key signs admin proofs: this peer may issue lists of this cluster from then until then. An admin signs lists. Of two lists the one issued later
prevails, of two issued at the same instant the one whose hash is lower, and that two exist is told as equivocation. A node never goes back
behind the newest list that it has acknowledged.

# SEE ALSO

*p2posd*(8), *p2posctl*(8), *p2pos-rpc*(7)
