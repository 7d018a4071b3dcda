/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb.h: the message database of this node (docs/guides/messages.md).
 *
 * `messages.db` is separate from the cluster database and has its own thread, so cluster state never waits for
 * messages. Neither the file nor the thread exists before the first message. Requests that accumulate while the disk
 * is busy share the next transaction. Callbacks run after the commit, so a write that reports success survives a
 * power failure.
 *
 * Call all functions on the event loop. Callbacks run inside msgdb_dispatch(), in the order of the requests. Only an
 * accepted lazy message (msgdb_put()) is overtaken, while it cannot be written. */
#ifndef P2POS_STORE_MSGDB_H
#define P2POS_STORE_MSGDB_H

#include "proto/messages/message.h"
#include "proto/messages/outcome.h"
#include "proto/messages/summary.h"

#define MSGDB_MAILBOX_MAX 1000                     /* mailbox copies stored for one recipient */
#define MSGDB_LAZY_MS     1000                     /* a write without a callback is delayed by at most this */
#define MSGDB_WAIT_MS     2000                     /* a slow disk delays the start of the node by at most this */
#define MSGDB_HISTORY_MS  (30 * INT64_C(86400000)) /* finished commands and results stay for this long */
/* If the database without the conversations exceeds `total_bytes`, delivered ones are deleted at once, and dead and
 * incoming ones after this time. Any incoming message that has not expired leaves a tombstone with its ID, which still
 * detects a duplicate. It is deleted when the message expires, and after MESSAGE_LIFE_MS_MAX at the latest. */
#define MSGDB_HISTORY_MS_MIN (7 * INT64_C(86400000))
#define MSGDB_DEAD_MAX       10000 /* older dead letters are deleted, which MSGDB_QUOTA_DEAD reports */
#define MSGDB_ROWS_MAX       500   /* in one result */
#define MSGDB_SCAN_MAX       5000  /* rows scanned per query; `before` continues the search */
#define MSGDB_UNREAD_MS      86400000 /* a message without a topic can keep a queue full for this long */
#define MSGDB_TEXT_MAX       255   /* bytes of a search text */

/* Conversations are the files and the messages without a topic, except results. A warning starts at this share
 * of `history_bytes`. From that limit on, msgdb_put() refuses new texts with P2P_ERR_REFUSED, and files from twice the
 * limit on. The size is measured by each run of the retention. */
#define MSGDB_WARNING_PERCENT 80

struct msgdb;

/* A message moves only forward through these states, unless it is retried (see struct msgdb_mark). */
enum msgdb_state {
	MSGDB_PENDING,
	MSGDB_HELD, /* a mailbox node has a copy and delivers it when the recipient returns */
	MSGDB_DELIVERED,
	MSGDB_READ,
	MSGDB_DEAD,
};
const char *msgdb_state_name(enum msgdb_state s);

/* The routes by which a message may have left this node, as bits. They are stored before it is sent, because after a
 * crash a missing acknowledgement proves nothing. */
enum msgdb_route {
	MSGDB_SENT_DIRECTLY = 1,
	MSGDB_SENT_TO_MAILBOX = 2,
	MSGDB_SENT_TO_MAILBOX_AGAIN = 4, /* so more than one mailbox node may have a copy */
};
/* Returns true if the routes of `m` are stored: it is a command, or a mailbox copy that may contain one. */
bool msgdb_tracks_sending(const struct message *m);

struct msgdb_row {
	int64_t number; /* increases in the order in which this node stored the messages */
	bool is_out;
	enum msgdb_state state;
	unsigned tries;
	enum message_refusal why; /* for MSGDB_DEAD */
	int64_t changed_ms;
	int64_t delivered_ms, read_ms; /* when this node learned of it; 0: not yet */
	size_t unread;                 /* for MSGDB_FIND_CONVERSATIONS: the unread messages in that conversation */
	struct command_status command; /* of an outgoing message: as the recipient last reported it */
	unsigned sent;                 /* enum msgdb_route */
	bool is_late;                  /* for MSGDB_FIND_COMMAND and `takes`: see command_is_late() */
	bool is_late_by_name;          /* likewise, but a file is compared only with the files of its name */
	bool has_result;
	struct message_id result; /* of a command: the message with its last result */
	struct bytes raw;
	/* Of a file offer in a listing: the text with which either side has ended it. While a sent offer is
	 * MSGDB_DELIVERED: the cause that its recipient has reported for a failed attempt. */
	struct bytes refusal;
};

/* The unfinished messages of one peer. */
struct msgdb_backlog {
	struct peer_id peer;
	size_t out, out_bytes;            /* undelivered */
	size_t held;                      /* the part of `out` that a mailbox node holds */
	size_t for_others, mailbox_bytes; /* the part of `out` that this node stores as a mailbox node */
	size_t in, in_bytes;              /* unread */
};

/* The dead letters that are problems. Those that a user has cancelled are none. Nor is a script of the topic `shell`
 * that has failed on this node: its exit code is an answer, and its sender has the dead letter. */
struct msgdb_failures {
	size_t rejected; /* commands that have expired or were rejected */
	size_t other;
};

/* All pointers are borrowed for the duration of the callback. */
struct msgdb_result {
	int err;          /* 0, P2P_ERR_FULL (a limit or the disk), P2P_ERR_STORAGE or P2P_ERR_NOT_FOUND */
	bool has_failed;  /* the transaction, so P2P_ERR_FULL means the disk */
	bool is_new;      /* false if nothing changed, for example for a duplicate */
	bool has_report;  /* for msgdb_apply_event(): a message to the command's sender was queued */
	struct bytes raw; /* for msgdb_put(): the encoded message */
	const struct msgdb_row *rows;
	size_t count;
	bool more;    /* further rows follow these */
	int64_t last; /* the number at which the next query continues */
	const struct msgdb_backlog *backlogs;
	size_t backlog_count;
	size_t deleted, kept; /* for msgdb_delete_conversation() */
	struct msgdb_failures failures;
};
typedef void msgdb_fn(void *arg, const struct msgdb_result *a);

/* A new message that would exceed a limit fails with P2P_ERR_FULL. The result of a handler does not, because
 * there is often no reader for it. It stays unread only if it fits into half of each limit. Beyond that, a
 * few for each of our commands are stored as read, and the others are discarded. */
struct msgdb_limits {
	size_t count;         /* of undelivered messages to one recipient, and of unread ones from one sender */
	size_t bytes;         /* the same limit in bytes */
	size_t total_bytes;   /* of all undelivered and unread messages */
	size_t mailbox_bytes; /* of mailbox copies for one recipient; 0 disables the mailbox */

	int64_t history_bytes; /* of all conversations; 0: no limit */
	int64_t retention_ms;  /* of their finished messages; 0: no limit */
};

enum msgdb_quota {
	/* These apply to each peer. */
	MSGDB_QUOTA_OUTBOX,
	MSGDB_QUOTA_UNREAD,
	MSGDB_QUOTA_MAILBOX,
	/* These apply to the node. */
	MSGDB_QUOTA_TOTAL,
	MSGDB_QUOTA_DISK, /* the last write has failed */
	MSGDB_QUOTA_SKIPPED, /* unread messages were removed from a full queue within the last day */
	MSGDB_QUOTA_DEAD, /* dead letters beyond MSGDB_DEAD_MAX were deleted within the last day */
};

/* A quota is full while its count is reached, or while the last message that it refused still does not fit. */
struct msgdb_full_quota {
	enum msgdb_quota quota;
	struct peer_id peer;
};

struct msgdb_opts {
	const char *dir; /* the data directory */
	struct msgdb_limits limits;
	void (*wake)(void *arg); /* called on the database thread when msgdb_dispatch() has work */
	/* The present is not before this time, whatever the `now_ms` of a request says. It decides what has expired
	 * (proto/liveness/clock_trust.h). NULL: `now_ms` decides. */
	int64_t (*get_earliest_ms)(void *arg);
	void *arg;
};

struct msgdb *msgdb_new(const struct msgdb_opts *o);
/* Writes all queued requests and stops the thread. Outstanding callbacks run inside this call. */
void msgdb_free(struct msgdb *s);
void msgdb_dispatch(struct msgdb *s);
/* Blocks until all earlier requests are complete, or until none has completed for MSGDB_WAIT_MS. It is called at
 * startup, before the event loop runs, so that no client sees the node before its stored state is loaded. */
void msgdb_wait_idle(struct msgdb *s);

/* Returns true if the database file exists, and so may contain unfinished messages. */
bool msgdb_exists(const struct msgdb *s);

/* Returns the number of full quotas, and gets up to `max` of them. It does not wait for the disk. */
size_t msgdb_list_full_quotas(const struct msgdb *s, struct msgdb_full_quota *ret, size_t max);

/* Returns the size of the conversations in percent of their limit while the warning lasts, and 0 otherwise. */
unsigned msgdb_get_history_warning(const struct msgdb *s);

/* Stores an outgoing or incoming message.
 *
 * With `is_lazy`, an outgoing message that certainly fits is accepted at once, and the call returns true. Its write may
 * be delayed by MSGDB_LAZY_MS, and is repeated until it succeeds, so `fn` gets an error only inside msgdb_free().
 * In every other case, the call returns false, the write starts at once, and only `fn` has the result.
 * Without `fn`, `is_lazy` only delays the write. */
bool msgdb_put(struct msgdb *s, bool is_out, const struct message *m, struct buf *take_raw, int64_t now_ms,
	bool is_lazy, msgdb_fn *fn, void *arg);

/* Like msgdb_put(), for an outgoing message that the caller sends without fetching it: it is MSGDB_SENT_DIRECTLY. */
bool msgdb_put_sent(struct msgdb *s, const struct message *m, struct buf *take_raw, int64_t now_ms, bool is_lazy,
	msgdb_fn *fn, void *arg);

/* Stores an incoming message only if the incoming message `previous` is stored already; P2P_ERR_NOT_FOUND otherwise. */
void msgdb_put_after(struct msgdb *s, const struct message_id *previous, const struct message *m, struct buf *take_raw,
	int64_t now_ms, msgdb_fn *fn, void *arg);

/* Makes all held messages to `peer` pending again. */
void msgdb_unhold(struct msgdb *s, const struct peer_id *peer);

/* The three steps of a comparison (proto/messages/summary.h). `summary` must not be touched until `fn` is called.
 * The sender lists the unsettled messages with numbers above `after`; `last` and `more` of the result lead to the next
 * page. The recipient fills in their states. The sender applies the states, and each entry then names the action.
 * With `has_handlers`, `raw` of the recipient's result has the topic of each entry, each followed by a zero byte. */
void msgdb_list_unsettled(
	struct msgdb *s, const struct peer_id *to, int64_t after, struct summary *summary, msgdb_fn *fn, void *arg);
void msgdb_get_states(
	struct msgdb *s, const struct peer_id *from, struct summary *summary, int64_t now_ms, msgdb_fn *fn, void *arg);
void msgdb_apply_summary(
	struct msgdb *s, const struct peer_id *to, struct summary *summary, int64_t now_ms, msgdb_fn *fn, void *arg);

/* Changes the state of a message. The result has the row as it was before; the row may be omitted if the message is
 * marked as read and its sender requested no receipt. Without `fn`, the write may be delayed by MSGDB_LAZY_MS. A
 * power failure can then lose it, and the protocol establishes the state again. */
struct msgdb_mark {
	struct message_id id;
	struct peer_id peer; /* if set, the message must be to or from this peer */
	bool is_out;
	enum msgdb_state state;     /* MSGDB_PENDING updates `tries`, or queues a dead message again */
	enum msgdb_state only_from; /* if set, the message moves from this state alone, and may move back */
	unsigned tries;
	enum message_refusal why;
	int64_t now_ms;
	bool was_read; /* MSGDB_READ: a client read it, as opposed to the daemon discarding it */
};
void msgdb_mark(struct msgdb *s, const struct msgdb_mark *m, msgdb_fn *fn, void *arg);

/* Applies an event to an unfinished incoming message, and queues the report of `outcome` in the same transaction. The
 * result has the row as before, but with its new `command`. `is_new` is false if the event was refused. */
struct msgdb_event {
	int64_t number;
	enum command_event event;
	enum message_refusal why;      /* for COMMAND_ON_REJECT: if set, the message becomes a dead letter */
	const struct outcome *outcome; /* NULL, or borrowed until `fn` is called; its ID and attempt are ignored */
	struct message_id report_id;
	int64_t now_ms, cluster_ms; /* see command_is_late() */
};
void msgdb_apply_event(struct msgdb *s, const struct msgdb_event *e, msgdb_fn *fn, void *arg);
/* Marks all running commands as interrupted. Call it at startup. */
void msgdb_interrupt_commands(struct msgdb *s);
/* Stores the status that `peer` has reported for a command that was sent to it. A failed or rejected command becomes a
 * dead letter, the latter with the reason `why`, which may be MESSAGE_NONE. */
void msgdb_note_command(struct msgdb *s, const struct peer_id *peer, const struct message_id *id,
	struct command_status status, enum message_refusal why, int64_t now_ms);

/* Deletes a dead outgoing message. The result is P2P_ERR_NOT_FOUND if there is none. */
void msgdb_delete_dead(struct msgdb *s, const struct message_id *id, msgdb_fn *fn, void *arg);

enum msgdb_query_kind {
	MSGDB_FIND_PENDING,       /* to `peer`, oldest first, up to MESSAGE_BYTES_MAX in total; stores their route */
	MSGDB_FIND_OWN,           /* likewise, without mailbox copies */
	MSGDB_FIND_HELD,          /* likewise, the messages that a mailbox node holds */
	MSGDB_FIND_QUEUED,        /* pending or held, to `peer`; stores no route */
	MSGDB_FIND_UNREAD,        /* with `topic` ("" for no topic), oldest first, with numbers above `after` */
	MSGDB_FIND_HISTORY,       /* newest first, from `before` on */
	MSGDB_FIND_DEAD,          /* likewise */
	MSGDB_FIND_CONVERSATIONS, /* the newest message of each conversation with a peer or a group */
	MSGDB_FIND_ONE,           /* by `id`, or by `before` as its number */
	MSGDB_FIND_COMMAND,       /* likewise, and sets `is_late` as of `cluster_ms` */
	MSGDB_FIND_COPIES,        /* likewise, and the same message to its other recipients; sets only `number` */
	MSGDB_FIND_FAILURES,      /* no rows; sets `failures` */
	MSGDB_FIND_EXPIRED,       /* received commands that have expired without a start */
	MSGDB_FIND_UNFINISHED,    /* commands that `peer` has received, without a known end */
	MSGDB_FIND_OLDEST,        /* the oldest unread command of each topic; sets `number`, and `raw` to the topic */
};
struct msgdb_query {
	enum msgdb_query_kind what;
	struct peer_id peer;  /* none: all */
	const char *topic;    /* NULL: all */
	bool is_conversation; /* only offers and messages without a topic; with `peer`, no group messages */
	bool is_unread;       /* only unread incoming messages */
	const char *text;     /* in the body; NULL: any */
	struct message_id id;
	bool has_id;
	bool in_group;    /* `id` is the ID of the group to which they were sent */
	int64_t before;   /* 0: from the newest */
	int64_t since_ms; /* created at or after this time; 0: any */
	int64_t now_ms, cluster_ms;
	size_t limit;        /* 1 to MSGDB_ROWS_MAX */
	const int64_t *skip; /* for MSGDB_FIND_UNREAD: the numbers of the messages to omit */
	size_t skip_count;
	const struct peer_id *skip_senders; /* likewise; borrowed until the callback */
	size_t skip_sender_count;
	bool takes; /* for MSGDB_FIND_UNREAD: applies COMMAND_ON_TAKE to the results */

	int64_t after, until_ms; /* for msgdb_delete_conversation() */
	bool deletes_unread;     /* likewise; not the offers of files */
};
void msgdb_find(struct msgdb *s, const struct msgdb_query *q, msgdb_fn *fn, void *arg);

/* Deletes a batch of the conversation with `peer` or the group `id`: the messages that were stored before `until_ms`
 * and are not in use. If the result has `more` set, call it again with its `last` as `after`. */
void msgdb_delete_conversation(struct msgdb *s, const struct msgdb_query *q, msgdb_fn *fn, void *arg);

/* The database also stores small records, each identified by a kind and a key. The values below are stored on disk. */
enum msgdb_record_kind {
	MSGDB_RECORD_GROUP = 1,
	MSGDB_RECORD_CONTACT,
	MSGDB_RECORD_SECRET,        /* the secret of a one-time prekey of this node */
	MSGDB_RECORD_FILE,          /* an offer that a user has accepted, or a download code of this node */
	MSGDB_RECORD_KEYS,          /* prekeys of another member, for which this node is a mailbox node */
	MSGDB_RECORD_FALLBACK = 16, /* the secret of a fallback key of this node */
	MSGDB_RECORD_INVITATIONS,   /* the invitations to become a contact of this node, in one record */
	MSGDB_RECORD_NEWEST,        /* the newest command that has started; one for each topic that had a reader */
	MSGDB_RECORD_NEWEST_FILE,   /* the same for each topic and file name, while an older command can arrive */
	MSGDB_RECORD_FORMER_GROUPS, /* the names of the groups that this node was in, in one record */
};
#define MSGDB_KEY_MAX 64
/* Creates or replaces a record. An empty `value` deletes it, and `is_new` then says whether it existed. */
void msgdb_put_record(
	struct msgdb *s, enum msgdb_record_kind kind, struct bytes key, struct bytes value, msgdb_fn *fn, void *arg);
/* Lists all records of a kind, ordered by key. Only `raw` is set in the rows. The caller that writes the records
 * must limit their number. */
void msgdb_list_records(struct msgdb *s, enum msgdb_record_kind kind, msgdb_fn *fn, void *arg);

/* Lists the backlog of every peer that has one. */
void msgdb_get_backlogs(struct msgdb *s, msgdb_fn *fn, void *arg);

/* Marks expired undelivered messages as dead and returns their rows, and deletes a batch of old history. Call it
 * again if the result has `more` set. */
void msgdb_run_retention(struct msgdb *s, int64_t now_ms, msgdb_fn *fn, void *arg);

#endif
