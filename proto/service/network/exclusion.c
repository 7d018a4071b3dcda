/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/network/exclusion.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/multi/ip.h"
#include "proto/service/network/conflict.h"
#include "proto/service/definition/resource_list.h"

enum role {
	ROLE_STANDBY,
	ROLE_WAITING, /* it has the lease, and its start is not permitted yet */
	ROLE_HOLDER,
};

/* In the order of severity. */
enum verdict { VERDICT_FREE, VERDICT_WAIT, VERDICT_CONFLICT };

enum presence { PRESENCE_UNKNOWN, PRESENCE_SILENT, PRESENCE_ANSWERED };

struct address {
	const char *argument;
	uint64_t key;
	const struct evidence *evidence;

	/* From the view. */
	bool is_contested;
	bool has_rival_holder;
	uint64_t rival_tokens;    /* their sum, which changes with the holders */
	bool has_own_holder;      /* another candidate of this service */
	bool may_have_own_holder; /* its report says so, but is outdated */

	/* From the probes. */
	enum presence presence;
	bool has_heard_rival; /* so that rival is on this network, even if it becomes unreachable */
	mono_t claimed_at;    /* the last answer that was counted */
	unsigned first_probe; /* earlier ones in the evidence do not count */
};

struct exclusion {
	struct policy *policy;
	const char *service;
	struct address *addresses;
	size_t address_count;

	struct exclusion_view view;
	struct resource_list *shared; /* for each peer */
	bool is_view_outdated;

	struct report_exclusion report;
	uint64_t announced_start, permitted_start;
	enum role role;
	bool has_turn; /* rules 2 to 4 are met, so the probes count */
	mono_t now, deadline, waiting_since, retry_at, probe_at, watch_at;
	size_t watched; /* the address that was probed last */

	enum verdict verdict;
	char reason[POLICY_TEXT_SIZE];
	uint64_t first_held;             /* as told to the policy */
	char conflict[POLICY_TEXT_SIZE]; /* likewise */
};

/* ---- peers ---- */

static bool is_rival(const struct exclusion *x, const struct exclusion_peer *p)
{
	return strcmp(p->service, x->service) != 0;
}

static bool may_have_addresses(enum report_state state)
{
	switch (state) {
	case REPORT_STARTING:
	case REPORT_RUNNING:
	case REPORT_FAILING:
	case REPORT_STOPPING:
	case REPORT_STUCK: return true;
	case REPORT_STOPPED:
	case REPORT_STANDBY:
	case REPORT_NOT_READY:
	case REPORT_BACKOFF:
	case REPORT_ELECTING: break;
	}
	return false;
}

static bool is_holding(const struct exclusion *x, const struct exclusion_peer *p)
{
	return !x->is_view_outdated && p->is_current && may_have_addresses(p->state);
}

/* Tokens follow the wall clock, so the earlier holder usually stays. Safety needs only that both sides agree. */
static bool has_precedence(const struct exclusion *x, const struct exclusion_peer *p)
{
	uint64_t token = policy_status(x->policy)->token;

	if (!p->announces)
		return true;
	if (p->token == token)
		return strcmp(p->service, x->service) < 0;
	if (!p->token)
		return false;
	return !token || p->token < token;
}

bool exclusion_is_in_subnet(const char *ip, const char *argument)
{
	struct bytes text = bytes_of(argument, strcspn(argument, "/@"));
	uint8_t own[16] = {0}, other[16] = {0};
	bool is_same_family;
	unsigned long prefix;

	if (!ip || argument[text.len] != '/')
		return false;
	if (ip4_parse(text, own))
		is_same_family = ip4_parse(bytes_str(ip), other);
	else
		is_same_family = ip6_parse(text, own) && ip6_parse(bytes_str(ip), other);
	prefix = number_first(argument + text.len + 1);
	for (size_t bit = 0; bit < prefix && bit < 8 * sizeof(own); bit++)
		if ((own[bit / 8] ^ other[bit / 8]) & (0x80U >> bit % 8))
			return false;
	return is_same_family;
}

static void survey_address(const struct exclusion *x, struct address *a)
{
	uint64_t tokens = 0;

	a->is_contested = a->has_rival_holder = a->has_own_holder = a->may_have_own_holder = false;
	for (size_t i = 0; i < x->view.count; i++) {
		const struct exclusion_peer *p = &x->view.peers[i];

		if (!resource_list_has(&x->shared[i], a->key))
			continue;
		if (is_rival(x, p)) {
			a->is_contested = true;
			a->has_rival_holder |= is_holding(x, p);
			tokens += is_holding(x, p) ? p->token + 1 : 0;
		} else {
			a->has_own_holder |= is_holding(x, p);
			a->may_have_own_holder |= may_have_addresses(p->state);
		}
	}
	if (tokens != a->rival_tokens) /* the holders that remain may all be on other networks */
		a->has_heard_rival = false;
	a->rival_tokens = tokens;
}

/* ---- probes ---- */

static void forget_probes(struct address *a)
{
	a->presence = PRESENCE_UNKNOWN;
	a->claimed_at = a->evidence->claimed_at;
	a->first_probe = a->evidence->unanswered;
}

static unsigned count_unanswered(const struct address *a)
{
	return a->evidence->unanswered - a->first_probe;
}

static bool is_probed(const struct exclusion *x, const struct address *a)
{
	if (!a->is_contested)
		return false;
	switch (x->role) {
	case ROLE_STANDBY: return !a->has_own_holder;
	case ROLE_WAITING: return x->has_turn;
	case ROLE_HOLDER: break;
	}
	return true;
}

static void read_evidence(const struct exclusion *x, struct address *a)
{
	const struct evidence *e = a->evidence;

	if (!is_probed(x, a))
		forget_probes(a);
	if (e->unanswered < a->first_probe) /* the carrier has changed */
		a->first_probe = 0;
	if (mono_before(a->claimed_at, e->claimed_at)) {
		forget_probes(a);
		a->presence = PRESENCE_ANSWERED;
		a->has_heard_rival = true;
	}
	if (!a->has_rival_holder || a->may_have_own_holder)
		a->has_heard_rival = false;
	if (count_unanswered(a) < CONFLICT_PROBES)
		return;
	if (count_unanswered(a) > CONFLICT_PROBES || mono_since_ms(x->now, e->asked_at) >= CONFLICT_INTERVAL_MS)
		a->presence = PRESENCE_SILENT;
}

/* Does a start or the end of a conflict wait for the next probe? */
static bool is_urgent(const struct exclusion *x, const struct address *a)
{
	switch (a->presence) {
	case PRESENCE_UNKNOWN: return x->role == ROLE_WAITING;
	case PRESENCE_ANSWERED: return count_unanswered(a) > 0;
	case PRESENCE_SILENT: break;
	}
	return false;
}

static void watch_next_address(struct exclusion *x)
{
	x->watch_at = mono_add_ms(x->now, EXCLUSION_WATCH_MS);
	for (size_t i = 0; i < x->address_count; i++) {
		x->watched = (x->watched + 1) % x->address_count;
		if (is_probed(x, &x->addresses[x->watched]))
			return;
	}
}

/* Once no rival holds them, all addresses that were answered are due, so that a conflict about many ends soon. */
static bool is_watched(const struct exclusion *x, size_t i)
{
	if (i == x->watched)
		return true;
	return x->addresses[i].presence == PRESENCE_ANSWERED && !x->addresses[i].has_rival_holder;
}

static void send_probes(struct exclusion *x, exclusion_probe_fn *probe, void *arg)
{
	bool watches = mono_reached(x->watch_at, x->now);

	if (mono_before(x->now, x->probe_at))
		return;
	if (watches)
		watch_next_address(x);
	for (size_t i = 0; i < x->address_count; i++) {
		struct address *a = &x->addresses[i];
		bool is_due = is_urgent(x, a) || (watches && is_watched(x, i));

		if (!is_due || !is_probed(x, a))
			continue;
		/* The extra millisecond is for the evidence, which dates the probe slightly later. */
		x->probe_at = mono_add_ms(x->now, CONFLICT_INTERVAL_MS + 1);
		if (probe(arg, i) == EXCLUSION_PROBE_IMPOSSIBLE)
			a->presence = PRESENCE_SILENT;
	}
}

/* ---- verdicts ---- */

/* The first of the most severe reasons counts. `p` may be NULL. */
static void object(struct exclusion *x, enum verdict verdict, const struct address *a, const char *problem,
	const struct exclusion_peer *p, const char *remark)
{
	int len = (int)strcspn(a->argument, "/@");

	if (verdict <= x->verdict)
		return;
	x->verdict = verdict;
	if (p)
		(void)snprintf(x->reason, sizeof(x->reason), "address %.*s %s service '%s' on %s%s", len, a->argument,
			problem, p->service, p->node, remark);
	else
		(void)snprintf(x->reason, sizeof(x->reason), "address %.*s %s", len, a->argument, problem);
}

/* Rule 3. */
static void check_awareness(struct exclusion *x, const struct address *a, const struct exclusion_peer *p)
{
	if (p->is_contested)
		return;
	if (p->state == REPORT_STOPPED)
		return;
	if (p->is_online)
		object(x, VERDICT_WAIT, a, "also belongs to", p, ", whose supervisor does not respond");
	else
		object(x, VERDICT_CONFLICT, a, "also belongs to", p, ", which is offline");
}

/* Rules 4 and 5. */
static void check_holder(struct exclusion *x, const struct address *a, const struct exclusion_peer *p)
{
	if (p->state == REPORT_STARTING) {
		bool gives_way = x->role == ROLE_STANDBY ? !a->has_own_holder : has_precedence(x, p);

		object(x, gives_way ? VERDICT_CONFLICT : VERDICT_WAIT, a, "is being started by", p, "");
		return;
	}
	if (a->presence == PRESENCE_ANSWERED)
		object(x, VERDICT_CONFLICT, a, "is held by", p, "");
	else if (a->has_heard_rival || exclusion_is_in_subnet(p->ip, a->argument))
		object(x, p->state == REPORT_STOPPING ? VERDICT_WAIT : VERDICT_CONFLICT, a, "is held by", p, "");
}

static void check_second_holder(struct exclusion *x, const struct address *a, const struct exclusion_peer *p)
{
	if (a->presence != PRESENCE_ANSWERED)
		return;
	if (!is_holding(x, p))
		return;
	if (has_precedence(x, p))
		object(x, VERDICT_CONFLICT, a, "is held by", p, "");
}

static void check_rival(struct exclusion *x, const struct address *a, const struct exclusion_peer *p)
{
	if (x->role == ROLE_HOLDER) {
		check_second_holder(x, a, p);
		return;
	}
	if (is_holding(x, p))
		check_holder(x, a, p);
	check_awareness(x, a, p);
}

/* An answer without a report. A holder without a lease may be unable to get that report, so it gives way. */
static void check_answer(struct exclusion *x, const struct address *a)
{
	if (a->presence != PRESENCE_ANSWERED)
		return;
	if (a->has_rival_holder)
		return;
	if (x->role == ROLE_HOLDER && policy_status(x->policy)->token)
		return;
	object(x, VERDICT_CONFLICT, a, "is in use, and another service defines it too", NULL, "");
}

static bool is_announced(const struct exclusion *x)
{
	return x->view.announced == x->report.announcement;
}

static void check_rivals(struct exclusion *x)
{
	x->verdict = VERDICT_FREE;
	for (struct address *a = x->addresses; a < x->addresses + x->address_count; a++) {
		read_evidence(x, a);
		for (size_t i = 0; i < x->view.count; i++)
			if (resource_list_has(&x->shared[i], a->key) && is_rival(x, &x->view.peers[i]))
				check_rival(x, a, &x->view.peers[i]);
		check_answer(x, a);
	}
	if (x->role != ROLE_HOLDER && x->view.count > EXCLUSION_PEERS_MAX)
		object(x, VERDICT_CONFLICT, x->addresses, "or another of this service has over 256 candidates", NULL, "");
}

static void check_start(struct exclusion *x)
{
	const struct policy_status *s = policy_status(x->policy);

	assert(x->role == ROLE_WAITING);
	if (s->token && !is_announced(x))
		object(x, VERDICT_WAIT, x->addresses, "could not be announced to a majority of the members", NULL, "");
	x->has_turn = x->verdict == VERDICT_FREE;
	for (const struct address *a = x->addresses; a < x->addresses + x->address_count; a++)
		if (a->is_contested && a->presence != PRESENCE_SILENT)
			object(x, VERDICT_WAIT, a, "could not be probed, and another service defines it too", NULL, "");
	if (x->verdict == VERDICT_FREE) {
		x->permitted_start = s->start;
	} else if (mono_since_ms(x->now, x->waiting_since) >= EXCLUSION_WAIT_MS) {
		x->verdict = VERDICT_CONFLICT;
		x->retry_at = mono_add_ms(x->now, EXCLUSION_RETRY_MS);
	}
}

/* ---- steps ---- */

static enum role find_role(const struct exclusion *x)
{
	const struct policy_status *s = policy_status(x->policy);

	if (!may_have_addresses(s->state))
		return ROLE_STANDBY;
	if (s->start == x->permitted_start)
		return ROLE_HOLDER;
	return s->state == REPORT_STARTING ? ROLE_WAITING : ROLE_STANDBY;
}

/* Rules 1 and 2. Returns whether there is a new announcement. */
static bool announce(struct exclusion *x)
{
	uint64_t start = policy_status(x->policy)->start;
	bool is_contested = x->view.count > 0, is_due = is_contested != x->report.is_contested;

	if (x->role == ROLE_WAITING && start != x->announced_start) {
		x->announced_start = start;
		x->waiting_since = x->now;
		is_due |= is_contested;
	}
	if (!is_due)
		return false;
	x->report.is_contested = is_contested;
	x->report.announcement++;
	x->has_turn = false;
	return true;
}

/* Returns whether anything has changed. */
static bool instruct_policy(struct exclusion *x)
{
	const char *conflict = x->verdict == VERDICT_CONFLICT ? x->reason : "";
	uint64_t first_held = x->permitted_start + 1;
	bool has_changed;

	if (!x->report.is_contested && is_announced(x))
		first_held = 0;
	has_changed = first_held != x->first_held;
	x->first_held = first_held;
	if (conflict[0] || mono_reached(x->retry_at, x->now)) {
		has_changed |= strcmp(conflict, x->conflict) != 0;
		(void)snprintf(x->conflict, sizeof(x->conflict), "%s", conflict);
	}
	x->report.has_conflict = x->conflict[0] != '\0';
	policy_set_exclusion(x->policy, x->first_held, x->conflict);
	return has_changed;
}

static mono_t find_deadline(const struct exclusion *x)
{
	if (mono_before(x->now, x->probe_at))
		return x->probe_at;
	if (x->role == ROLE_WAITING || mono_before(x->now, x->retry_at))
		return mono_add_ms(x->now, CONFLICT_INTERVAL_MS);
	return x->report.is_contested ? x->watch_at : MONO_NEVER;
}

bool exclusion_step(struct exclusion *x, mono_t now, exclusion_probe_fn *probe, void *arg)
{
	bool has_changed;

	if (x->address_count == 0)
		return false;
	x->now = now;
	if (x->first_held == 0) /* the policy has not waited */
		x->permitted_start = policy_status(x->policy)->start;
	x->role = find_role(x);
	has_changed = announce(x);
	check_rivals(x);
	if (x->role == ROLE_WAITING)
		check_start(x);
	if (x->report.is_contested)
		send_probes(x, probe, arg);
	has_changed |= instruct_policy(x);
	x->deadline = find_deadline(x);
	return has_changed;
}

const struct report_exclusion *exclusion_report(const struct exclusion *x)
{
	return &x->report;
}

mono_t exclusion_deadline(const struct exclusion *x)
{
	return x->deadline;
}

/* ---- facts and life cycle ---- */

static void free_view(struct exclusion *x)
{
	for (size_t i = 0; i < x->view.count; i++)
		resource_list_deinit(&x->shared[i]);
	free(x->shared);
}

static void survey_addresses(struct exclusion *x, bool is_view_outdated)
{
	x->is_view_outdated = is_view_outdated;
	for (size_t i = 0; i < x->address_count; i++)
		survey_address(x, &x->addresses[i]);
}

void exclusion_set_view(struct exclusion *x, const struct exclusion_view *v)
{
	free_view(x);
	x->view = *v;
	x->shared = xcalloc(v->count + 1, sizeof(*x->shared));
	for (size_t i = 0; i < v->count; i++)
		x->shared[i] = resource_list_parse(NULL, v->peers[i].addresses);
	survey_addresses(x, false);
}

void exclusion_outdate_view(struct exclusion *x)
{
	if (x->address_count > 0) /* the daemon may report this candidate as stopped, on which rule 3 relies */
		x->report.announcement++;
	survey_addresses(x, true);
}

struct exclusion *exclusion_new(struct policy *policy, const char *service)
{
	struct exclusion *x = xmalloc(sizeof(*x));

	*x = (struct exclusion){.policy = policy, .service = service, .deadline = MONO_NEVER};
	return x;
}

void exclusion_add_address(struct exclusion *x, const char *argument, const struct evidence *evidence)
{
	x->addresses = xrealloc(x->addresses, (x->address_count + 1) * sizeof(*x->addresses));
	x->addresses[x->address_count++] =
		(struct address){.argument = argument, .key = resource_list_hash_address(argument), .evidence = evidence};
	x->report.announcement = 1;
}

void exclusion_free(struct exclusion *x)
{
	free_view(x);
	free(x->addresses);
	free(x);
}
