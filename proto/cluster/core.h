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
#include "proto/membership/join_requests.h"
#include "proto/mesh/admission.h"
#include "proto/mesh/close_reason.h"
#include "proto/mesh/conn_choice.h"
#include "proto/mesh/dial.h"
#include "proto/multi/maddr.h"
#include "proto/p2pos/heartbeat.h"
#include "proto/p2pos/metadata.h"
#include "proto/p2pos/snapshot.h"

#define CORE_STRANGERS_MAX  1024  /* non-members with addresses; one that is not connected makes room */
#define CORE_NEWS_MAX                                                                              \
	4096 /* decisions waiting to be pulled; beyond, alerts are dropped and                     \
	      * counted, all others are state that the core keeps itself */

struct core;

/* ---- who and how -------------------------------------------------------------------------- */

struct core_opts {
	const struct key_pair *identity; /* borrowed, outlives the core */
	const char *cluster_id;          /* valid (cluster_id.h); copied */
	const struct key_public *system; /* NULL: none configured; copied */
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
	struct rng *rng;                   /* borrowed, outlives the core */
	uint32_t instance;                 /* random for each process, read by core_new() only; 0: announces none */
};

/* Never NULL. */
struct core *core_new(const struct core_opts *opts, wall_t wall, mono_t now);
void core_free(struct core *c);
/* Asserts what must hold between two facts; for tests, because it looks at everything. */
void core_check(const struct core *c);

/* Takes new values after a reload; identity, cluster_id, system and rng must be as they were. */
void core_configure(struct core *c, const struct core_opts *opts, wall_t wall, mono_t now);

/* What the database and the side file remember. Call once, before any other fact. */
struct core_stored_mark {
	struct peer_id peer; /* this node itself too: its own ts never goes back (FM-12) */
	wall_t heartbeat_ts; /* last accepted (own: last sent that others could take) */
	wall_t last_seen;    /* for display; WALL_ZERO = never */
	struct maddr
		addr; /* where it was reached by a dial; MADDR_NONE = never. Is dialled again */
};
/* What a CORE_STORE_NOTE said. */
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

/* Whether people here know `peer`, who belongs to no cluster of ours: to be said before core_conn_up(), and when it
 * changes. */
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

/* Beyond mesh.full_limit members: there is something to say to this one. It is dialled until a conn has stood for
 * CORE_IDLE_MS without that being said again. At most three quarters of connections_max are; others have to wait. */
void core_request_conn(struct core *c, const struct peer_id *member, mono_t now);
/* Is it online, and not connected just because it is no neighbour? Then core_request_conn() brings a conn in a moment. */
bool core_is_dialable(const struct core *c, const struct peer_id *member);
/* Nothing of the owner's goes on or depends on this conn: CORE_CLOSE follows if the cluster can do without it. */
void core_conn_idle(struct core *c, uint64_t conn, wall_t wall, mono_t now);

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

/* No entry of the configuration speaks of that address any more: it is forgotten, unless somebody else told
 * it, or it worked. */
void core_withdraw_addr(struct core *c, const struct peer_id *peer, const struct maddr *addr);

/* The member at `conn` says that `peer` was at `addr` once (status records, P-095). Hearsay, so it is
 * tried only while nothing that is known of that peer works. The port may be that of an outgoing
 * connection: the same IP is tried with ports where the peer, or others, are known to listen. */
void core_hint(struct core *c, uint64_t conn, const struct peer_id *peer, const struct maddr *addr,
	wall_t wall, mono_t now);

/* A sealed peer record that peer_record_open() took, as identify does. 0, P2P_ERR_REFUSED (not a member),
 * P2P_ERR_STALE. A new one leads to CORE_STORE_RECORD. */
int core_record(struct core *c, struct bytes sealed, wall_t wall, mono_t now);

/* The message of /p2pos/peers/1.0.0, from a member: the same for each that is genuine, and the cards in it. Takes
 * at most PEERS_RECORDS_MAX. 0 or what peers_parse() gives. */
int core_peers_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* Our side of it: appends the records of members (and `own`, our sealed record; may be empty). */
int core_peers_print(const struct core *c, struct bytes own, struct buf *out);

/* ---- names and tags ----------------------------------------------------------------------- */

/* What this node says of itself; `peer` and `seq` are filled in here. Does nothing when it is what it
 * said before; else all members hear of it at once. */
void core_set_metadata(struct core *c, const struct metadata *what, wall_t wall, mono_t now);

/* The name of a peer, for people: this node's, a member's. NULL when none is known. It ends in '?' while
 * the name is contested: another member bore it within 30 days (names.h). Borrowed until the next fact. */
const char *core_name(const struct core *c, const struct peer_id *peer);
/* All that it says of itself; false when nothing is known. Borrowed likewise. */
bool core_metadata(const struct core *c, const struct peer_id *peer, struct metadata *ret);
/* Our own, sealed (metadata_open() reads it); BYTES_NONE before core_set_metadata(). */
struct bytes core_own_metadata(const struct core *c);

/* How many connected members have our newest card, of those that care for cards. */
size_t core_count_metadata_acks(const struct core *c, size_t *ret_members);

/* Who bears that name: up to `max` of them into `ret`. */
size_t core_named(const struct core *c, struct bytes name, struct peer_id *ret, size_t max);
/* Whose it is, perhaps no member any more; false: nobody's. */
bool core_name_owner(const struct core *c, struct bytes name, wall_t wall, struct peer_id *ret);
/* The operator: it is this peer's from now on. P2P_ERR_NOT_FOUND: it does not call itself so. */
int core_accept_name(struct core *c, struct bytes name, const struct peer_id *peer, wall_t wall);

/* The answer to a message that core_peers_in() just took from `conn`, if it was about cards; else false,
 * and core_peers_print() has it. `out` is empty. */
bool core_metadata_reply(struct core *c, uint64_t conn, struct buf *out, mono_t now);
/* The answer to CORE_SEND_METADATA. */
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

/* ---- messages ----------------------------------------------------------------------------- */

/* /p2pos/heartbeat/1.0.0. The result is for counting and logging (heartbeat_reason_name());
 * nothing is answered. */
enum heartbeat_reason core_heartbeat_in(
	struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* /p2pos/heartbeat-digest/1.0.0. 0, P2P_ERR_DENIED (not from a member), or what parsing gives. */
int core_digest_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* /p2pos/roll/1.0.0. Appends the answer to send. As above, and P2P_ERR_FULL when the sender is over its rate. */
int core_beat_sync_request(struct core *c, uint64_t conn, struct bytes json, struct buf *answer, mono_t now);
/* The answer to CORE_SYNC_BEATS. */
int core_beat_sync_response(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* /p2pos/suspect/1.0.0. As above, and P2P_ERR_FULL when the sender is over its rate. */
int core_suspect_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* /p2pos/restart/1.0.0: the sender restarts. As above, P2P_ERR_FULL within a minute of the last. */
int core_restart_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* /p2pos/ask-through/1.0.0: a question or an answer, for us or to be passed on. As above, P2P_ERR_FULL
 * over the sender's rate, P2P_ERR_REFUSED when it came by way of more than one member. */
int core_indirect_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);
/* /p2pos/admin/1.0.0. Appends the answer to send (admin_answer_print()); on success CORE_GRANT
 * follows. Returns 0 or the error, for the log. */
int core_admin_in(struct core *c, uint64_t conn, struct bytes json, struct buf *answer, wall_t wall,
	mono_t now);
/* Is the one of whom the proof speaks an admin of this cluster now? 0, P2P_ERR_REFUSED or P2P_ERR_SIGNATURE;
 * `ret_reason` is written always. */
int core_check_proof(const struct core *c, const struct admin_proof *proof, wall_t wall, enum admin_proof_reason *ret_reason);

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
	CORE_FIND,      /* peer: a member at none of whose addresses anybody answers, and whom those that we asked
			 * did not know either: look for it further off */
	CORE_ASK_STATUS, /* conn: ask for its status records; core_hint() for each address in them */
	CORE_SEND_METADATA, /* conn, json, on PROTOCOL_PEERS; answered by core_metadata_response() or not */
	CORE_SEND_HEARTBEAT, /* conn, json (whole message with newline, as the next two) */
	CORE_SEND_DIGEST,    /* conn, json */
	CORE_SYNC_BEATS,      /* conn, json; an answer goes to core_beat_sync_response() */
	CORE_SEND_SUSPECT,   /* conn, json; u.peer is the suspect */
	CORE_SEND_RESTART,   /* conn, json */
	CORE_SEND_INDIRECT,       /* conn, json: a question to a third member, or its answer */
	CORE_SEND_LOST,      /* conn, json: a list, pushed; its answer means nothing */
	CORE_STORE_SNAPSHOT, /* u.store: commit durably, then core_stored(). One at a time */
	/* Remember these; they are lost without harm. */
	CORE_STORE_RECORD, /* peer, json = the sealed record, u.seq */
	CORE_STORE_MARK,   /* peer, u.mark: at most once a minute and peer */
	CORE_STORE_NOTE,   /* text = key, json = value; an empty one is forgotten; peer = whose card it is, if it is one.
			    * Our own one has what our operator said: it goes to the disk at once */
	CORE_EQUIVOCATION, /* json = evidence file (p2pos/evidence.h); peer = issuer that lost */
	CORE_CHANGE_LOST,  /* json = a list that another one took the place of, which does not know of it;
			    * peer = its issuer */
	/* Answer and tell these. */
	CORE_VERDICT,      /* u.verdict: answers core_snapshot_in() */
	CORE_STATE,        /* u.state: exactly one for each change of state or its reason's word */
	CORE_MEMBER_UP,    /* peer, why: counts as online now; conn or 0 */
	CORE_MEMBER_DOWN,  /* peer, why: does not count any more */
	CORE_MEMBERSHIP,   /* u.membership: a snapshot is in force now */
	CORE_PUSH_FAILED,  /* peer, conn, why: word for the log (P-072) */
	CORE_PULL_REFUSED, /* peer, conn, u.reason: what it gave is no snapshot that may be taken */
	CORE_MEMBER_DRAINED, /* peer, perhaps this node; u.is_drained; why is "drained" or "undrained" */
	CORE_NAME_CONFLICT, /* peer calls itself `text`, which is u.old's */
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
	size_t online, members, needed;
	size_t missing_count;
	const struct peer_id *missing; /* members not online; at most CORE_MISSING_MAX of them */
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

struct core_view {
	struct peer_id self;
	enum core_state state;
	const char *reason; /* as in core_state_change; borrowed */
	bool was_removed;   /* the reason is that an admin removed this node */
	wall_t state_since;
	size_t members, online, needed;  /* N, k, majority; 0 without a list */
	size_t relayed; /* of k: known to live only through others */
	int64_t relayed_age_ms; /* since the one of those was seen who was seen longest ago */
	size_t drained;                  /* members that are away after their operators drained them */
	bool is_member;                  /* this node is in the list in force */
	const struct snapshot *snapshot; /* in force; NULL = none. Borrowed */
	enum snapshot_source source;
	wall_t applied_at; /* WALL_ZERO: before this start */
	struct snapshot_stamp floor;
	bool insecure;                     /* snapshots of any issuer are taken (P-060) */
	bool single_source;                /* only one source confirmed the first list */
	enum admin_proof_reason proof_now; /* of the snapshot in force, at this moment */
	bool self_doubt;                   /* it suspects a local fault, and ignores confirmations (N-09) */
	const char *self_doubt_why;        /* "stalled", "many_links_silent"; NULL = none */
	bool just_stalled;                 /* the reason is "stalled" */
	bool has_skew;                     /* against the median of the peers (N-15) */
	bool clocks_off;                   /* ours, or that of a member that is online */
	int64_t skew_ms;                   /* positive: this node's clock is ahead */
	bool need_open;                    /* it still looks for peers */
	int64_t resolve_in_ms;             /* when the bootstrap entries are asked next */
	size_t conns, conns_member, conns_guest, conns_admin, conns_open, conns_contact;
	size_t pending;
	size_t duplicates; /* peers whose key two processes use at present (CORE_DUPLICATE) */
	size_t strangers; /* non-members of whom something is known; CORE_STRANGERS_MAX */
	size_t sources; /* from where members came lately; SOURCES_KNOWN_MAX */
	size_t pulls; /* under way */
	size_t dials;
	uint64_t news_dropped; /* beyond CORE_NEWS_MAX */
};
void core_view(const struct core *c, wall_t wall, mono_t now, struct core_view *ret);

/* The snapshot in force, or NULL. Borrowed until the next fact. */
const struct snapshot *core_snapshot(const struct core *c);

bool core_is_member(const struct core *c, const struct peer_id *peer);

/* The class of a conn; CORE_REFUSED when it is unknown. */
enum core_class core_conn_class(const struct core *c, uint64_t conn);

/* Has the peer shown an admin proof on this conn that holds now? Being the issuer of the list, or in admin_peers, is
 * not enough. */
bool core_conn_is_proven(const struct core *c, uint64_t conn, wall_t wall);

struct core_member {
	const char *text;    /* as the snapshot spells it; borrowed */
	struct peer_id peer; /* none: no peer ID, can never be online (P-067) */
	bool self, online;
	bool is_restarting; /* online only because it announced a restart */
	const char *why;  /* the newest evidence or what ended it: "handshake", "heartbeat",
			   * "carried", "bytes", "remote_close", "silence", "never", … */
	wall_t since;     /* online or offline since; WALL_ZERO = before this start, never */
	wall_t drained_at; /* its operator drained it: while it is away nobody misses it; WALL_ZERO = no */
	wall_t last_seen; /* newest evidence; WALL_ZERO = never */
	bool relayed;     /* what is known of it came through others … */
	struct peer_id forwarder; /* … of whom this one carried its last answer; none: nobody did */
	uint64_t conn;    /* 0 = not connected (a silent conn that is being replaced is not) */
	enum conn_side side;
	wall_t connected_since;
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
	bool has_other;    /* known to hold another one */
	size_t addr_count; /* addresses known */
	bool dialling;
	int64_t dial_in_ms;     /* next dial; -1 = none planned */
	unsigned dial_failures; /* in a row */
	int dial_err;           /* of the last failed dial; 0 = none */
	enum core_stage dial_stage;
	struct maddr dial_addr;
	wall_t dial_at;
};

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
	wall_t worked; /* last; to the second. WALL_ZERO = never */
};
bool core_addr_at(
	const struct core *c, const struct peer_id *peer, size_t i, struct core_addr *ret);

/* Nodes that were connected as guests, newest first (`member pending`). */
bool core_pending_at(const struct core *c, size_t i, struct join_request *ret);

/* Another member says that `peer` knocked there, by an invitation. Nothing changes for one who knocked here
 * already, or who need not. */
void core_join_request_add(struct core *c, const struct peer_id *peer, wall_t at);
/* The non-member on `conn` states its name. An invalid name is ignored. */
void core_join_request_set_name(struct core *c, uint64_t conn, struct bytes name, wall_t wall);
/* Drops the join request of `peer` and ignores its further ones for as long as this core lives. False if it has no
 * pending request. A rejection does not prevent an admin from adding the peer by its ID. */
bool core_join_request_reject(struct core *c, const struct peer_id *peer);
bool core_is_rejected(const struct core *c, const struct peer_id *peer);

/* Other nodes that this one is or was connected to, or was told to look for by the
 * configuration or DNS: up to `max` of them into `ret`; returns how many. */
size_t core_nodes_known(const struct core *c, struct peer_id *ret, size_t max);

#endif
