/* SPDX-License-Identifier: Apache-2.0 */
/* service.h: a service as the daemon describes it, in the replies to service.get, service.report and service.list.
 * README.md has the rules of all decoders. */
#ifndef P2POS_VIEW_SERVICE_H
#define P2POS_VIEW_SERVICE_H

#include "proto/service/exclusion_view.h"
#include "proto/service/registry/registry.h"
#include "proto/view/reader.h"
#include "proto/view/resources.h"

/* What the daemon concludes about the PostgreSQL copy of a candidate. */
struct view_copy {
	VIEW_OF(PostgresCopy);
	bool is_known FROM(.);
	enum pg_status_role role;            /* an unknown one reads as PG_STATUS_UNAVAILABLE */
	size_t problem_count FROM(problems); /* includes unknown problems */
	bool is_synchronous, has_local_slots;
	VIEW_DERIVED;
	bool has_problem[PG_PROBLEM_COUNT];
};

struct view_proof {
	VIEW_OF(Proof);
	const char *kind, *result, *address;
	int64_t port;
};

struct view_candidate {
	VIEW_OF(Candidate);
	const json_t *json; /* for printing */
	const char *peer_id, *name, *address, *reason, *definition, *summary;
	const char *ip; /* for hooks; `address` if it has no stable one */
	bool is_self, is_online, is_drained;
	int64_t priority, ready_ms, backoff_ms, rank;
	uint64_t token, rank_token, order;
	bool has_rank;
	const json_t *details;         /* read it with view_find_detail() */
	const char *reload_key, *lacks;
	struct view_copy copy FROM(postgres);
	bool has_evidence; /* its daemon reports the following */
	const char *last_ran_at, *unreachable, *restart_error, *warning;
	const char *failed_start_at FROM(failed_start.at), *failed_start_reason FROM(failed_start.reason);
	struct view_proof *proofs;
	size_t proof_count FROM(proofs);
	bool is_last_choice, has_run_last FROM(ran_last);
	VIEW_DERIVED;
	struct view_resources resources;
	bool is_holder;            /* of the service, according to the lease */
	enum report_state state;   /* an unknown one reads as REPORT_NOT_READY ... */
	bool has_unknown_state;    /* ... and sets this */
	bool is_ready_but_stopped; /* nothing but an operator's stop keeps it from starting */
	bool is_ready_but_drained; /* the only reason that it reports is the drain of its node */
	bool is_never_promoted;    /* it is not ready because it has --no-promote */
	bool is_stuck;             /* it has not confirmed a stop, whatever its state is now */
};

struct view_outage {
	VIEW_OF(Outage);
	bool is_down FROM(.); /* otherwise the other fields are zero */
	const char *since, *reason;
	int64_t down_ms, attempts;
	enum report_cause cause; /* an unknown one reads as REPORT_CAUSE_NONE */
};

struct view_service {
	VIEW_OF(Service);
	json_t *json; /* a reference to the reply, for printing */
	const char *name FROM(service), *state_name FROM(state);
	enum registry_state state; /* an unknown one reads as starting, which is neither running nor stopped */
	enum registry_level level; /* an unknown one reads as critical */
	enum registry_reach probe; /* an unknown one reads as pending */
	const char *reason, *summary, *holder_id FROM(holder), *holder_name;
	uint64_t token, order, restart_token;
	bool is_paused, is_stopped, is_without_quorum, is_catching_up, definitions_differ;
	int64_t standby_count FROM(standbys);
	struct view_candidate *candidates;
	size_t candidate_count FROM(candidates);
	struct view_outage outage;
	VIEW_DERIVED;
	const struct view_candidate *self, *holder; /* among the candidates; each may be NULL */
	struct view_resources resources;
	struct exclusion_view exclusion;
};

#define view_each_candidate(service, c)                                                                                \
	for (const struct view_candidate *c = (service)->candidates;                                                   \
		c && c < (service)->candidates + (service)->candidate_count; c++)

int view_decode_service(const json_t *reply, struct view_service *ret, struct view_error *ret_error);
void view_service_deinit(struct view_service *s);

struct view_services {
	struct view_service *at;
	size_t count;
};

/* `array` is the field `services` of service.list. */
int view_decode_services(const json_t *array, struct view_services *ret, struct view_error *ret_error);
/* The same for the whole reply. */
int view_decode_service_list(const json_t *reply, struct view_services *ret, struct view_error *ret_error);
void view_services_deinit(struct view_services *list);
/* NULL if there is none. */
const struct view_service *view_find_service(const struct view_services *list, const char *name);

/* A value of the `details` that the candidate's supervisor reports; NULL if there is none. */
const char *view_find_detail(const struct view_candidate *c, const char *key);
/* Sets the flags that follow from `reason`. */
void view_classify_reason(struct view_candidate *c);
/* Its name, or else its peer id. */
const char *view_name_candidate(const struct view_candidate *c);

/* Borrows from the event. */
struct view_service_event {
	const char *service; /* NULL: the event is of another type */
	bool is_reload;      /* service.reload was called */
	int64_t validation;  /* the daemon asks for a new one under this number; 0: it does not */
};

int view_decode_service_event(const json_t *event, struct view_service_event *ret, struct view_error *ret_error);

#endif
