/* SPDX-License-Identifier: Apache-2.0 */
/* forecast.h: what still works without these servers? This is the only answer to that question.
 *
 * It predicts the state after all failovers have ended. A path or a standby counts only with evidence. The answer is
 * FORECAST_UNKNOWN if it depends on something for which there is none. tests/sim/forecast.c compares the answers with
 * what happens. The module is pure. */
#ifndef P2POS_DIAGNOSE_FORECAST_H
#define P2POS_DIAGNOSE_FORECAST_H

#include "proto/diagnose/node_facts.h"

/* Each function takes one for every entry of `servers`. A server that is offline is absent in any case. */
enum presence {
	PRESENCE_STAYS,
	PRESENCE_STOPS, /* it hands its services over first */
	PRESENCE_FAILS,
};

/* A new array in which all servers stay. */
enum presence *forecast_new_presence(const struct node_facts *f);

/* From the worst to the best. */
enum forecast_answer { FORECAST_NO, FORECAST_UNKNOWN, FORECAST_YES };

/* The names are part of the API. The text follows "the cluster" or the name of a service. */
#define FORECAST_REASONS(X)                                                                                            \
	X(NONE, "none", "would keep working")                                                                          \
	X(LOSES_QUORUM, "loses_quorum", "would lose quorum")                                                           \
	X(SPLITS_QUORUM, "splits_quorum", "would lose quorum, because the other voters cannot reach each other")       \
	X(NO_STANDBY, "no_standby", "would go down, because it has no ready standby")                                  \
	X(CUT_OFF, "cut_off", "would go down, because its servers could not reach a quorum")                           \
	X(COMMITS_BLOCKED, "commits_blocked", "would block commits: too few synchronous standbys remain")              \
	X(NO_PROMOTION, "no_promotion", "would go down, because no standby could be promoted safely")                  \
	X(LOSES_RESOURCES, "loses_resources", "would lose resources that its standbys do not define")                  \
	X(UNKNOWN_PATH, "unknown_path", "would depend on connections that the other members have not reported")        \
	X(UNKNOWN_COPIES, "unknown_copies",                                                                            \
		"may stop committing: its supervisors do not report how many copies it needs")
enum forecast_reason {
#define X(id, name, text) FORECAST_REASON_##id,
	FORECAST_REASONS(X)
#undef X
};

const char *forecast_reason_name(enum forecast_reason reason);
const char *forecast_reason_text(enum forecast_reason reason);

/* The search for the best-connected voter ends after so many, which can only make the answer worse. */
#define FORECAST_VOTERS_TRIED 16

struct quorum_forecast {
	enum forecast_answer answer;
	enum forecast_reason reason;
	/* The counts are those of the membership, unless only the lease voters lack a quorum. */
	enum electorate electorate;
	size_t online;    /* the voters that remain */
	size_t connected; /* the most that one of them reaches, if unknown paths work */
};

struct service_forecast {
	enum forecast_answer answer; /* would clients be served, unless an operator has stopped the service? */
	enum forecast_reason reason;
	bool is_holder_cut_off; /* the holder stays, but loses its lease */
};

struct forecast {
	enum forecast_answer quorum;       /* does a remaining voter reach a quorum? */
	struct service_forecast *services; /* in the order of the facts */
};

/* The result needs forecast_deinit(). */
struct forecast forecast_run(const struct node_facts *f, const enum presence *presence);
void forecast_deinit(struct forecast *forecast);

/* Its parts, for callers that need only one. */
struct quorum_forecast forecast_quorum(const struct node_facts *f, const enum presence *presence);
struct service_forecast forecast_service(
	const struct node_facts *f, const enum presence *presence, const struct service_facts *s);
/* Would this server reach a quorum? */
enum forecast_answer forecast_access(const struct node_facts *f, const enum presence *presence, size_t server);

/* For a FORECAST_NO about `s`, or about the quorum if that is NULL: does it rest on a connection that this node cannot
 * test? Returns a static text like that of a reason, or NULL. Operations are refused either way. */
const char *forecast_find_uncertainty(
	const struct node_facts *f, const enum presence *presence, const struct service_facts *s);

#endif
