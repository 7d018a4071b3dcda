/* SPDX-License-Identifier: Apache-2.0 */
/* letters.h: the messages of this node on its disk (messages.h of proto/, docs/messages.md).
 *
 * A database of its own, `messages.db`, with a thread of its own, so that the cluster's truth never waits for
 * messages. Neither is there before the first message. All that has come together while the disk was busy goes into
 * the next transaction; an answer comes after it: what is answered with 0 survives power loss.
 *
 * All functions are the loop's; answers come in the order of the questions, inside letters_dispatch(). */
#ifndef P2POS_STORE_LETTERS_H
#define P2POS_STORE_LETTERS_H

#include "proto/messages/message.h"
#include "proto/messages/summary.h"

#define LETTERS_KEPT_MAX  1000                  /* for one receiver, in the name of others */
#define LETTERS_LAZY_MS   1000                  /* what nobody waits for is written within this */
#define LETTERS_SETTLE_MS 2000                  /* a slow disk keeps no node from its cluster for longer */
#define LETTERS_KEPT_MS   (30 * INT64_C(86400000)) /* what is done with stays so long, as history … */
#define LETTERS_KNOWN_MS  (7 * INT64_C(86400000))  /* … or, when the database outgrows `total_bytes`, so long what came in, so that
                                                    * it does not come in again; what went out goes then */
#define LETTERS_DEAD_MAX  10000 /* the newest of those that were given up */
#define LETTERS_ROWS_MAX  500                   /* one answer has */
#define LETTERS_LOOK_MAX  5000                  /* one search looks at so many; `before` goes on from there */
#define LETTERS_TEXT_MAX  255                   /* bytes of a search text */

struct letters;

/* In this order, never back. */
enum letter_state {
	LETTER_PENDING,
	LETTER_HELD, /* another member has it, and gives it to the receiver when that one is back */
	LETTER_DELIVERED,
	LETTER_READ,
	LETTER_DEAD,
};
const char *letter_state_name(enum letter_state s);

struct letter_row {
	int64_t number; /* grows in the order in which they came to this node */
	bool is_out;
	enum letter_state state;
	unsigned tries;
	enum message_refusal why; /* of a dead one */
	int64_t changed_ms;
	int64_t delivered_ms, read_ms; /* when this node learned of it; 0: not yet */
	size_t unread; /* of LETTERS_TALKS: in that conversation */
	struct bytes raw;
};

/* What waits, by the other side. */
struct letters_tally {
	struct peer_id peer;
	size_t out, out_bytes; /* not delivered yet … */
	size_t held;           /* … so many of them lie at another member */
	size_t kept, kept_bytes; /* … and so many are what this node keeps for others */
	size_t in, in_bytes;   /* not read yet */
};

/* All is borrowed for the call. */
struct letters_answer {
	int err; /* P2P_ERR_FULL: over a limit, or the disk; P2P_ERR_STORAGE; P2P_ERR_NOT_FOUND */
	bool is_new; /* false: that message was here before */
	struct bytes raw; /* of a new one */
	const struct letter_row *rows;
	size_t count;
	bool more;   /* there are others behind these */
	int64_t last; /* the number to go on from */
	const struct letters_tally *tallies;
	size_t tally_count;
};
typedef void letters_fn(void *arg, const struct letters_answer *a);

/* Beyond, a new one is refused: P2P_ERR_FULL. */
struct letters_limits {
	size_t count;       /* undelivered to one receiver, and unread of one sender … */
	size_t bytes;       /* … and so many bytes of them */
	size_t total_bytes; /* of all of them */
	size_t kept_bytes;  /* for one receiver, in the name of others; 0: nothing is kept for them */
};

struct letters_opts {
	const char *dir;          /* the data directory */
	struct letters_limits limits;
	void (*wake)(void *arg);  /* on the thread: letters_dispatch() has something to do */
	void *arg;
};

struct letters *letters_new(const struct letters_opts *o);
/* Ends the thread after all that waits is written. Answers still due come from inside. */
void letters_free(struct letters *s);
void letters_dispatch(struct letters *s);
/* Waits until all that was asked so far is answered, for LETTERS_SETTLE_MS at most: at the start, before the loop turns, so
 * that nobody finds a node that does not know yet what it keeps. */
void letters_settle(struct letters *s);

/* Whether there is a database already, so that something may wait in it. */
bool letters_exist(const struct letters *s);

/* Keeps a message that goes out or came in; the answer has its bytes. `is_lazy`: within LETTERS_LAZY_MS is soon enough. */
void letters_put(struct letters *s, bool is_out, const struct message *m, struct buf *take_raw, int64_t now_ms, bool is_lazy,
	letters_fn *fn, void *arg);

/* Stores an incoming message only if the incoming message `previous` is stored already; P2P_ERR_NOT_FOUND otherwise. */
void letters_put_after(struct letters *s, const struct message_id *previous, const struct message *m,
	struct buf *take_raw, int64_t now_ms, letters_fn *fn, void *arg);

/* Makes all held messages to `peer` pending again. */
void letters_unhold(struct letters *s, const struct peer_id *peer);

/* The three steps of a comparison (proto/messages/summary.h). `summary` must not be touched until `fn` is called.
 * The sender lists the unsettled messages with numbers above `after`; `last` and `more` of the answer lead to the next
 * page. The recipient fills in their states. The sender applies the states, and each entry then names the action. */
void letters_list_unsettled(struct letters *s, const struct peer_id *to, int64_t after, struct summary *summary,
	letters_fn *fn, void *arg);
void letters_get_states(struct letters *s, const struct peer_id *from, struct summary *summary, letters_fn *fn,
	void *arg);
void letters_apply_summary(struct letters *s, const struct peer_id *to, struct summary *summary, int64_t now_ms,
	letters_fn *fn, void *arg);

/* Moves it on; the answer has its row as it was, which may be missing when one was read whose sender asked for no receipt. Without `fn` it is written within LETTERS_LAZY_MS: what is lost with the power is found out again. */
struct letters_mark {
	struct message_id id;
	struct peer_id peer; /* the other side must be this one; none: whoever it is */
	bool is_out;
	enum letter_state state; /* LETTER_PENDING: only `tries` changes, or a dead one gets another chance */
	enum letter_state only_from; /* if set, the message moves from this state alone, and may move back */
	unsigned tries;
	enum message_refusal why;
	int64_t now_ms;
	bool was_read; /* LETTER_READ: a client read it, as opposed to the daemon discarding it */
};
void letters_mark(struct letters *s, const struct letters_mark *m, letters_fn *fn, void *arg);

/* Forgets a dead one. P2P_ERR_NOT_FOUND. */
void letters_drop(struct letters *s, const struct message_id *id, letters_fn *fn, void *arg);

enum letters_what {
	LETTERS_WAITING, /* to `peer`, oldest first, MESSAGE_BYTES_MAX at most */
	LETTERS_OWN,     /* likewise, without what is kept for others */
	LETTERS_HELD,    /* likewise, those that another member has */
	LETTERS_UNREAD,  /* of `topic` ("": of none), oldest first */
	LETTERS_HISTORY, /* newest first, from `before` on */
	LETTERS_DEAD,    /* likewise */
	LETTERS_TALKS,   /* the newest of each conversation of people: with a group, or another side */
	LETTERS_ONE,     /* by `id`, or by `before` as its number */
};
struct letters_query {
	enum letters_what what;
	struct peer_id peer;  /* none: all */
	const char *topic;    /* NULL: all */
	bool is_talk;         /* of people alone: messages without a topic, and files; with `peer` none that went to a group */
	const char *text;     /* in the body; NULL: any */
	struct message_id id;
	bool has_id;
	bool in_group;        /* `id` is that of the group to which they went */
	int64_t before;       /* 0: from the newest */
	int64_t since_ms;     /* made since then; 0: ever */
	int64_t now_ms;
	size_t limit;         /* 1 to LETTERS_ROWS_MAX */
	const int64_t *skip;  /* LETTERS_UNREAD: numbers of those that are left out */
	size_t skip_count;
};
void letters_ask(struct letters *s, const struct letters_query *q, letters_fn *fn, void *arg);

/* What else belongs to messages and has to last: small records of one kind each, by a key of theirs. */
enum letters_kind {
	LETTERS_GROUP = 1,
	LETTERS_CONTACT,
	LETTERS_SECRET, /* of a key that others seal with */
	LETTERS_FILE,   /* an offer that somebody here has accepted, or a code for one of ours */
	LETTERS_KEYS,   /* of another member, for those who write to it while it is away */
	LETTERS_FALLBACK = 16, /* the secret of a fallback key of this node */
};
#define LETTERS_KEY_MAX 64
/* Writes one over what its key had; without a value it goes: `is_new` says whether there was one. */
void letters_keep(struct letters *s, enum letters_kind kind, struct bytes key, struct bytes value, letters_fn *fn, void *arg);
/* All of a kind, by key: the rows have `raw` alone. Who keeps them has the bound of how many. */
void letters_kept(struct letters *s, enum letters_kind kind, letters_fn *fn, void *arg);

/* What waits for whom. */
void letters_count(struct letters *s, letters_fn *fn, void *arg);

/* Gives up what was not delivered in time (the rows of the answer), and forgets a part of what is too old. More is
 * left when the answer says so. */
void letters_age(struct letters *s, int64_t now_ms, letters_fn *fn, void *arg);

#endif
