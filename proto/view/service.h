/* SPDX-License-Identifier: Apache-2.0 */
/* service.h: a service as the daemon describes it, in the replies to service.get, service.report and service.list.
 * README.md has the rules of all decoders. "Newer" marks what an earlier release omits; that reads as zero. */
#ifndef P2POS_VIEW_SERVICE_H
#define P2POS_VIEW_SERVICE_H

#include "proto/service/exclusion_view.h"
#include "proto/service/registry.h"
#include "proto/view/reader.h"
#include "proto/view/resources.h"

/* What the daemon concludes about the PostgreSQL copy of a candidate. */
struct view_copy {
	bool is_known;
	enum pg_status_role role; /* an unknown one reads as PG_STATUS_UNAVAILABLE */
	size_t problem_count;     /* includes unknown problems */
	bool has_problem[PG_PROBLEM_COUNT];
	bool is_synchronous;
	bool has_local_slots; /* logical slots that the next primary will lack */
};

struct view_candidate {
	const json_t *json; /* for printing */
	const char *peer_id;
	const char *name, *address, *reason, *definition, *summary; /* each may be NULL */
	const char *ip; /* for hooks; `address` if the daemon is of an earlier release */
	struct view_resources resources;
	bool is_self, is_online;
	bool is_holder;          /* of the service, according to the lease */
	enum report_state state; /* an unknown one reads as REPORT_NOT_READY ... */
	bool has_unknown_state;  /* ... and sets this */
	bool is_ready_but_stopped; /* nothing but an operator's stop keeps it from starting */
	bool is_ready_but_drained; /* the only reason that it reports is the drain of its node */
	bool is_never_promoted;    /* it is not ready because it has --no-promote */
	bool is_stuck;             /* it has not confirmed a stop, whatever its state is now */
	int64_t priority, ready_ms;
	uint64_t token; /* 0: none */
	bool has_rank;
	int64_t rank;
	uint64_t rank_token;
	const json_t *details; /* read it with view_find_detail() */

	/* Newer. */
	bool is_drained;
	int64_t backoff_ms;
	bool takes_orders;      /* its supervisor obeys a stop */
	uint64_t order;         /* the last one that it has seen */
	const char *reload_key; /* may be NULL */
	struct view_copy copy;
	const char *lacks; /* resources of the running service; may be NULL */
	bool has_evidence; /* its daemon reports the following; each text may be NULL */
	const char *last_ran_at;
	const char *failed_start_at, *failed_start_reason;
	const char *unreachable, *restart_error, *warning;
	bool is_last_choice, has_run_last;
};

struct view_outage {
	bool is_down; /* otherwise the other fields are zero */
	const char *since, *reason; /* each may be NULL */
	int64_t down_ms, attempts;
	enum report_cause cause; /* an unknown one reads as REPORT_CAUSE_NONE */
};

struct view_service {
	json_t *json; /* a reference to the reply, for printing */
	const char *name;
	enum registry_state state; /* an unknown one reads as starting, which is neither running nor stopped */
	enum registry_level level; /* an unknown one reads as critical */
	const char *state_name;    /* as it was sent */
	const char *reason, *summary, *holder_id, *holder_name; /* each may be NULL */
	uint64_t token;                                         /* 0: none */
	struct view_resources resources;
	bool is_paused, definitions_differ;
	int64_t standby_count;
	struct view_candidate *candidates;
	size_t candidate_count;
	const struct view_candidate *self, *holder; /* among the candidates; each may be NULL */

	/* Newer. */
	bool has_orders; /* the daemon can stop, start, restart and reload a service */
	bool is_stopped, is_without_quorum, is_catching_up;
	uint64_t order, restart_token;
	struct view_outage outage;
	struct exclusion_view exclusion;
	enum registry_reach probe; /* an unknown one reads as pending */
	struct probe_expectation expectation;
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
/* An unknown level reads as critical. */
enum registry_level view_parse_level(const char *name);

/* Borrows from the event. */
struct view_service_event {
	const char *service; /* NULL: the event is of another type */
	bool is_reload;      /* service.reload was called */
};

int view_decode_service_event(const json_t *event, struct view_service_event *ret, struct view_error *ret_error);

#endif
