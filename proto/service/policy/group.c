/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/policy/group.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/quantity.h"
#include "proto/base/text.h"

void group_init(struct group *g, const struct policy_opts *o)
{
	*g = (struct group){.o = o, .needs_ready_checks = true};
}

void group_replace_checks(struct group *g, const size_t *origins, bool is_running)
{
	struct group_check old[POLICY_CHECKS_MAX];
	const struct group_check added = {.health = {.verdict = is_running ? HEALTH_PASSING : HEALTH_UNKNOWN}};

	memcpy(old, g->checks, sizeof(old));
	for (size_t k = 0; k < g->o->check_count; k++) {
		g->checks[k] = origins[k] == POLICY_NEW_CHECK ? added : old[origins[k]];
		g->checks[k].health.is_running = false;
		g->checks[k].health.due = MONO_ZERO;
	}
}

void group_set_resource(struct group *g, size_t index, enum resource_state state, bool is_ready, const char *reason)
{
	g->resources[index].state = state;
	g->resources[index].is_ready = is_ready;
	(void)text_copy(g->resources[index].reason, POLICY_TEXT_SIZE, bytes_str(reason));
}

void group_set_probing(struct group *g, size_t index, bool is_probing)
{
	g->resources[index].is_probing = is_probing;
}

void group_finish_check(struct group *g, size_t index, bool passed, const char *reason)
{
	enum policy_check_kind kind = g->o->checks[index].kind;
	struct group_check *c = &g->checks[index];

	if (!passed)
		(void)text_copy(c->reason, POLICY_TEXT_SIZE, bytes_str(reason));
	health_finish(&c->health, &g->o->health, passed, kind == POLICY_SERVICE);
}

/* ---- questions ---- */

/* A long label, such as a shell command, must leave room for the reason. */
static void describe(char to[POLICY_TEXT_SIZE], const char *label, const char *verb, const char *reason)
{
	int len = snprintf(to, POLICY_TEXT_SIZE, "%.64s%s %.42s%s", label, strlen(label) > 64 ? "..." : "", verb,
		reason[0] ? ": " : "");

	(void)text_copy(to + len, POLICY_TEXT_SIZE - (size_t)len, bytes_str(reason));
}

static bool is_resource_up(const struct group *g, size_t i)
{
	return g->resources[i].order == GROUP_ORDER_START && g->resources[i].state == RESOURCE_RUNNING;
}

static size_t count_resources_up(const struct group *g)
{
	size_t i = 0;

	while (i < g->target && is_resource_up(g, i))
		i++;
	return i;
}

bool group_is_stopped_from(const struct group *g, size_t first)
{
	for (size_t i = first; i < g->o->resource_count; i++)
		if (g->resources[i].state != RESOURCE_STOPPED || g->resources[i].order != GROUP_ORDER_NONE)
			return false;
	return true;
}

bool group_is_stuck(const struct group *g, char *ret_reason)
{
	for (size_t i = 0; i < g->o->resource_count; i++) {
		if (g->resources[i].state != RESOURCE_STUCK)
			continue;
		if (ret_reason)
			describe(ret_reason, g->o->resources[i].label, "does not stop", g->resources[i].reason);
		return true;
	}
	return false;
}

bool group_has_only_stuck(const struct group *g)
{
	for (size_t i = 0; i < g->o->resource_count; i++)
		if (g->resources[i].state != RESOURCE_STOPPED && g->resources[i].state != RESOURCE_STUCK)
			return false;
	return group_is_stuck(g, NULL);
}

bool group_has_started(const struct group *g)
{
	return count_resources_up(g) == g->o->resource_count;
}

/* Does the check's verdict mean anything at present? */
static bool is_check_relevant(const struct group *g, size_t k)
{
	switch (g->o->checks[k].kind) {
	case POLICY_READY: return g->needs_ready_checks;
	case POLICY_REQUIRED:
	case POLICY_EVERYWHERE: return true;
	case POLICY_SERVICE: return group_has_started(g);
	}
	return false;
}

/* Returns the number of checks if no --ready check (or no other check) has this verdict. */
static size_t find_check(const struct group *g, bool is_ready_check, enum health_verdict verdict)
{
	size_t k = 0;

	while (k < g->o->check_count && ((g->o->checks[k].kind == POLICY_READY) != is_ready_check ||
						!is_check_relevant(g, k) || g->checks[k].health.verdict != verdict))
		k++;
	return k;
}

static size_t find_restart_point(const struct group *g)
{
	for (size_t i = 0; i < g->o->resource_count; i++)
		if (g->o->resources[i].kind == POLICY_WORK)
			return i;
	return GROUP_NO_RESTART;
}

bool group_find_fault(const struct group *g, struct fault *ret)
{
	size_t k = find_check(g, false, HEALTH_FAILING);

	for (size_t i = 0; i < g->target; i++) {
		const struct group_resource *r = &g->resources[i];

		if (r->order == GROUP_ORDER_START && r->state != RESOURCE_STARTING && r->state != RESOURCE_RUNNING) {
			*ret = (struct fault){REPORT_CAUSE_RESOURCE_FAILED, i, true, ""};
			describe(ret->text, g->o->resources[i].label, "failed", r->reason);
			return true;
		}
	}
	for (size_t i = 0; i < g->target; i++)
		if (!g->resources[i].is_ready && g->resources[i].state == RESOURCE_RUNNING) {
			*ret = (struct fault){REPORT_CAUSE_RESOURCE_FAILED, GROUP_NO_RESTART, false, ""};
			describe(ret->text, g->o->resources[i].label, "is not usable", g->resources[i].reason);
			return true;
		}
	if (k == g->o->check_count)
		return false;
	*ret = (struct fault){REPORT_CAUSE_CHECK_FAILED, find_restart_point(g), false, ""};
	describe(ret->text, g->o->checks[k].label, "failed", g->checks[k].reason);
	return true;
}

mono_t group_find_first_failure(const struct group *g)
{
	mono_t first = MONO_NEVER;

	for (size_t k = 0; k < g->o->check_count; k++)
		if (g->checks[k].health.failed_at.ns)
			first = mono_min(first, g->checks[k].health.failed_at);
	return first;
}

bool group_is_up(const struct group *g)
{
	return group_has_started(g) && find_check(g, false, HEALTH_UNKNOWN) == g->o->check_count;
}

struct fault group_describe_timeout(const struct group *g)
{
	size_t i = count_resources_up(g), k = find_check(g, false, HEALTH_UNKNOWN);
	char verb[POLICY_TEXT_SIZE], time[QUANTITY_TEXT_SIZE];
	bool is_check = k < g->o->check_count;
	struct fault f = {REPORT_CAUSE_RESOURCE_FAILED, i, i < g->o->resource_count, ""};

	(void)snprintf(verb, sizeof(verb), "did not %s within %s", is_check ? "pass" : "start",
		quantity_format_ms(g->o->start_timeout_ms, time));
	if (is_check) {
		f.cause = REPORT_CAUSE_CHECK_FAILED;
		f.restart_from = find_restart_point(g);
	}
	describe(f.text, is_check ? g->o->checks[k].label : g->o->resources[i].label, verb,
		is_check ? g->checks[k].reason : "");
	return f;
}

bool group_fails_requirement(const struct group *g, char ret_reason[POLICY_TEXT_SIZE])
{
	for (size_t k = 0; k < g->o->check_count; k++)
		if (g->o->checks[k].kind == POLICY_REQUIRED && g->checks[k].health.verdict == HEALTH_FAILING) {
			describe(ret_reason, g->o->checks[k].label, "failed", g->checks[k].reason);
			return true;
		}
	return false;
}

bool group_can_start(const struct group *g, char ret_reason[POLICY_TEXT_SIZE])
{
	size_t k = find_check(g, true, HEALTH_FAILING);

	if (group_fails_requirement(g, ret_reason))
		return false;
	for (size_t i = 0; i < g->o->resource_count; i++) {
		const struct group_resource *r = &g->resources[i];

		if (r->state != RESOURCE_STOPPED)
			describe(ret_reason, g->o->resources[i].label, "is being stopped, in case it runs", "");
		else if (!r->is_ready)
			describe(ret_reason, g->o->resources[i].label, "is not usable", r->reason);
		else
			continue;
		return false;
	}
	if (k < g->o->check_count)
		describe(ret_reason, g->o->checks[k].label, "failed", g->checks[k].reason);
	return k == g->o->check_count;
}

bool group_has_verdicts(const struct group *g)
{
	return find_check(g, true, HEALTH_UNKNOWN) == g->o->check_count &&
	       find_check(g, false, HEALTH_UNKNOWN) == g->o->check_count;
}

enum policy_condition group_assess_condition(const struct group *g)
{
	bool is_known = group_has_verdicts(g);

	for (size_t k = 0; k < g->o->check_count; k++)
		if (is_check_relevant(g, k) && g->checks[k].health.verdict == HEALTH_FAILING)
			return POLICY_CONDITION_FAULTY;
	for (size_t i = 0; i < g->o->resource_count; i++) {
		const struct group_resource *r = &g->resources[i];

		if (r->state == RESOURCE_STUCK)
			return POLICY_CONDITION_FAULTY;
		/* Every new supervisor stops what an earlier one may have left. */
		if (r->state != RESOURCE_STOPPED || r->is_probing)
			is_known = false;
		else if (!r->is_ready)
			return POLICY_CONDITION_FAULTY;
	}
	return is_known ? POLICY_CONDITION_GOOD : POLICY_CONDITION_UNKNOWN;
}

/* ---- steps ---- */

static bool decide(struct policy_decision *ret, enum policy_decision_kind kind, size_t index)
{
	*ret = (struct policy_decision){.kind = kind, .index = index};
	return true;
}

void group_stop_from(struct group *g, size_t first)
{
	if (first < g->target)
		g->target = first;
}

void group_repeat_failed_checks(struct group *g)
{
	size_t k;

	while ((k = find_check(g, false, HEALTH_FAILING)) < g->o->check_count) {
		if (g->o->checks[k].kind == POLICY_REQUIRED) /* the service is about to stop */
			return;
		g->checks[k].health.verdict = HEALTH_UNKNOWN;
		g->checks[k].health.due = MONO_ZERO;
	}
}

void group_forget_stopped(struct group *g)
{
	for (size_t i = g->target; i < g->o->resource_count; i++)
		if (g->resources[i].state == RESOURCE_STOPPED)
			g->resources[i].order = GROUP_ORDER_NONE;
}

/* The addresses that stop with resource `i` are disconnected in one step. Those before an application wait until that
 * has answered its clients, unless a route stops first, without which they might not reach them. */
static struct policy_range take_connected(struct group *g, size_t i)
{
	struct policy_range range = {i + 1, i + 1};
	bool has_route = false;

	if (i >= g->connected)
		return range;
	for (; range.first > g->target; range.first--) {
		const enum policy_resource_kind kind = g->o->resources[range.first - 1].kind;

		has_route |= kind == POLICY_ROUTE;
		if (kind != POLICY_ADDRESS && !has_route)
			break;
	}
	g->connected = range.first;
	return range;
}

bool group_stop_next(struct group *g, bool is_urgent, struct policy_decision *ret)
{
	bool is_blocked = false; /* a later resource has not stopped yet */

	for (size_t i = g->o->resource_count; i-- > g->target;) {
		struct group_resource *r = &g->resources[i];

		if (r->state == RESOURCE_STOPPED)
			continue;
		if (is_blocked && (g->o->resources[i].kind == POLICY_FENCE || !is_urgent))
			break;
		is_blocked = true;
		if (r->order != GROUP_ORDER_STOP && r->state != RESOURCE_STOPPING && r->state != RESOURCE_STUCK) {
			r->order = GROUP_ORDER_STOP;
			(void)decide(ret, POLICY_STOP, i);
			ret->disconnect = take_connected(g, i);
			return true;
		}
	}
	return false;
}

bool group_start_next(struct group *g, struct policy_decision *ret)
{
	size_t next = count_resources_up(g);

	if (next == g->target || g->resources[next].order != GROUP_ORDER_NONE)
		return false;
	g->resources[next].order = GROUP_ORDER_START;
	g->connected = next + 1;
	return decide(ret, POLICY_START, next);
}

bool group_step_checks(struct group *g, bool is_paused, bool is_ending, mono_t now, struct policy_decision *ret)
{
	g->next_check_at = MONO_NEVER;
	for (size_t k = 0; k < g->o->check_count; k++) {
		struct health *h = &g->checks[k].health;
		bool was_running = h->is_running;
		bool can_pause = g->o->checks[k].kind != POLICY_READY && g->o->checks[k].kind != POLICY_REQUIRED;

		if (!is_check_relevant(g, k) || is_ending) {
			*h = (struct health){0};
			g->checks[k].reason[0] = '\0';
		} else if (is_paused && can_pause && h->verdict != HEALTH_UNKNOWN) {
			h->is_running = false;
			h->failed_at = MONO_ZERO;
		} else if (!h->is_running && mono_reached(h->due, now)) {
			health_begin(h, now);
			return decide(ret, POLICY_RUN_CHECK, k);
		} else if (!h->is_running) {
			g->next_check_at = mono_min(g->next_check_at, h->due);
		}
		if (was_running && !h->is_running)
			return decide(ret, POLICY_CANCEL_CHECK, k);
	}
	return false;
}
