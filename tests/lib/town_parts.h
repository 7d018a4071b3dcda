/* SPDX-License-Identifier: Apache-2.0 */
/* town_parts.h: what the files of the town share: its nodes and their hands. */
#ifndef P2POS_TESTS_LIB_TOWN_PARTS_H
#define P2POS_TESTS_LIB_TOWN_PARTS_H

#include "proto/base/list.h"
#include "proto/membership/premature.h"
#include "proto/yamux/churn.h"
#include "tests/lib/town_app.h"

#define TOWN_KINDS_MAX 16
#define TOWN_HEARD_MAX 64

#define TOWN_RESERVATIONS 2 /* of one relay client */

/* What nodes say to each other; the first byte of a message. */
enum word {
	HELLO_1,
	HELLO_2,
	HELLO_3,
	WHO, /* asks for the next */
	IDENTIFY,
	PING,
	PONG,
	BEAT,
	DIGEST,
	BEAT_SYNC,
	BEAT_SYNC_ANSWER,
	IDLE, /* this and the next are reasons for the close that follows */
	GATED,
	SUSPECT,
	RESTART,
	ASK,
	PULL,
	PULL_ANSWER,
	PULL_REFUSED,
	PUSH,
	PUSH_ANSWER,
	LOST,
	PEERS,
	PEERS_ANSWER,
	METADATA,
	METADATA_ANSWER,
	STATUS,
	STATUS_ANSWER,
	REVOCATIONS,
	REVOCATIONS_ANSWER,
	STREAM, /* a frame of town_stream.c */
};

/* One end of a connection, as a daemon would hold it. */
struct wire {
	const char *close_reason; /* what the other end has announced; may be NULL */
	struct wire *next; /* of the node */
	uint64_t id;
	struct net_pipe *pipe;
	unsigned end, other; /* end of the pipe, node at the other end */
	bool up;             /* the core knows it */
	bool quic, spare;
	uint64_t dial;       /* 0 = accepted */
	mono_t since;
	bool pulling, pushing, awaits_revocations;
	uint64_t pull_turn, push_turn;
	struct yamux_churn churn;
	bool may_use_leases; /* the other node, when the connection last got its class */
};

struct plan {        /* a dial */
	uint64_t id; /* 0 = free */
	struct peer_id peer;
	size_t count, at;
	struct maddr addrs[CORE_DIAL_ADDRS_MAX];
};

struct row {
	char key[TOWN_KEY_SIZE];
	struct buf value;
};

struct disk {
	struct row *rows; /* of the application */
	size_t row_count;
	struct list writes; /* of rows, in progress */
	mono_t busy_until;
	mono_t rows_begin_at; /* of the last commit in the queue, if that is one of rows */
	int64_t delay_ms;
	bool is_full;
	struct buf snapshot, older; /* `older`: what was there when the node last started */
	struct buf revocations;
	struct premature premature;
	char restore_note[96];
	bool is_backup; /* until the next start */
	bool is_confirmed; /* that backup was restored with --sole-voter */
	struct snapshot_stamp floor, older_floor;
	struct core_stored_mark *marks; /* by node */
	struct buf *records;            /* by node */
	bool unclean;
};

struct node {
	uint64_t events;
	mono_t taken_in; /* when a list last came to it as no member: it asks before it counts again */
	unsigned index;
	bool up;
	struct core *core;
	struct key_pair key;
	struct peer_id id;
	struct rng_seeded rng;
	struct system_keys system_keys; /* of its configuration */
	int64_t skew_ms;
	uint8_t street; /* changes when it is renumbered */
	struct wire *wires;
	struct plan dials[CORE_DIALS_MAX];
	struct list requests, calls; /* town_stream.c: outbound and inbound streams, oldest first */
	bool has_request_timer;
	mono_t *blocked_until; /* by node: its connections are not accepted */
	struct disk disk;
	struct buf own_record;
	uint64_t record_seq;
	enum town_relay_role relay_role;
	unsigned reservations[TOWN_RESERVATIONS];
	size_t reservation_count;
	uint64_t storing; /* token under way, 0 = none */
	struct buf store_json;
	struct snapshot_stamp store_stamp;
	unsigned fail_in, fail_how; /* fail_in 0 = not planned */
	mono_t trouble;             /* last kill, freeze, start, … */
	mono_t thawed;
	mono_t powered_on;          /* the last start after a power loss; MONO_NEVER until that start */
	bool killed; /* its process was, the machine runs on */

	/* what the invariants remember */
	struct snapshot_stamp floor_seen;
	bool state_known;
	enum core_state state;
	char reason[160];
	mono_t *bytes_from; /* by node: the last bytes that arrived */
	uint64_t looks;
	const char *alerts[TOWN_KINDS_MAX];
	size_t alert_count;
};

struct asked {
	unsigned node;
	uint64_t wire; /* 0 = control socket */
	struct snapshot_stamp stamp;
	struct town_verdict verdict;
};

struct heard { /* by liars */
	enum word word;
	struct buf text;
};

struct town {
	uint64_t watched; /* a bit a node */
	int64_t calendar_sec; /* added to all wall clocks, to skip quiet months */
	struct town_opts o;
	bool has_relays;
	struct net *net;
	struct node *nodes;
	struct key_pair system, admins[TOWN_ADMINS];
	struct key_public system_public;
	struct admin_proof proofs[TOWN_ADMINS];
	struct snapshot first; /* what the first members hold at the start */
	uint64_t wire_ids, stream_ids, tokens;
	uint32_t boots; /* numbers the processes, for their instance ids */
	struct asked asked[TOWN_TOKENS_MAX]; /* ring by token */
	mono_t *pair_trouble;                /* nodes x nodes: last cut or heal */
	struct town_reach *reach; /* town_reach.c */
	struct heard heard[TOWN_HEARD_MAX];
	uint64_t heard_count;
	mono_t *due;     /* by node: its core's deadline; never while it is down or frozen */
	uint16_t *by_id; /* town_index_of()'s table: nodes counted from 1 */
	struct town_count count;
	uint64_t false_downs, trace;
	int64_t busy_ns;
};

wall_t town_true_wall(const struct town *t);
mono_t *town_pair(struct town *t, unsigned a, unsigned b);
int town_index_of(const struct town *t, const struct peer_id *id); /* -1 = nobody */
struct maddr town_addr(const struct town *t, unsigned node, unsigned port, bool quic);
void town_seal_record(struct town *t, struct node *n);

#define TOWN_SPARE_STREET 200 /* where the second addresses are */
struct maddr town_spare_addr(const struct town *t, unsigned node, unsigned port, bool quic);

/* What a timer of a node is for; in the upper byte of its number. */
enum timer_what { AT_HANDSHAKE = 1, AT_PULL, AT_PUSH, AT_STORED, AT_WRITTEN, AT_REQUEST, AT_APP };

#define NOW(t, n) town_wall((t), (n)->index), town_now(t)

/* town_disk.c */
void town_store(struct town *t, struct node *n, const struct core_store *s);
void town_stored(struct town *t, struct node *n, uint64_t token);
void town_finish_write(struct town *t, struct node *n);
void town_clear_rows(struct disk *d);
void town_remember(struct town *t, struct node *n, const struct core_decision *d);
void town_boot(struct town *t, struct node *n);
void town_set_system_keys(struct town *t, unsigned node, const struct system_keys *keys); /* and reloads */
void town_halt(struct town *t, struct node *n);
/* Its core is asked again when it wants to be woken. */
void town_arm(struct town *t, const struct node *n);

/* town_wire.c */
void town_face(struct town *t, struct net_face *ret);
void town_drain(struct town *t, struct node *n);
/* `n` hears that at `w`. */
void town_hear(struct town *t, struct node *n, struct wire *w, enum word word, struct bytes m);

/* town_stream.c */
struct wire *town_wire(struct node *n, uint64_t id); /* NULL: it is gone */
void town_say(struct wire *w, enum word word, struct bytes what);
void town_drop_wire(struct town *t, struct node *n, struct wire *w);
/* Call it when the core has given the connection a class. */
void town_grant_streams(struct town *t, struct node *n, struct wire *w);
/* Counts a message of the core against the rate of new streams. Returns false if that has closed and freed `w`. */
bool town_admit_message(struct town *t, struct node *n, struct wire *w, enum word word);
/* `w` is NULL for a datagram, and may be freed. */
void town_receive_frame(struct town *t, struct node *n, struct wire *w, unsigned from, struct bytes m);
void town_expire_requests(struct town *t, struct node *n);
void town_free_streams(struct node *n);

/* town_revocations.c */
void town_store_revocations(struct node *n, struct bytes text);
void town_request_revocations(struct wire *w, struct bytes request); /* `w` may be NULL */
void town_answer_revocations(struct node *n, struct wire *w, struct bytes request);
void town_receive_revocations(struct town *t, struct node *n, struct wire *w, struct bytes response);

/* town_paths.c */
struct maddr town_circuit_addr(const struct town *t, unsigned relay);
/* Dials the current address of the plan. Returns false if that is refused at once. */
bool town_start_attempt(struct town *t, const struct node *n, const struct plan *p);
/* Call it after a connection has begun or ended. Circuits and reservations end with the connection to their relay. */
void town_update_relays(struct town *t, struct node *n);

/* town_liar.c */
bool town_is_liar(const struct town *t, unsigned node);
/* A liar hears that: does it listen? */
bool town_overhears(struct town *t, enum word word, struct bytes m);
/* `n` hears it from one, and more. */
void town_hear_liar(struct town *t, struct node *n, struct wire *w, enum word word, struct bytes m);

/* town_check.c */
void town_check_decision(struct town *t, struct node *n, const struct core_decision *d);
void town_check_node(struct town *t, struct node *n);

/* town_reach.c */
void town_reach_begin(struct town *t);
void town_reach_end(struct town *t);
/* The network, a process or a list changed just now. */
void town_reach_changed(struct town *t);
/* `node` has got a conn with `other`. */
void town_reach_met(struct town *t, unsigned node, unsigned other);
/* `node` has received the response to a ping that it sent at `sent_at`. */
void town_reach_answered(struct town *t, unsigned node, unsigned other, mono_t sent_at);
void town_reach_moved(struct town *t, unsigned node);
void town_reach_anew(struct town *t, unsigned node); /* it starts, and remembers nobody */
/* Nothing happens before `next`: is nobody healthy until then who must not be? */
void town_reach_check(struct town *t, mono_t next);

/* Prints the seed and ends the test. */
void town_broken(struct town *t, const struct node *n, const char *fmt, ...)
	__attribute__((format(printf, 3, 4), noreturn));

#endif
