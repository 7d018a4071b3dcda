/* SPDX-License-Identifier: Apache-2.0 */
/* core.h: the whole mind of a node without hands (p2pos.md sections 3.5 to 5; reliability.md R-11
 * to ).
 *
 * The owner tells facts with the time at which they were seen, and pulls decisions with
 * core_next() until it says false. The core holds no socket, reads no clock, writes no file. What
 * a fact leads to is only ever said by a decision, so nothing is called back and nothing re-enters.
 *
 *   every fact call  ──►  core_next() until false  ──►  arm one timer at core_deadline()
 *
 * Words: a *conn* is an authenticated connection, named by a number (not 0) that the owner chose
 * and never uses twice. A *dial* and a *token* likewise are numbers. Everything handed in is
 * borrowed for the call. Everything handed out by core_next() is borrowed until the next call that
 * takes a non-const core, except where a comment says that it lives longer.
 *
 * `wall` is UTC as this node believes it, `now` the clock that drives timers; both must be read
 * together. `now` never goes back. */
#ifndef P2POS_CLUSTER_CORE_H
#define P2POS_CLUSTER_CORE_H

#include "proto/conn/conn.h"
#include "proto/liveness/alive.h"
#include "proto/membership/join_requests.h"
#include "proto/mesh/admission.h"
#include "proto/mesh/close_reason.h"
#include "proto/mesh/conn_choice.h"
#include "proto/mesh/dial.h"
#include "proto/multi/maddr.h"
#include "proto/p2pos/heartbeat.h"
#include "proto/p2pos/metadata.h"
#include "proto/p2pos/snapshot.h"
#include "proto/trust/revoked_keys.h"
#include "proto/trust/system_keys.h"

#define CORE_STRANGERS_MAX  1024  /* non-members with addresses; a disconnected one is evicted first */
#define CORE_NEWS_MAX       4096  /* decisions waiting to be pulled; beyond it, only alerts are dropped */

struct core;

/* ---- who and how -------------------------------------------------------------------------- */

struct core_opts {
	const struct key_pair *identity; /* borrowed, outlives the core */
	const char *cluster_id;          /* valid (cluster_id.h); copied */
	struct system_keys system;
	bool insecure_accept_any_issuer;
	int64_t heartbeat_interval_ms;     /* 30,000 */
	int64_t heartbeat_timeout_ms;      /* 90,000 */
	int64_t dead_after_ms;             /* 4,000; at least 1,000 */
	unsigned mesh_full_limit;          /* 128 members */
	unsigned mesh_degree;              /* 24 */
	unsigned guests_max;               /* 16 */
	unsigned connections_max;          /* 1,024 in all; members are never refused for it */
	const struct peer_id *admin_peers; /* get an admin session at once (P-066); copied */
	size_t admin_peer_count;           /* at most CORE_ADMINS_MAX are taken */
	uint16_t listen_port;              /* the first in `listen`; 0: none */
	struct rng *rng;                   /* borrowed, outlives the core */
	uint32_t instance;                 /* random for each process, read by core_new() only; 0: announces none */
};

/* Never NULL. */
struct core *core_new(const struct core_opts *opts, wall_t wall, mono_t now);
void core_free(struct core *c);
/* Asserts the invariants that hold between two calls. It visits every peer and connection, so only tests use it. */
void core_check(const struct core *c);

/* Takes new values after a reload; identity, cluster_id and rng must be as they were. For the system keys, see
 * core_check_system_keys(). */
void core_configure(struct core *c, const struct core_opts *opts, wall_t wall, mono_t now);

/* What the database and the side file remember. Call once, before any other fact. */
struct core_stored_mark {
	struct peer_id peer; /* this node itself too: its own ts never goes back (FM-12) */
	wall_t heartbeat_ts; /* last accepted (own: last sent that others could take) */
	wall_t last_seen;    /* for display; WALL_ZERO = never */
	struct maddr
		addr; /* where it was reached by a dial; MADDR_NONE = never. Is dialled again */
};
/* A record that was stored for CORE_STORE_NOTE. */
struct core_note {
	const char *key;
	struct bytes value;
};
struct core_memory {
	struct bytes snapshot;       /* JSON of the newest snapshot; BYTES_NONE = none */
	struct snapshot_stamp floor; /* the larger of database and side file; zero = none */
	const struct core_stored_mark *marks;
	size_t mark_count;
	const struct bytes *records; /* sealed peer records */
	size_t record_count;
	const struct core_note *notes;
	size_t note_count;
	bool unclean; /* the last end was no clean one: marks are raised by 60 s */
};

/* A snapshot that does not verify, or lies below the floor, is not held: an alert says so, and
 * the node joins anew. */
void core_load(struct core *c, const struct core_memory *m, wall_t wall, mono_t now);

/* ---- connections -------------------------------------------------------------------------- */

/* An authenticated conn is there, whose handshake began at `since`. `dial` is the dial that it answers, 0 when it was
 * accepted.
 * Returns what it may do; later changes come as CORE_GRANT. `*ret_why` (always written, static) is
 * a reason word when refused: "self", "guests_full", "contacts_full", "connections_full". A
 * second conn of a peer is taken as a candidate and settled by CORE_CLOSE of one of the two within
 * about a second. */
enum core_class core_conn_up(struct core *c, uint64_t conn, const struct peer_id *peer,
	enum conn_side side, const struct maddr *remote, uint64_t dial, mono_t since, const char **ret_why,
	wall_t wall, mono_t now);

/* States whether `peer`, a non-member, is a contact of this node. Call it before core_conn_up(), and on each change. */
void core_contact(struct core *c, const struct peer_id *peer, bool is_contact, wall_t wall, mono_t now);

enum core_down {
	CORE_DOWN_REMOTE, /* the peer or its machine ended it (FIN, RST, go-away) */
	CORE_DOWN_OURS,   /* we did, also when a CORE_CLOSE was carried out */
	CORE_DOWN_ERROR,  /* the transport or the protocol failed */
};
/* It is gone. `detail` is the transport's reason code (close_reason.h), copied (cut at 63 bytes). A conn that
 * was refused need not be told. Unknown numbers are ignored. */
void core_conn_down(struct core *c, uint64_t conn, enum core_down why, const char *detail,
	wall_t wall, mono_t now);

/* Authenticated bytes arrived; once per conn and loop turn is enough. */
void core_heard(struct core *c, uint64_t conn, wall_t wall, mono_t now);

/* A CORE_PING was answered. Counts as heard. */
void core_pong(struct core *c, uint64_t conn, int64_t rtt_ns, wall_t wall, mono_t now);

/* Requests a connection to a member in a cluster beyond mesh.full_limit. The member is dialled until it has been
 * connected for CORE_IDLE_MS without another request. Such members use at most three quarters of connections_max;
 * further ones wait. */
void core_request_conn(struct core *c, const struct peer_id *member, mono_t now);
/* Whether the member is online, and unconnected only because it is not a neighbour. core_request_conn() then connects
 * to it shortly. */
bool core_is_dialable(const struct core *c, const struct peer_id *member);
/* Reports that the driver no longer uses this connection. CORE_CLOSE follows if the core does not need it either. */
void core_conn_idle(struct core *c, uint64_t conn, wall_t wall, mono_t now);
/* Reports whether the lease voters are still following a membership change. That may need the votes of removed members
 * (L-08, L-09). So this node dials them and keeps their connections meanwhile, with the rights of a guest. */
void core_keep_removed_voters(struct core *c, bool is_needed);
#define CORE_REMOVED_VOTER_MS 10000 /* after the removal; the connection is then closed in any case */
/* Reports the agreed voter set, or an empty one. It decides between two future-dated snapshots. */
void core_set_agreed_voters(struct core *c, const struct peer_id *voters, size_t count);

/* What the peer's identify lists. Nothing optional is sent before. */
#define CORE_SPEAKS_PULL      (1u << 0)
#define CORE_SPEAKS_PUSH      (1u << 1)
#define CORE_SPEAKS_HEARTBEAT (1u << 2)
#define CORE_SPEAKS_STATUS    (1u << 3)
#define CORE_SPEAKS_PEERS     (1u << 4)
#define CORE_SPEAKS_ADMIN     (1u << 5)
#define CORE_SPEAKS_SUSPECT   (1u << 6)
#define CORE_SPEAKS_DIGEST    (1u << 7)
#define CORE_SPEAKS_RESTART   (1u << 8)
#define CORE_SPEAKS_INDIRECT  (1u << 9)
#define CORE_SPEAKS_BEAT_SYNC (1u << 10)
#define CORE_SPEAKS_REVOCATIONS (1u << 11)
/* The bit of a protocol name, 0 for others. */
unsigned core_speaks_of(struct bytes protocol);
void core_protocols(struct core *c, uint64_t conn, unsigned speaks, wall_t wall, mono_t now);
/* It did not take a stream for one of these after all: on this conn it is not asked for it again,
 * whatever identify says (P-088). */
void core_unsupported(struct core *c, uint64_t conn, unsigned speaks);

/* ---- addresses and dials ------------------------------------------------------------------ */

/* Addresses where `peer` may be (a trailing /p2p of the peer is cut off, of another drops the
 * address). NULL or none as peer: bootstrap addresses without an ID, dialled while a need is open.
 * Those that nothing can dial (maddr_kind: other, dns…, dnsaddr) are dropped: resolve them first.
 */
void core_addrs(struct core *c, const struct peer_id *peer, const struct maddr *addrs, size_t count,
	enum core_addr_from from, wall_t wall, mono_t now);

/* The configuration no longer lists this address. It is forgotten, unless it has worked or has another source. */
void core_withdraw_addr(struct core *c, const struct peer_id *peer, const struct maddr *addr);

/* The member on `conn` reports a former address of `peer` (status records, P-095). It is unverified, so it is tried
 * only while no known address works. Its port may be that of an outgoing connection, so the IP address is also tried
 * with the ports on which this peer or others are known to listen. */
void core_hint(struct core *c, uint64_t conn, const struct peer_id *peer, const struct maddr *addr,
	wall_t wall, mono_t now);

/* A sealed peer record that peer_record_open() took, as identify does. 0, P2P_ERR_REFUSED (not a member),
 * P2P_ERR_STALE. A new one leads to CORE_STORE_RECORD. */
int core_record(struct core *c, struct bytes sealed, wall_t wall, mono_t now);

/* The message of /p2pos/peers/1.0.0, from a member: the same for each that is genuine, and the metadata in it. Takes
 * at most PEERS_RECORDS_MAX. 0 or what peers_parse() gives. */
int core_peers_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* Our side of it: appends the records of members (and `own`, our sealed record; may be empty). */
int core_peers_print(const struct core *c, struct bytes own, struct buf *out);

/* ---- names and tags ----------------------------------------------------------------------- */

/* Sets this node's metadata; `peer` and `seq` are filled in here. A change is sent to all members at once. */
void core_set_metadata(struct core *c, const struct metadata *what, wall_t wall, mono_t now);

/* The display name of this node or of a member, or NULL if it is unknown. It ends in '?' while it is contested: another
 * member has used it within 30 days (names.h). It is borrowed until the next call that changes the core. */
const char *core_name(const struct core *c, const struct peer_id *peer);
/* The current description (proto/p2pos/description.h), borrowed likewise; NULL if there is none. */
json_t *core_description(const struct core *c);
/* Returns NULL, or a voter that has kept a description which this node lacks. */
const struct peer_id *core_find_description_keeper(const struct core *c);
/* The peer's metadata, borrowed likewise. Returns false if there is none. */
bool core_metadata(const struct core *c, const struct peer_id *peer, struct metadata *ret);

/* Counts the connected members that have this node's newest metadata. `*ret_members` counts those that support
 * metadata. */
size_t core_count_metadata_acks(const struct core *c, size_t *ret_members);

/* Writes up to `max` peers that use this name to `ret`. */
size_t core_named(const struct core *c, struct bytes name, struct peer_id *ret, size_t max);
/* Likewise for a short host name; see gossip_find_short_named(). */
size_t core_short_named(const struct core *c, struct bytes word, wall_t wall, struct peer_id *ret, size_t max);
/* Whether a removed member had this name or short host name. */
bool core_is_former_name(const struct core *c, struct bytes word);
/* Writes the last name that `peer` has released, in lower case. Returns false if none is remembered. */
bool core_get_former_name(const struct core *c, const struct peer_id *peer, char ret[NODE_NAME_SIZE]);
/* For histories: core_name(), or else the name that the peer had when it was removed. */
const char *core_last_name(const struct core *c, const struct peer_id *peer);
/* Returns a peer that has been a member, or NULL past the end. */
const struct peer_id *core_former_member_at(const struct core *c, size_t i);
/* Finds the name's owner, which may be a former member. Returns false if it has none. */
bool core_name_owner(const struct core *c, struct bytes name, wall_t wall, struct peer_id *ret);
/* Assigns the name to `peer`, at the operator's request. P2P_ERR_NOT_FOUND: the peer does not use that name. */
int core_accept_name(struct core *c, struct bytes name, const struct peer_id *peer, wall_t wall);

/* Writes the response to the message that core_peers_in() has just received on `conn` into the empty `out`, if that
 * message was a metadata exchange. Otherwise it returns false, and core_peers_print() gives the response. */
bool core_metadata_reply(struct core *c, uint64_t conn, struct buf *out, mono_t now);
/* Receives the response to CORE_SEND_METADATA. */
void core_metadata_response(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);

/* One address of a dial failed. P2P_ERR_MISMATCH (another peer answered) drops the address. */
void core_dial_failed(struct core *c, uint64_t dial, const struct maddr *addr, int err,
	enum core_stage stage, wall_t wall, mono_t now);
/* A dial is over, whether core_conn_up() came of it or not. Addresses that were not tried are
 * free to be tried again at once. */
void core_dial_done(struct core *c, uint64_t dial, wall_t wall, mono_t now);

/* Whether the next TCP connection to `peer` should use small segments (proto/mesh/mtu_fallback.h). */
bool core_needs_small_segments(const struct core *c, const struct peer_id *peer);

/* May a new connection from there use the slots reserved for known members? */
bool core_is_known_source(const struct core *c, const struct maddr_ip *ip, wall_t wall);

/* ---- membership --------------------------------------------------------------------------- */

/* A snapshot was pushed (`source` SNAPSHOT_PUSHED, `conn` given) or handed in on the control socket
 * (SNAPSHOT_LOCAL, conn 0). Exactly one CORE_VERDICT with `token` follows, perhaps much later:
 * nothing is acknowledged before it is on disk. */
void core_snapshot_in(struct core *c, uint64_t token, enum snapshot_source source, uint64_t conn,
	struct bytes json, wall_t wall, mono_t now);

/* The answer to CORE_STORE_SNAPSHOT. */
void core_stored(struct core *c, uint64_t token, bool ok, wall_t wall, mono_t now);

/* The answer to CORE_PULL: the JSON as received with err 0, or an error and no JSON. */
void core_pull_done(
	struct core *c, uint64_t conn, struct bytes json, int err, wall_t wall, mono_t now);
/* The answer to CORE_PUSH, likewise. P2P_ERR_UNSUPPORTED: the peer does not speak it. */
void core_push_done(
	struct core *c, uint64_t conn, struct bytes json, int err, wall_t wall, mono_t now);

/* Appends our answer to a pull: the snapshot in force, or "membership not initialized". */
int core_pull_print(const struct core *c, struct buf *out);

/* ---- revocations -------------------------------------------------------------------------- */

#define CORE_REVOCATIONS_NOTE "revocations" /* the key of CORE_STORE_REVOCATIONS among the notes of core_load() */

const struct revoked_keys *core_revoked_keys(const struct core *c);
/* Receives a request on /p2pos/revocations/1.0.0, and appends the response to a buffer without a size limit. Returns 0,
 * P2P_ERR_DENIED (not from a member) or P2P_ERR_INVALID. */
int core_revocations_request(struct core *c, uint64_t conn, struct bytes json, struct buf *response);
/* Call this once for each CORE_SYNC_REVOCATIONS. `json` is empty if the request has failed. */
void core_revocations_response(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* Call this once for each CORE_STORE_REVOCATIONS. A failed write is repeated within 15 s. */
void core_revocations_stored(struct core *c, bool ok);
/* Reports that the database has been replaced by an empty one. */
void core_store_revocations_again(struct core *c);
/* False while a new server has yet to fetch the revoked keys. Restored in that state, it would accept a snapshot only
 * from the members of that time, who may all be gone. */
bool core_may_back_up(const struct core *c);

/* ---- catching up -------------------------------------------------------------------------- */

#define CORE_CATCH_UP_MS        5000 /* then a round is over, so that a node without quorum can still be repaired */
#define CORE_CATCH_UP_QUORUM_MS 1000 /* then a round that a quorum has answered no longer waits for silent members */

struct core_round {
	uint64_t number;
	mono_t began;
};

/* Asks every member that is or becomes connected for its revocations and its snapshot. Rounds may overlap. */
struct core_round core_begin_catch_up(struct core *c, mono_t now);
/* Returns whether this node has applied what the reachable members knew when the round began, or the wait is over. */
bool core_is_caught_up(const struct core *c, struct core_round round, mono_t now);
/* Without a round: does this node have quorum, and has it compared snapshots with the members that it reaches? */
bool core_is_in_step(const struct core *c);

/* ---- messages ----------------------------------------------------------------------------- */

/* /p2pos/heartbeat/1.0.0. The result is for counting and logging (heartbeat_reason_name());
 * nothing is answered. */
enum heartbeat_reason core_heartbeat_in(
	struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* /p2pos/heartbeat-digest/1.0.0. 0, P2P_ERR_DENIED (not from a member), or what parsing gives. */
int core_digest_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* Receives a request on /p2pos/roll/1.0.0 (heartbeat sync) and appends the response. The errors are as above, and
 * P2P_ERR_FULL if the sender exceeds its rate limit. */
int core_beat_sync_request(struct core *c, uint64_t conn, struct bytes json, struct buf *answer, mono_t now);
/* Receives the response to CORE_SYNC_BEATS. */
int core_beat_sync_response(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* /p2pos/suspect/1.0.0. As above, and P2P_ERR_FULL when the sender is over its rate. */
int core_suspect_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* /p2pos/restart/1.0.0: the sender restarts. As above, P2P_ERR_FULL within a minute of the last. */
int core_restart_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* Receives an indirect probe or its response on /p2pos/ask-through/1.0.0, for this node or to be forwarded. The errors
 * are as above, P2P_ERR_FULL if the sender exceeds its rate limit, and P2P_ERR_REFUSED if more than one member has
 * forwarded it. */
int core_indirect_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* /p2pos/admin/1.0.0. Appends the answer to send (admin_answer_print()); on success CORE_GRANT
 * follows. Returns 0 or the error, for the log. */
int core_admin_in(struct core *c, uint64_t conn, struct bytes json, struct buf *answer, wall_t wall,
	mono_t now);
/* Checks that the subject of the proof is currently an admin of this cluster. Returns 0, P2P_ERR_REFUSED or
 * P2P_ERR_SIGNATURE. `ret_reason` is always written. */
int core_check_proof(const struct core *c, const struct admin_proof *proof, wall_t wall, enum admin_proof_reason *ret_reason);
/* The same for display. It also accepts a limited proof, so the result must authorize nothing. */
enum admin_proof_reason core_describe_proof(const struct core *c, const struct admin_proof *proof, wall_t wall);

/* ---- time, self and operator -------------------------------------------------------------- */

/* Our own loop stood still for so long (tell it when that was 500 ms or more, before any other
 * fact of that turn): from 1 s on, the stall does not count towards any probe timeout (N-09). */
void core_stalled(struct core *c, int64_t ms, wall_t wall, mono_t now);

/* To be called when core_deadline() has come; earlier does no harm. */
void core_tick(struct core *c, wall_t wall, mono_t now);
mono_t core_deadline(const struct core *c);

/* This node is about to restart: the members that understand it are told, each by a
 * CORE_SEND_RESTART. Returns how many. */
size_t core_restarting(struct core *c, wall_t wall, mono_t now);

/* Operator: pull from members now; ask the bootstrap entries now. */
void core_sync_now(struct core *c, wall_t wall, mono_t now);
void core_bootstrap_now(struct core *c, wall_t wall, mono_t now);
/* Ends the backoff of all addresses, because this node now dials them by another route. */
void core_retry_dials(struct core *c, wall_t wall, mono_t now);

/* ---- decisions ---------------------------------------------------------------------------- */

enum core_state { CORE_UNCONFIGURED, CORE_DEGRADED, CORE_HEALTHY };
const char *core_state_name(enum core_state s);

enum core_decision_kind {
	/* Carry these out. */
	CORE_DIAL,      /* u.dial */
	CORE_RESOLVE,   /* ask all bootstrap entries (DNS) now, and give core_addrs() what comes */
	CORE_CLOSE,     /* conn, why, u.close; answered by core_conn_down(CORE_DOWN_OURS) */
	CORE_GRANT,     /* conn, klass: from now on it may do that */
	CORE_PING,      /* conn; answered by core_pong(), or by silence */
	CORE_POKE,      /* conn: send its machine a datagram that means nothing. A living process ignores
			 * it; where none is, the kernel may say so, and core_conn_down() follows */
	CORE_PULL,      /* conn: ask for its snapshot (5 s); answered by core_pull_done() */
	CORE_PUSH,      /* conn: send core_snapshot()->raw (8 s); answered by core_push_done() */
	CORE_ASK_PEERS, /* conn: ask for its peer records; answered by core_peers_in() or not */
	CORE_FIND,      /* peer: an unreachable member whose address no other member knows; search the DHT */
	CORE_ASK_STATUS, /* conn: request its status records, and pass their addresses to core_hint() */
	CORE_SEND_METADATA, /* conn, json, on PROTOCOL_PEERS; answered by core_metadata_response() or not */
	CORE_SEND_HEARTBEAT, /* conn, json (whole message with newline, as the next two) */
	CORE_SEND_DIGEST,    /* conn, json */
	CORE_SYNC_BEATS,      /* conn, json; an answer goes to core_beat_sync_response() */
	CORE_SEND_SUSPECT,   /* conn, json; u.peer is the suspect */
	CORE_SEND_RESTART,   /* conn, json */
	CORE_SEND_INDIRECT,  /* conn, json: an indirect probe, or its response */
	CORE_SEND_LOST,      /* conn, json: a snapshot to push; the response is ignored */
	CORE_SYNC_REVOCATIONS, /* conn, json; answered by core_revocations_response() */
	CORE_STORE_REVOCATIONS, /* json: commit durably, then core_revocations_stored(). One at a time */
	CORE_STORE_SNAPSHOT, /* u.store: commit durably, then core_stored(). One at a time */
	/* Remember these; they are lost without harm. */
	CORE_STORE_RECORD, /* peer, json = the sealed record, u.seq */
	CORE_STORE_MARK,   /* peer, u.mark: at most once a minute and peer */
	CORE_STORE_NOTE,   /* text = key, json = value (empty: delete); peer = its owner, if it is metadata.
			    * This node's own metadata holds operator settings, so it must be written at once. */
	CORE_EQUIVOCATION, /* json = evidence file (p2pos/evidence.h); peer = issuer that lost */
	CORE_CHANGE_LOST,  /* json = a snapshot whose change a newer one has undone unknowingly; peer = its issuer */
	/* Answer and tell these. */
	CORE_VERDICT,      /* u.verdict: answers core_snapshot_in() */
	CORE_STATE,        /* u.state: exactly one for each change of state or its reason's word */
	CORE_MEMBER_UP,    /* peer, why: counts as online now; conn or 0 */
	CORE_MEMBER_DOWN,  /* peer, why: does not count any more */
	CORE_MEMBERSHIP,   /* u.membership: a snapshot is in force now */
	CORE_DESCRIPTION,  /* its description has arrived after it */
	CORE_PUSH_FAILED,  /* peer, conn, why: word for the log (P-072) */
	CORE_PULL_REFUSED, /* peer, conn, u.reason: what it gave is no snapshot that may be taken */
	CORE_MEMBER_METADATA, /* peer, perhaps this node; its displayed name or its tags have changed */
	CORE_MEMBER_DRAINED, /* peer, perhaps this node; u.is_drained; why is "drained" or "undrained" */
	CORE_NAME_CONFLICT, /* peer uses the name `text`, which belongs to u.old */
	CORE_DUPLICATE,    /* peer, perhaps this node; u.is_duplicate: two processes use its key, or no longer do */
	CORE_ALERT,        /* why = kind word, text; peer or none */
};

struct core_store {
	uint64_t token; /* the core's own, for core_stored(); 0: in force already, only its text changed */
	const struct snapshot
		*snapshot; /* raw, issued_at, hash, issuer; lives until core_stored() */
	enum snapshot_source source;
};

struct core_verdict {
	uint64_t token;
	bool applied;                /* it is in force, here and on disk */
	bool unchanged;              /* …because it was already */
	enum snapshot_reason reason; /* SNAPSHOT_OK when applied, or when only our disk failed */
	const char *error; /* what to put into the push answer's `error`; "" when applied */
};

struct core_state_change {
	enum core_state prev, next;
	const char
		*reason; /* word with its argument, e.g. "quorum", "lost:12D3…", "removed_by:…" */
	size_t online, members;
	size_t voters_online, voters, needed;
	size_t missing_count;
	const struct peer_id *missing; /* voters not online; at most CORE_MISSING_MAX of them */
};
#define CORE_MISSING_MAX 64
#define CORE_REASON_SIZE 128 /* a longer reason is cut */

struct core_membership {
	const struct snapshot *snapshot; /* lives until the next CORE_MEMBERSHIP */
	enum snapshot_source source;
	struct peer_id from; /* who sent it; none when local or stored */
	size_t added_count, removed_count;
	const struct peer_id *added, *removed;
};

struct core_decision {
	enum core_decision_kind kind;
	uint64_t conn;       /* 0 where it has no meaning */
	struct peer_id peer; /* none where it has no meaning */
	const char *why;     /* reason word, static; NULL where it has no meaning */
	enum core_class klass;
	struct bytes json;
	const char *text; /* CORE_ALERT: a sentence */
	union {
		const struct core_dial *dial;
		struct core_store store;
		struct core_verdict verdict;
		struct core_state_change state;
		struct core_membership membership;
		struct core_stored_mark mark;
		enum snapshot_reason reason;
		uint64_t seq;
		struct peer_id old;
		bool is_duplicate;
		bool is_drained;
		enum close_reason close;
	} u;
};

/* The next decision; false when there is none for now. */
bool core_next(struct core *c, struct core_decision *ret);

/* ---- questions ---------------------------------------------------------------------------- */

/* Why this node cannot accept the newer snapshot of a connected member. Such members do not count towards `healthy`. */
enum core_outdated {
	CORE_UP_TO_DATE,
	CORE_OUTDATED_PROOF, /* its admin proof has expired, and too few members confirm it */
	CORE_OUTDATED_KEY,   /* the system key has been replaced */
	CORE_OUTDATED_DATE,  /* it is dated in the future, and too few voters for a quorum lack it */
};

struct core_view {
	struct peer_id self;
	enum core_state state;
	const char *reason; /* as in core_state_change; borrowed */
	bool was_removed;   /* the reason is that an admin removed this node */
	wall_t state_since;
	size_t members, online;               /* voting or not; 0 without a list */
	size_t voters, voters_online, needed; /* N, k and the quorum; 0 without a list */
	size_t relayed; /* the online members that are known only through others */
	int64_t relayed_age_ms; /* the age of the oldest evidence among those */
	size_t drained;                  /* drained members that are offline */
	bool is_member;                  /* this node is in the list in force */
	bool is_non_voting;
	const struct snapshot *snapshot; /* in force; NULL = none. Borrowed */
	enum snapshot_source source;
	wall_t applied_at; /* WALL_ZERO: before this start */
	struct snapshot_stamp floor;
	bool insecure;                     /* snapshots of any issuer are taken (P-060) */
	bool single_source;                /* only one source confirmed the first list */
	enum core_outdated outdated;
	enum admin_proof_reason proof_now; /* of the snapshot in force, at this moment */
	bool self_doubt;                   /* it suspects a local fault, and ignores confirmations (N-09) */
	const char *self_doubt_why;        /* "stalled", "many_links_silent"; NULL = none */
	bool just_stalled;                 /* the reason is "stalled" */
	bool has_skew;                     /* against the median of the peers (N-15) */
	bool clocks_off;                   /* this node's clock is wrong, or that of an online member */
	int64_t skew_ms;                   /* positive: this node's clock is ahead */
	bool need_open;                    /* it still looks for peers */
	size_t conns, conns_member, conns_guest, conns_admin, conns_open, conns_contact;
	size_t guests[GUEST_KIND_COUNT]; /* the parts of `conns_guest` */
	size_t pending;                  /* join requests, except those of removed servers */
	size_t requests_invited, requests_uninvited;
	size_t duplicates; /* peers whose key two processes use at present (CORE_DUPLICATE) */
	size_t strangers; /* known non-members; at most CORE_STRANGERS_MAX */
	size_t sources; /* recent source addresses of members; at most SOURCES_KNOWN_MAX */
	size_t pulls; /* under way */
	size_t dials;
};
void core_view(const struct core *c, wall_t wall, mono_t now, struct core_view *ret);

/* The snapshot in force, or NULL. Borrowed until the next fact. */
const struct snapshot *core_snapshot(const struct core *c);
/* Whether a newer one has been accepted, and is waiting for the disk. */
bool core_is_storing_snapshot(const struct core *c);

bool core_is_member(const struct core *c, const struct peer_id *peer);

/* The class of a conn; CORE_REFUSED when it is unknown. */
enum core_class core_conn_class(const struct core *c, uint64_t conn);

/* Whether the peer has presented a currently valid admin proof on this connection. It is not enough to be the
 * snapshot's issuer or to be listed in admin_peers. */
bool core_conn_is_proven(const struct core *c, uint64_t conn, wall_t wall);

struct core_member {
	const char *text;    /* as the snapshot spells it; borrowed */
	struct peer_id peer; /* none: no peer ID, can never be online (P-067) */
	bool self, online;
	bool is_non_voting;
	bool is_restarting; /* online only because it announced a restart */
	const char *why;  /* the newest evidence or what ended it: "handshake", "heartbeat",
			   * "carried", "bytes", "remote_close", "silence", "never", … */
	enum alive_loss loss; /* the loss that `why` names; LOSS_NONE if it names something else */
	wall_t since;     /* online or offline since; WALL_ZERO = before this start, never */
	int64_t offline_ms; /* for how long this node has seen it offline, and has had quorum itself throughout */
	wall_t drained_at; /* when its operator drained it; WALL_ZERO = it is not drained */
	wall_t last_seen; /* newest evidence; WALL_ZERO = never */
	bool relayed;     /* its evidence came through other members */
	struct peer_id forwarder; /* the member that forwarded its last response, if any */
	uint64_t conn;    /* 0 = not connected (a silent conn that is being replaced is not) */
	enum conn_side side;
	unsigned speaks;
	struct maddr addr; /* seen now or last; MADDR_NONE = never */
	bool has_rtt;
	int64_t rtt_ns;   /* smoothed */
	wall_t last_pong; /* WALL_ZERO = never */
	bool suspected;   /* a probe is unanswered for longer than its patience */
	size_t witnesses; /* …and so many others say the same */
	bool has_skew;
	int64_t skew_ms;   /* its clock against ours; positive: ahead */
	bool has_snapshot; /* known to hold the one in force */
	bool has_shown_snapshot; /* see spread_has_shown_current() */
	bool has_other;    /* known to hold a different snapshot */
	size_t addr_count; /* addresses known */
	bool dialling;
	int64_t dial_in_ms;     /* next dial; -1 = none planned */
	unsigned dial_failures; /* in a row */
	int dial_err;           /* of the last failed dial; 0 = none */
	enum core_stage dial_stage;
	struct maddr dial_addr;
	wall_t dial_at;
};

enum core_pick {
	CORE_PICK_VOTERS = 1, /* with the invalid entries */
	CORE_PICK_CONNECTED = 2,
	CORE_PICK_DESCRIBED = 4, /* their metadata is known */
	CORE_PICK_ADDRESSED = 8, /* an address is known */
};
/* Iterates over this node and the members of any kind in `pick`, from `*i` = 0. Skipping a member costs far less than
 * reading it. */
bool core_next_member(const struct core *c, size_t *i, unsigned pick, wall_t wall, mono_t now, struct core_member *ret);
/* Members in the order of the snapshot, i < core_view.members. False beyond. */
bool core_member_at(
	const struct core *c, size_t i, wall_t wall, mono_t now, struct core_member *ret);
/* One by its ID; false when it is no member. */
bool core_member_get(const struct core *c, const struct peer_id *peer, wall_t wall, mono_t now,
	struct core_member *ret);

/* Address `i` of a peer, best first; false beyond. */
struct core_addr {
	struct maddr addr;
	enum core_addr_from from;
	unsigned failures;
	int err;      /* of the last try; 0 = none failed */
	wall_t tried; /* WALL_ZERO = never */
	wall_t worked; /* when it last worked, to the second; WALL_ZERO = never */
};
bool core_addr_at(
	const struct core *c, const struct peer_id *peer, size_t i, struct core_addr *ret);

/* Chooses one IP address of another member. The addresses that it has signed come first, because a connection may
 * come from a NAT router or a virtual IP. Returns false if none is known. */
bool core_find_ip(const struct core *c, const struct core_member *m, struct maddr_ip *ret);

/* Nodes that were connected as guests, newest first (`member pending`). */
bool core_pending_at(const struct core *c, size_t i, struct join_request *ret);

/* join_requests_invite(), for a peer that is neither a member nor an admin, and join_requests_uninvite(). */
bool core_join_request_invite(struct core *c, const struct peer_id *peer, wall_t at);
void core_join_request_uninvite(struct core *c, const struct peer_id *peer);
/* Calls join_requests_note_invitation(). */
void core_join_request_note_invitation(
	struct core *c, const struct peer_id *peer, bool is_non_voting, bool lacks_key, wall_t wall);
/* Returns whether a non-member was last non-voting, or asks to be. Returns `otherwise` if the core knows neither. */
bool core_was_non_voting(const struct core *c, const struct peer_id *peer, bool otherwise);
/* Records that `peer` has been a member (proto/membership/former_members.h). */
void core_note_former_member(struct core *c, const struct peer_id *peer, wall_t wall);
/* An invitation is open until this time, so guests beyond the limit get the chance to present it. */
void core_expect_invited(struct core *c, wall_t until);
/* The guest on `conn` has presented a valid invitation, and no longer counts against the guest limit. */
void core_conn_note_invited(struct core *c, uint64_t conn);
/* Applies the rate limit for the join requests of one connection. */
bool core_conn_may_ask(struct core *c, uint64_t conn, mono_t now);
/* join_requests_merge(), for a peer that is neither a member nor an admin, and join_requests_mark_sent(). */
bool core_join_request_merge(struct core *c, const struct join_request *report, wall_t wall);
void core_join_requests_mark_sent(struct core *c);
/* The non-member on `conn` states its name. An invalid name is ignored. */
void core_join_request_set_name(struct core *c, uint64_t conn, struct bytes name, wall_t wall);
/* Drops the join request of `peer` and ignores its further ones for as long as this core lives. False if it has no
 * pending request. A rejection does not prevent an admin from adding the peer by its ID. */
bool core_join_request_reject(struct core *c, const struct peer_id *peer);
bool core_is_rejected(const struct core *c, const struct peer_id *peer);

/* Lists the other nodes that this one is or was connected to, or that the configuration or DNS names. Writes up to
 * `max` of them to `ret`, and returns their number. */
size_t core_nodes_known(const struct core *c, struct peer_id *ret, size_t max);

#endif
