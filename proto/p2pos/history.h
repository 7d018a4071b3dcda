/* SPDX-License-Identifier: Apache-2.0 */
/* history.h: the exchange in which a member reports its state and its timeline (docs/internals/p2pos.md section 3.7).
 *
 *   Request:  {"since","until","limit","max_routine","peer","service","links","hook","problems"}
 *   Response: {"now","self":{…},"links":{ID:MS},"events":[EVENT…],"more","claims":CLAIMS,"problems":[…]}
 *
 * A request without a limit asks for no events. Events are paged, newest first. `more` is the `until` for the next
 * request, and is absent on the last page. `now` is the responder's time, from which the client estimates the clock
 * offset.
 *
 * `timeline.get` on the control socket and support bundles use the same EVENT format. */
#ifndef P2POS_P2POS_HISTORY_H
#define P2POS_P2POS_HISTORY_H

#include <jansson.h>

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/base/jsonscan.h"
#include "proto/multi/peer_id.h"
#include "proto/p2pos/author.h"
#include "proto/p2pos/claims.h"

#define HISTORY_PAGE_EVENTS_MAX 200 /* further events are on the next page */
#define HISTORY_TEXT_MAX        256 /* a longer reason or address is truncated */
#define HISTORY_SUBJECT_SIZE    65  /* the name of a lease, and a NUL */
#define HISTORY_LINKS_MAX       128 /* directly connected members; further ones are omitted */
#define HISTORY_PROBLEMS_MAX    16  /* codes; less serious ones are omitted */
#define HISTORY_REQUEST_LIMITS  CLAIMS_RECEIPT_LIMITS /* a receipt (claims.h) takes the place of a request */
#define HISTORY_RESPONSE_LIMITS ((struct json_limits){256 * 1024, HISTORY_PAGE_EVENTS_MAX * 16, 1024})

enum history_kind { HISTORY_STATE, HISTORY_PRESENCE, HISTORY_SNAPSHOT };

/* The reason of the "started" event at a node's first start. The reason is stored and sent as text, and no other field
 * marks a first start, so clients compare it with this value. It must not change. */
#define HISTORY_FIRST_START "first start"

/* The reason of a start after an unclean shutdown. `down_ms` is the time since the last stored sign of life, and is
 * left out unless it is positive. history_event_json() adds it as a field. Returns `to`. */
const char *history_unclean_text(int64_t down_ms, char to[HISTORY_TEXT_MAX]);
/* Returns that time, or 0 for any other reason and for NULL. */
int64_t history_read_down_ms(const char *reason);

/* One event. `kind` determines which fields apply. Strings are borrowed and may be NULL. */
struct history_event {
	enum history_kind kind;
	wall_t at;               /* by the clock of the node that recorded it */
	const char *from, *to;   /* state */
	uint64_t online, members; /* state; `members` also for snapshot */
	const char *reason;      /* state, presence */
	size_t change_key_len;   /* history_measure_change_key() of `reason`; set by history_event_read() */
	const char *what;        /* presence: "up", "stopped", …; snapshot: "applied", "evidence" */
	struct peer_id peer;     /* presence: the member concerned; snapshot: the issuer */
	const char *address;
	struct author author;    /* presence: of an operation or its effect */
	double rtt_ms;           /* negative if unknown */
	uint64_t seq;            /* presence: increases even if the clock jumps; 0 if unknown */
	wall_t issued_at;        /* snapshot, as are the next two fields */
	const char *hash;        /* hex */
	const char *source;
};

/* Routine events are successful jobs, and leases that are acquired and released in turn. They can be so frequent that
 * they would push the failures out of every list. daemon/store/schema.h has the same rule in SQL. */
bool history_is_routine(const char *what, const char *reason);

/* Returns a new JSON object. The event time is truncated to milliseconds unless `exact` is set. */
json_t *history_event_json(const struct history_event *e, bool exact);

/* Parses an event, whose strings borrow from `o`. Returns P2P_ERR_INVALID if it is malformed or of an unknown kind. */
int history_event_read(const json_t *o, struct history_event *ret);

/* The facts of a presence event about a service or about the holder of a lease. They are kept in its `reason`, which
 * every release stores and passes on, and history_event_json() adds them as fields. */
#define HISTORY_CHANGE_SIZE HISTORY_TEXT_MAX
struct history_change {
	const char *subject; /* the name of the service or lease */
	uint64_t token;
	struct peer_id previous; /* the previous holder; may be none */
	const char *cause;       /* if NULL, the gap is left out too */
	int64_t gap_ms; /* negative: unknown */
	uint64_t commits, wal_bytes; /* that were discarded; 0: none, or unknown */
};
/* "SUBJECT token=N[ from=ID][ commits=N][ wal_bytes=N][ cause=WORD[ gap_ms=N]]". Returns `to`. */
const char *history_change_text(const struct history_change *c, char to[HISTORY_CHANGE_SIZE]);
/* Returns the length of "SUBJECT token=N" in such a text, which identifies the change on every node. Returns 0 for any
 * other reason, and for NULL. The text has to be parsed because nodes store and exchange a change only in this form. */
size_t history_measure_change_key(const char *reason);

/* The facts of a `job_run` event, which are kept in the same way. The start serves as the token. */
struct history_run {
	const char *job;
	int64_t started_ms;
	bool has_result; /* otherwise the next two are left out */
	int exit_code;
	int64_t duration_ms;
};
/* "JOB token=N outcome=WORD[ exit_code=N duration_ms=N]". Returns `to`. */
const char *history_run_text(const struct history_run *r, char to[HISTORY_CHANGE_SIZE]);
/* Returns the fields of such a text as a new object. */
json_t *history_run_json(const char *text);

/* Selects events by their subject (proto/diagnose/timeline_filter.h). An empty text selects all. */
struct history_filter {
	char peer[PEER_ID_TEXT_SIZE];
	char service[HISTORY_SUBJECT_SIZE]; /* also a lease or a job */
	bool keeps_context;                 /* also selects the events that timeline_merge.h needs */
};

struct history_request {
	struct history_filter filter; /* an older release ignores it; the responder always keeps the context */
	wall_t since, until; /* WALL_ZERO means unbounded */
	size_t limit;        /* maximum number of events; may be 0 */
	bool links;          /* requests the list of connected members */
	bool problems;       /* requests the problems of node.status */
	bool limits_routine; /* routine events are wanted only from among the newest `max_routine` presence events */
	uint64_t max_routine;
	char hook[CLAIM_HOOK_SIZE]; /* requests the claims of this hook; may be empty */
};
int history_request_encode(struct buf *out, const struct history_request *q);
/* Caps the limit at HISTORY_PAGE_EVENTS_MAX. Returns P2P_ERR_INVALID or an error of message_load(). */
int history_request_parse(struct bytes json, struct history_request *ret);

/* A node's own state. The struct owns no memory. */
struct history_self {
	char version[64], state[16], reason[HISTORY_TEXT_MAX]; /* "" if unknown */
	wall_t since;     /* when the node entered the state */
	uint64_t protocol, data_format; /* see versions.h; 0 if unknown */
	uint64_t uptime_s;
	wall_t issued_at; /* of its current snapshot; WALL_ZERO if it has none */
	char hash[65];    /* of that snapshot, in hex */
};

/* Returns a new array with the first problem of each code, as {"code", "level", "text", "remedy", "count"}, in
 * printable ASCII. Invalid entries are left out. NULL unless `problems` is an array. */
json_t *history_summarize_problems(const json_t *problems);

struct history_response {
	wall_t now;
	struct history_self self;
	json_t *links;  /* owned; {"PEER ID": round-trip time in ms, or null}; NULL if absent */
	json_t *events; /* owned; newest first */
	json_t *claims; /* owned; NULL if absent */
	json_t *problems; /* owned; see history_summarize_problems(); NULL if absent */
	wall_t more;    /* WALL_ZERO on the last page */
};
/* Appends the message and a newline. Returns P2P_ERR_TOO_LARGE if `out` is full. */
int history_response_encode(struct buf *out, const struct history_response *a);
/* Skips invalid events, drops unknown fields and makes all text printable. The caller frees `links`, `events`,
 * `claims` and `problems` with json_decref(). */
int history_response_parse(struct bytes json, struct history_response *ret);

#endif
