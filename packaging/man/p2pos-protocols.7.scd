p2pos-protocols(7)

# NAME

p2pos-protocols - network protocols between p2posd nodes

# DESCRIPTION

Nodes are libp2p peers. They listen for QUIC (quic-v1) and TCP on the same port number, 4100 by default. TCP connections
are secured by Noise (XX) or TLS 1.3 and multiplexed by Yamux. A peer is identified by its Ed25519 public key, and every
connection authenticates that key. A connection alone gives no authority: membership snapshots, heartbeats and addresses
are signed, and the receiver verifies the signature.

Each protocol below runs on its own stream. Unless stated otherwise, a request is one JSON object followed by a newline,
and so is the response. The message formats are in _docs/internals/p2pos.md_ in the documentation directory.

# CLUSTER PROTOCOLS

*/p2pos/membership/1.0.0*
	Fetches the current membership snapshot. The client sends nothing.

*/p2pos/membership-push/1.0.0*
	Submits a snapshot. The receiver responds after it has stored and applied the snapshot, or with the reason for
	rejecting it. Any peer may push, because only the signatures matter.

*/p2pos/heartbeat/1.0.0*
	Carries a signed timestamp, every 30 s by default and when the sender is suspected. There is no response.

*/p2pos/heartbeat-digest/1.0.0*
	Forwards the signed heartbeats of other members.

*/p2pos/roll/1.0.0*
	Synchronizes heartbeats between neighbours in large clusters (anti-entropy). A voter also uses it to tell
	non-voting members which of them are online.

*/p2pos/suspect/1.0.0*
	Reports that a member does not respond. The report is not signed. The receiver probes the member itself.

*/p2pos/ask-through/1.0.0*
	Probes a member indirectly, through a third member. The binary response is signed by the probed member.

*/p2pos/restart/1.0.0*
	Announces a restart, so that the other members allow a short grace period.

*/p2pos/lease/1.0.0*
	Acquires, renews and releases leases by the votes of a quorum.

*/p2pos/lease-voters/1.0.0*
	Agrees on the set of lease voters after a membership change.

*/p2pos/lease-value/1.0.0*
	Reads and writes the value that is stored with a lease.

*/p2pos/lease-forward/1.0.0*
	Forwards lease requests between members that have no direct connection.

*/p2pos/lease-channel/1.0.0*
	Carries many lease, forwarding and value requests over one long-lived stream.

*/p2pos/services/1.0.0*
	Replicates the state of services to all members.

*/p2pos/port-probe/1.0.0*
	Asks a member to connect to a port of a service, as a client would.

*/p2pos/validate/1.0.0*
	Asks a standby to validate its services now, before a move or a restart.

*/p2pos/status/1.0.0*
	Returns what the node knows about each member.

*/p2pos/history/1.0.0*
	Returns the state and the recent events of a member, for the timeline.

*/p2pos/peers/1.0.0*
	Exchanges the signed addresses and metadata of members.

*/p2pos/invite/1.0.0*
	Presents an invitation, and spreads invitations between members.

*/p2pos/snapshot/1.0.0*
	Fetches a past snapshot that a member has missed.

*/p2pos/admins/1.0.0*
	Exchanges the known admin proofs between members.

*/p2pos/revocations/1.0.0*
	Exchanges the revoked admin keys between members.

*/p2pos/admin/1.0.0*
	Presents an admin proof, which opens an admin session.

*/p2pos/ask/1.0.0*
	Carries a JSON-RPC request from the web UI. Requires a valid admin proof.

*/p2pos/message/1.0.0*, */p2pos/file/1.0.0*, */p2pos/file-packs/1.0.0*
	Transfer messages and files. Both use protobuf.

*/p2pos/message-summary/1.0.0*
	Reports the state of messages to their sender.

*/p2pos/contact/1.0.0*
	Asks to become a contact. Any peer may use it, but only after *p2posctl contact invite*.

# LIBP2P PROTOCOLS

*/multistream/1.0.0*, */noise*, */tls/1.0.0*, */yamux/1.0.0*, */ipfs/id/1.0.0*, */ipfs/id/push/1.0.0* and
*/ipfs/ping/1.0.0* are available to every peer. */perf/1.0.0*, circuit relay v2, DCUtR, AutoNAT and the cluster's
Kademlia DHT are available to members only.

# ACCESS CONTROL

A member may use every protocol above. A guest, that is, any other authenticated peer, may use identify, ping, push,
invite and admin, and is disconnected after one minute. Guests that want to join appear in *p2posctl member pending*.
An admin session lasts ten minutes and may also fetch the snapshot and the status. A contact may do what a guest may,
and exchange messages and files. A node that is not yet a member treats every peer like an admin session.

# SNAPSHOTS AND KEYS

The system key signs admin proofs. A proof allows one key to sign membership snapshots for one cluster during a stated
period. Of two valid snapshots, the one issued later wins. If both have the same issue time, the one with the lower hash
wins and the node reports equivocation. A node does not return to a snapshot older than the newest one that it has
acknowledged, unless the system key signs a reset.

# SEE ALSO

*p2pos*(7), *p2posd*(8), *p2posctl*(8), *p2pos-rpc*(7)
