/* SPDX-License-Identifier: Apache-2.0 */
/* probe.h: how often other members are asked to connect to a port of this server, and what their answers show.
 *
 * The server that is probed asks, because only it can count all probes that reach one of its ports. `ufw limit` bans a
 * source at its sixth connection in 30 s, so no observer sends more than five.
 *
 * The module is pure. registry/registry_ports.c chooses the paths and the observers, and keeps the results (proof.h).
 */
#ifndef P2POS_SERVICE_PROBE_H
#define P2POS_SERVICE_PROBE_H

#include "proto/base/clock.h"
#include "proto/multi/peer_id.h"

#define PROBE_OBSERVERS_MAX 3
#define PROBE_WINDOW_MS     31000 /* one observer sends at most PROBE_BURST to one port within this time */
#define PROBE_BURST         5     /* the last one is kept for a new holder, or to confirm a failure */
#define PROBE_DIRECT_MS     60000 /* the interval for the holder's own address, which only serves as a comparison */

enum probe_outcome {
	PROBE_PENDING,
	PROBE_ABSTAINED, /* the observer could not try */
	PROBE_ACCEPTED,
	/* Failures, the mildest first. */
	PROBE_REFUSED,  /* by a reset, as without a listener */
	PROBE_REJECTED, /* by a firewall */
	PROBE_SILENT,
};

const char *probe_outcome_name(enum probe_outcome outcome);
/* NULL and an unknown name read as PROBE_ABSTAINED. */
enum probe_outcome probe_parse_outcome(const char *name);

/* One observer's view of one path. */
struct probe_look {
	struct peer_id observer;
	bool is_candidate;
	bool is_doubtful; /* the others cannot reach it in that network, so its own link may be at fault */
	bool is_near;     /* it has an address in that network */
	bool was_accepted;
	bool is_starved;                 /* its next probe is due, and waits for the limit */
	enum probe_outcome last, result; /* a failure becomes the result when it is repeated */
	uint64_t request;                /* the one that awaits its answer; 0: none */
	mono_t asked_at;
};

struct probe_path {
	struct probe_look looks[PROBE_OBSERVERS_MAX];
	size_t count;
};

void probe_note(struct probe_look *look, enum probe_outcome outcome, bool is_near);
/* Has it no result yet, or a failure to confirm? */
bool probe_is_urgent(const struct probe_look *look);
/* MONO_NEVER while an answer is awaited. */
mono_t probe_find_due(const struct probe_look *look, int64_t interval_ms);

enum probe_finding {
	PROBE_FOUND_PENDING,
	PROBE_FOUND_NOTHING, /* no observer counts */
	PROBE_FOUND_OPEN,
	PROBE_FOUND_DISPUTED,   /* the observers disagree, or only doubtful ones fail */
	PROBE_FOUND_CLOSED_FAR, /* as the next, but they may just have no route */
	PROBE_FOUND_CLOSED,
};

/* `refusal` is the outcome as which PROBE_REFUSED counts on this path. */
enum probe_finding probe_judge(const struct probe_path *path, enum probe_outcome refusal);
/* Does any observer find it open, whatever the others find? */
bool probe_has_got_through(const struct probe_path *path);

/* The last probes of one observer to one port, oldest first. MONO_ZERO stands for none. */
struct probe_budget {
	mono_t sent_at[PROBE_BURST];
};

mono_t probe_find_room(const struct probe_budget *b, bool is_urgent);
void probe_spend(struct probe_budget *b, mono_t now);
bool probe_is_idle(const struct probe_budget *b, mono_t now);

#endif
