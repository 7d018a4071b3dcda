/* SPDX-License-Identifier: Apache-2.0 */
/* reporter.h: tells the daemon the state of this candidate, and keeps the daemon's view of the others.
 * It shares the connection of the lease link, and sends only its evidence while nothing changes. */
#ifndef P2POS_SUPERVISOR_REPORTER_H
#define P2POS_SUPERVISOR_REPORTER_H

#include "cli/rpc.h"
#include "cli/supervisor/plan.h"
#include "proto/service/candidate/candidate.h"
#include "proto/view/service.h"

struct reporter {
	struct view_service view; /* the last valid reply to service.report or service.get */
	struct view_error error;  /* why a later reply was invalid; empty if none was */
	bool must_reload;         /* service.reload was called; the owner clears this */
	int64_t validation_request; /* the last one of the daemon */

	/* Private. */
	struct cli *c;
	const struct plan *plan;
	struct policy_status sent;
	json_t *details;
	bool is_connected, has_sent, is_outdated;
	long long request_id; /* 0: no request awaits its reply */
	int64_t retry_at;
	char served_by[18], claim[TIEBREAKER_CLAIM_SIZE];
	bool is_tiebreaker_silent;
	enum report_hook hook;
	bool is_sound, lacks_data;
	uint64_t request;
	uint64_t verified_token;
	uint64_t forwarding;
	int64_t validated;
	char hook_reason[POLICY_TEXT_SIZE];
	const struct resource *at_risk; /* may be NULL */
	bool has_postgres;
	struct pg_status postgres, sent_postgres;
	mono_t sent_at, viewed_at;
	struct report_exclusion exclusion;
	json_t *resources; /* NULL unless the summary is cut */
	struct report_evidence evidence;
	uint64_t failed_start; /* the last one that `evidence` describes */
	int64_t evidence_at;   /* when it is due */
	bool must_say_hello; /* the present connection has not stated the version yet */
};

/* The parameters of rpc.hello, from which the daemon learns whether this supervisor is older. */
json_t *reporter_make_hello(void);

/* Registers this candidate, and blocks for the reply. It fails if the service already has a supervisor on this node.
 * Returns 0, or the exit code of an error that has been printed. */
int reporter_init(struct reporter *r, struct cli *c, const struct plan *plan);
void reporter_deinit(struct reporter *r);

void reporter_set_connected(struct reporter *r, bool is_connected);
/* The MAC address of another node that serves without a lease; NULL if none does. */
void reporter_set_served_by(struct reporter *r, const uint8_t *mac);
void reporter_set_tiebreaker_silent(struct reporter *r, bool is_silent);
void reporter_set_forwarding(struct reporter *r, uint64_t families);
/* The evidence answers this `validation_request`. */
void reporter_set_validated(struct reporter *r, int64_t request);
/* It is also the reason of a status that has none. */
void reporter_set_hook(struct reporter *r, const struct candidate_status *s);
void reporter_set_exclusion(struct reporter *r, const struct report_exclusion *x);
/* Has reporter_send() fetch the view again if it is older than that. */
void reporter_refresh(struct reporter *r, int64_t age_ms);
/* The resource whose work could outlast the lease, or NULL. */
void reporter_set_risk(struct reporter *r, const struct resource *at_risk);
/* Sends a claim at once, because it must be on its way before the deadline moves. An empty one ends the claim, and
 * waits for the next report, in which the service no longer runs without a lease. */
void reporter_send_claim(struct reporter *r, const char *claim, const struct policy_status *status);
/* Takes an event or a reply from the lease link.
 * Returns true if `view` is new, or if `error` was empty and is now set. */
bool reporter_receive(struct reporter *r, const struct rpc_reply *reply);
/* Replaces the `details` of the next reports. `take_details` may be NULL. */
void reporter_set_details(struct reporter *r, json_t *take_details);
/* The plan has changed, so the next report is sent even if the status is the same. */
void reporter_note_reload(struct reporter *r);
/* May be called at any rate; pg_status_due() decides when the status is sent. */
void reporter_set_postgres(struct reporter *r, const struct pg_status *status);
/* Takes all of it but the failed start, which is a part of the status. */
void reporter_set_evidence(struct reporter *r, const struct report_evidence *evidence);
/* Call it before every poll, and at reporter_wakeup(). */
void reporter_send(struct reporter *r, const struct policy_status *status);
int64_t reporter_wakeup(const struct reporter *r);

/* The result points into `view`. */
void reporter_read_view(const struct reporter *r, mono_t now, struct candidate_view *ret);
/* The other node that holds the service; NULL if there is none. */
const struct view_candidate *reporter_find_holder(const struct reporter *r);

#endif
