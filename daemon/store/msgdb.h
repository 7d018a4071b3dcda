/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb.h: the messages of this node on its disk (messages.h of proto/, docs/messages.md).
 *
 * A database of its own, `messages.db`, with a thread of its own, so that the cluster's truth never waits for
 * messages. Neither is there before the first message. All that has come together while the disk was busy goes into
 * the next transaction; an answer comes after it: what is answered with 0 survives power loss.
 *
 * All functions are the loop's; answers come in the order of the questions, inside msgdb_dispatch(). */
#ifndef P2POS_STORE_MSGDB_H
#define P2POS_STORE_MSGDB_H

#include "proto/messages/message.h"
#include "proto/messages/summary.h"

#define MSGDB_MAILBOX_MAX  1000                  /* for one receiver, in the name of others */
#define MSGDB_LAZY_MS   1000                  /* what nobody waits for is written within this */
#define MSGDB_WAIT_MS 2000                  /* a slow disk keeps no node from its cluster for longer */
#define MSGDB_HISTORY_MS   (30 * INT64_C(86400000)) /* what is done with stays so long, as history … */
#define MSGDB_HISTORY_MS_MIN  (7 * INT64_C(86400000))  /* … or, when the database outgrows `total_bytes`, so long what came in, so that
                                                    * it does not come in again; what went out goes then */
#define MSGDB_DEAD_MAX  10000 /* the newest of those that were given up */
#define MSGDB_ROWS_MAX  500                   /* one answer has */
#define MSGDB_SCAN_MAX  5000                  /* one search looks at so many; `before` goes on from there */
#define MSGDB_TEXT_MAX  255                   /* bytes of a search text */

struct msgdb;

/* In this order, never back. */
enum msgdb_state {
	MSGDB_PENDING,
	MSGDB_HELD, /* another member has it, and gives it to the receiver when that one is back */
	MSGDB_DELIVERED,
	MSGDB_READ,
	MSGDB_DEAD,
};
const char *msgdb_state_name(enum msgdb_state s);

struct msgdb_row {
	int64_t number; /* grows in the order in which they came to this node */
	bool is_out;
	enum msgdb_state state;
	unsigned tries;
	enum message_refusal why; /* of a dead one */
	int64_t changed_ms;
	int64_t delivered_ms, read_ms; /* when this node learned of it; 0: not yet */
	size_t unread; /* of MSGDB_FIND_CONVERSATIONS: in that conversation */
	struct bytes raw;
};

/* What waits, by the other side. */
struct msgdb_backlog {
	struct peer_id peer;
	size_t out, out_bytes; /* not delivered yet … */
	size_t held;           /* … so many of them lie at another member */
	size_t for_others, mailbox_bytes; /* … and so many are what this node keeps for others */
	size_t in, in_bytes;   /* not read yet */
};

/* All is borrowed for the call. */
struct msgdb_result {
	int err; /* P2P_ERR_FULL: over a limit, or the disk; P2P_ERR_STORAGE; P2P_ERR_NOT_FOUND */
	bool is_new; /* false: that message was here before */
	struct bytes raw; /* of a new one */
	const struct msgdb_row *rows;
	size_t count;
	bool more;   /* there are others behind these */
	int64_t last; /* the number to go on from */
	const struct msgdb_backlog *backlogs;
	size_t backlog_count;
};
typedef void msgdb_fn(void *arg, const struct msgdb_result *a);

/* Beyond, a new one is refused: P2P_ERR_FULL. */
struct msgdb_limits {
	size_t count;       /* undelivered to one receiver, and unread of one sender … */
	size_t bytes;       /* … and so many bytes of them */
	size_t total_bytes; /* of all of them */
	size_t mailbox_bytes;  /* for one receiver, in the name of others; 0: nothing is kept for them */
};

struct msgdb_opts {
	const char *dir;          /* the data directory */
	struct msgdb_limits limits;
	void (*wake)(void *arg);  /* on the thread: msgdb_dispatch() has something to do */
	void *arg;
};

struct msgdb *msgdb_new(const struct msgdb_opts *o);
/* Ends the thread after all that waits is written. Answers still due come from inside. */
void msgdb_free(struct msgdb *s);
void msgdb_dispatch(struct msgdb *s);
/* Waits until all that was asked so far is answered, for MSGDB_WAIT_MS at most: at the start, before the loop turns, so
 * that nobody finds a node that does not know yet what it keeps. */
void msgdb_wait_idle(struct msgdb *s);

/* Whether there is a database already, so that something may wait in it. */
bool msgdb_exists(const struct msgdb *s);

/* Keeps a message that goes out or came in; the answer has its bytes. `is_lazy`: within MSGDB_LAZY_MS is soon enough. */
void msgdb_put(struct msgdb *s, bool is_out, const struct message *m, struct buf *take_raw, int64_t now_ms, bool is_lazy,
	msgdb_fn *fn, void *arg);

/* Stores an incoming message only if the incoming message `previous` is stored already; P2P_ERR_NOT_FOUND otherwise. */
void msgdb_put_after(struct msgdb *s, const struct message_id *previous, const struct message *m,
	struct buf *take_raw, int64_t now_ms, msgdb_fn *fn, void *arg);

/* Makes all held messages to `peer` pending again. */
void msgdb_unhold(struct msgdb *s, const struct peer_id *peer);

/* The three steps of a comparison (proto/messages/summary.h). `summary` must not be touched until `fn` is called.
 * The sender lists the unsettled messages with numbers above `after`; `last` and `more` of the answer lead to the next
 * page. The recipient fills in their states. The sender applies the states, and each entry then names the action. */
void msgdb_list_unsettled(struct msgdb *s, const struct peer_id *to, int64_t after, struct summary *summary,
	msgdb_fn *fn, void *arg);
void msgdb_get_states(struct msgdb *s, const struct peer_id *from, struct summary *summary, msgdb_fn *fn,
	void *arg);
void msgdb_apply_summary(struct msgdb *s, const struct peer_id *to, struct summary *summary, int64_t now_ms,
	msgdb_fn *fn, void *arg);

/* Moves it on; the answer has its row as it was, which may be missing when one was read whose sender asked for no receipt. Without `fn` it is written within MSGDB_LAZY_MS: what is lost with the power is found out again. */
struct msgdb_mark {
	struct message_id id;
	struct peer_id peer; /* the other side must be this one; none: whoever it is */
	bool is_out;
	enum msgdb_state state; /* MSGDB_PENDING: only `tries` changes, or a dead one gets another chance */
	enum msgdb_state only_from; /* if set, the message moves from this state alone, and may move back */
	unsigned tries;
	enum message_refusal why;
	int64_t now_ms;
	bool was_read; /* MSGDB_READ: a client read it, as opposed to the daemon discarding it */
};
void msgdb_mark(struct msgdb *s, const struct msgdb_mark *m, msgdb_fn *fn, void *arg);

/* Forgets a dead one. P2P_ERR_NOT_FOUND. */
void msgdb_delete_dead(struct msgdb *s, const struct message_id *id, msgdb_fn *fn, void *arg);

enum msgdb_query_kind {
	MSGDB_FIND_PENDING, /* to `peer`, oldest first, MESSAGE_BYTES_MAX at most */
	MSGDB_FIND_OWN,     /* likewise, without what is kept for others */
	MSGDB_FIND_HELD,    /* likewise, those that another member has */
	MSGDB_FIND_UNREAD,  /* of `topic` ("": of none), oldest first */
	MSGDB_FIND_HISTORY, /* newest first, from `before` on */
	MSGDB_FIND_DEAD,    /* likewise */
	MSGDB_FIND_CONVERSATIONS,   /* the newest of each conversation of people: with a group, or another side */
	MSGDB_FIND_ONE,     /* by `id`, or by `before` as its number */
};
struct msgdb_query {
	enum msgdb_query_kind what;
	struct peer_id peer;  /* none: all */
	const char *topic;    /* NULL: all */
	bool is_conversation;         /* of people alone: messages without a topic, and files; with `peer` none that went to a group */
	const char *text;     /* in the body; NULL: any */
	struct message_id id;
	bool has_id;
	bool in_group;        /* `id` is that of the group to which they went */
	int64_t before;       /* 0: from the newest */
	int64_t since_ms;     /* made since then; 0: ever */
	int64_t now_ms;
	size_t limit;         /* 1 to MSGDB_ROWS_MAX */
	const int64_t *skip;  /* MSGDB_FIND_UNREAD: numbers of those that are left out */
	size_t skip_count;
};
void msgdb_find(struct msgdb *s, const struct msgdb_query *q, msgdb_fn *fn, void *arg);

/* What else belongs to messages and has to last: small records of one kind each, by a key of theirs. */
enum msgdb_record_kind {
	MSGDB_RECORD_GROUP = 1,
	MSGDB_RECORD_CONTACT,
	MSGDB_RECORD_SECRET, /* of a key that others seal with */
	MSGDB_RECORD_FILE,   /* an offer that somebody here has accepted, or a code for one of ours */
	MSGDB_RECORD_KEYS,   /* of another member, for those who write to it while it is away */
	MSGDB_RECORD_FALLBACK = 16, /* the secret of a fallback key of this node */
};
#define MSGDB_KEY_MAX 64
/* Writes one over what its key had; without a value it goes: `is_new` says whether there was one. */
void msgdb_put_record(struct msgdb *s, enum msgdb_record_kind kind, struct bytes key, struct bytes value, msgdb_fn *fn, void *arg);
/* All of a kind, by key: the rows have `raw` alone. Who keeps them has the bound of how many. */
void msgdb_list_records(struct msgdb *s, enum msgdb_record_kind kind, msgdb_fn *fn, void *arg);

/* What waits for whom. */
void msgdb_get_backlogs(struct msgdb *s, msgdb_fn *fn, void *arg);

/* Gives up what was not delivered in time (the rows of the answer), and forgets a part of what is too old. More is
 * left when the answer says so. */
void msgdb_run_retention(struct msgdb *s, int64_t now_ms, msgdb_fn *fn, void *arg);

#endif
