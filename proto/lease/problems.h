/* SPDX-License-Identifier: Apache-2.0 */
/* problems.h: decides when an operator should be told that leases do not work.
 *
 * There are two kinds of problem. An outage means that this node can get no lease at all. A vacancy is a lease that is
 * wanted and has no holder, as far as this node knows. Each is reported only after it has outlasted a normal start-up,
 * membership change or handover. A node that has never seen a lease reports only that voters are unable to vote,
 * because nothing else would show that. Otherwise it needs no timer.
 *
 * The module is pure and only reads the lease state. The owner calls lease_problems_update() soon after that state or
 * the set of online voters has changed, and at lease_problems_deadline(). Then it pulls lease_problems_next()
 * until that returns false. */
#ifndef P2POS_LEASE_PROBLEMS_H
#define P2POS_LEASE_PROBLEMS_H

#include "proto/lease/warnings.h"

#define LEASE_OUTAGE_AFTER_MS  5000 /* longer than a daemon restart, and than a forced reset of the voters */
#define LEASE_VACANCY_AFTER_MS 2000

/* Why this node can get no lease. The first that applies is reported. */
#define LEASE_OUTAGES(X)                                                                                               \
	X(NONE, "none", "leases are available")                                                                        \
	X(NOT_MEMBER, "not_member", "this node is not a member")                                                       \
	X(DUPLICATE, "duplicate", "another machine uses this node's key")                                              \
	X(BLOCKED, "blocked", "the membership change is blocked, because no quorum of the previous voters answers")    \
	X(NO_QUORUM, "no_quorum", "no quorum of the voters is online")                                                 \
	X(RECOVERING, "recovering", "this node has no voter state, and too few other voters answer to restore it")     \
	X(VOTERS_RECOVERING, "voters_recovering", "other voters have lost their state, and cannot restore it yet")     \
	X(DISK, "disk", "too many voters cannot write to their disks")                                                 \
	X(VOTERS_UNUSABLE, "voters_unusable", "too many online voters have lost their state or have an unusable disk") \
	X(TOO_LARGE, "too_large", "the cluster has more than 512 members")
enum lease_outage {
#define X(id, name, text) LEASE_OUTAGE_##id,
	LEASE_OUTAGES(X)
#undef X
};
const char *lease_outage_name(enum lease_outage outage);
const char *lease_outage_text(enum lease_outage outage);

struct lease_vacancy {
	char name[LEASE_NAME_SIZE];
	enum leases_why why; /* why this node, or else the first candidate, does not get it */
	mono_t since;

	/* Private. */
	uint64_t granted; /* the last holder's token; a new one shows a holder that came and went between two updates */
	mono_t seen_at;   /* the last update that found a candidate */
	bool is_current, is_reported;
};

/* All zero is a valid initial state. */
struct lease_problems {
	enum lease_outage outage; /* as last reported */
	mono_t outage_since;

	/* Private. */
	enum lease_outage found;
	mono_t found_at, updated_at;
	bool is_lost_voter;
	size_t vacancy_count;
	struct lease_vacancy *vacancies; /* owned; at most two for each name that the lease module knows */
	struct {
		enum { WARNING_ABSENT, WARNING_NEW, WARNING_REPORTED } state;
		struct lease_warning last;
	} warnings[LEASE_WARNING_COUNT];
};

void lease_problems_deinit(struct lease_problems *p);

/* Has this node seen any sign of a lease, now or before its last start? */
bool leases_were_used(const struct leases *l);
/* Is this node an agreed voter that has lost its state and has not recovered it yet, or a voting member of a cluster in
 * which no member knows the voters? */
bool leases_is_lost_voter(const struct leases *l);

/* The voter number `i`, from 0, of the agreed set or else of the members. Returns false beyond the last. */
bool leases_voter_at(const struct leases *l, size_t i, struct peer_id *ret);
size_t leases_quorum(const struct leases *l);

/* `is_online` has one entry for each voter of leases_voter_at(). `unusable` counts the other online voters that have
 * announced that they cannot vote. */
void lease_problems_update(
	struct lease_problems *p, const struct leases *l, const bool *is_online, size_t unusable, mono_t now);
mono_t lease_problems_deadline(const struct lease_problems *p);

enum lease_problem_kind {
	LEASE_OUTAGE_BEGAN, /* also when its cause changes */
	LEASE_OUTAGE_ENDED,
	LEASE_VACANCY_BEGAN,
	LEASE_VACANCY_ENDED, /* the lease has a holder, or is no longer wanted */
	LEASE_WARNING_BEGAN, /* see warnings.h; `code` is the type of the alert */
};

struct lease_problem_event {
	enum lease_problem_kind kind;
	char name[LEASE_NAME_SIZE]; /* empty for an outage */
	const char *code, *text;    /* the cause; valid until the next update; NULL when the problem has ended */
	int64_t duration_ms;        /* so far */
};

bool lease_problems_next(struct lease_problems *p, struct lease_problem_event *ret);

/* The reported vacancy number `i`, from 0, oldest first; NULL beyond the last. Valid until the next update. */
const struct lease_vacancy *lease_problems_vacancy_at(const struct lease_problems *p, size_t i);
size_t lease_problems_count_vacancies(const struct lease_problems *p);

/* What the operator can do about the reported outage; NULL if there is no general answer. */
const char *lease_problems_fix(const struct lease_problems *p, const struct leases *l);

#endif
