/* SPDX-License-Identifier: Apache-2.0 */
/* history.h: what a member says of itself and remembers (docs/p2pos.md section 3.7).
 *
 * Question {"since","until","limit","links"}; answer {"now","self":{…},"links":{ID:MS},"events":[EVENT…],"more"}.
 * Without a limit it is about the member itself alone. Events come newest first and a page at a time: `more` is
 * the `until` of the next question, absent when nothing is left. `now` is the answerer's clock, so that
 * the asker can tell how far it is from its own.
 *
 * EVENT is what `timeline.get` of the control socket gives, too, and what a support bundle holds. */
#ifndef P2POS_P2POS_HISTORY_H
#define P2POS_P2POS_HISTORY_H

#include <jansson.h>

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/base/jsonscan.h"
#include "proto/multi/peer_id.h"

#define HISTORY_PAGE_EVENTS_MAX 200 /* more wait for the next question */
#define HISTORY_TEXT_MAX        256 /* of a reason or an address; a longer one is cut */
#define HISTORY_LINKS_MAX       128 /* members to which it is connected itself; more are left out */
#define HISTORY_REQUEST_LIMITS ((struct json_limits){256, 8, 64})
#define HISTORY_RESPONSE_LIMITS   ((struct json_limits){256 * 1024, HISTORY_PAGE_EVENTS_MAX * 16, 1024})

enum history_kind { HISTORY_STATE, HISTORY_PRESENCE, HISTORY_SNAPSHOT };

/* One event; which fields count depends on `kind`. Texts are borrowed and may be NULL. */
struct history_event {
	enum history_kind kind;
	wall_t at;               /* by the clock of the node that wrote it down */
	const char *from, *to;   /* state */
	uint64_t online, members; /* members: of a snapshot too */
	const char *reason;      /* state, presence */
	const char *what;        /* presence: "up", "stopped", …; snapshot: "applied", "evidence" */
	struct peer_id peer;     /* presence: who it is about; snapshot: the issuer */
	const char *address;
	double rtt_ms;           /* < 0: none */
	uint64_t seq;            /* presence: grows as they are written, whatever the clock does; 0: not known */
	wall_t issued_at;        /* snapshot, as the next two */
	const char *hash;        /* hex */
	const char *source;
};

/* A new object. `exact`: with all digits of its time, else to the millisecond. */
json_t *history_event_json(const struct history_event *e, bool exact);

/* Texts are borrowed from `o`. P2P_ERR_INVALID for what is no event of a known kind. */
int history_event_read(const json_t *o, struct history_event *ret);

/* The facts of a presence event about a service or about the holder of a lease. They are kept in its `reason`, which
 * every release stores and passes on, and history_event_json() adds them as fields. */
#define HISTORY_CHANGE_SIZE HISTORY_TEXT_MAX
struct history_change {
	const char *subject; /* the name of the service or lease */
	uint64_t token;
	struct peer_id previous; /* the previous holder; without one, the next two are left out */
	const char *cause;
	int64_t gap_ms; /* negative: unknown */
};
/* "SUBJECT token=N[ from=ID cause=WORD[ gap_ms=N]]". Returns `to`. */
const char *history_change_text(const struct history_change *c, char to[HISTORY_CHANGE_SIZE]);

struct history_request {
	wall_t since, until; /* WALL_ZERO: no bound */
	size_t limit;        /* events; 0: none */
	bool links;          /* to whom is it connected? */
};
int history_request_encode(struct buf *out, const struct history_request *q);
/* A limit above HISTORY_PAGE_EVENTS_MAX becomes that. P2P_ERR_INVALID and those of message_load(). */
int history_request_parse(struct bytes json, struct history_request *ret);

/* What a node says of itself. A value. */
struct history_self {
	char version[64], state[16], reason[HISTORY_TEXT_MAX]; /* "" where unknown */
	wall_t since;     /* of the state */
	uint64_t uptime_s;
	wall_t issued_at; /* of the list that it holds; WALL_ZERO: none */
	char hash[65];    /* of that list, hex */
};

struct history_response {
	wall_t now;
	struct history_self self;
	json_t *links;  /* owned; {"PEER ID": round trip in ms, or null}; NULL: not told */
	json_t *events; /* owned; newest first */
	wall_t more;    /* WALL_ZERO: that was all */
};
/* Appends the message with its newline. P2P_ERR_TOO_LARGE. */
int history_response_encode(struct buf *out, const struct history_response *a);
/* Events that are none are left out; of the others only what is known is kept, made printable. The
 * caller frees `links` and `events` (json_decref). */
int history_response_parse(struct bytes json, struct history_response *ret);

#endif
