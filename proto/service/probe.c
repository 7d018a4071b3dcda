/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/probe.h"

#include <string.h>

#include "proto/base/evidence.h"

static const char *const outcome_names[] = {[PROBE_PENDING] = "pending",
	[PROBE_ABSTAINED] = "abstained",
	[PROBE_ACCEPTED] = "accepted",
	[PROBE_REFUSED] = "refused",
	[PROBE_REJECTED] = "rejected",
	[PROBE_SILENT] = "silent"};

const char *probe_outcome_name(enum probe_outcome outcome)
{
	return outcome_names[outcome];
}

enum probe_outcome probe_parse_outcome(const char *name)
{
	for (enum probe_outcome outcome = PROBE_ACCEPTED; name && outcome <= PROBE_SILENT; outcome++)
		if (strcmp(name, outcome_names[outcome]) == 0)
			return outcome;
	return PROBE_ABSTAINED;
}

/* ---- one observer ---- */

static bool is_failure(enum probe_outcome outcome)
{
	return outcome >= PROBE_REFUSED;
}

void probe_note(struct probe_look *look, enum probe_outcome outcome, bool is_near)
{
	if (!is_failure(outcome))
		look->result = outcome;
	else if (is_failure(look->last)) /* if the two differ, the milder one counts */
		look->result = outcome < look->last ? outcome : look->last;
	look->last = outcome;
	look->is_near = is_near;
	look->was_accepted |= outcome == PROBE_ACCEPTED;
	look->request = 0;
}

bool probe_is_urgent(const struct probe_look *look)
{
	return look->result == PROBE_PENDING || look->result != look->last;
}

mono_t probe_find_due(const struct probe_look *look, int64_t interval_ms)
{
	if (look->request)
		return MONO_NEVER;
	if (look->last == PROBE_PENDING)
		return MONO_ZERO;
	if (probe_is_urgent(look))
		return mono_add_ms(look->asked_at, EVIDENCE_PROBE_TIMEOUT_MS);
	/* A limit may have banned the observer, and each further attempt would renew the ban. */
	if (is_failure(look->result) && look->result != PROBE_SILENT && look->was_accepted &&
		interval_ms < PROBE_WINDOW_MS)
		return mono_add_ms(look->asked_at, PROBE_WINDOW_MS);
	return mono_add_ms(look->asked_at, interval_ms);
}

/* ---- all observers ---- */

static bool has_near_observer(const struct probe_path *path)
{
	for (const struct probe_look *look = path->looks; look < path->looks + path->count; look++)
		if (look->is_near && look->result != PROBE_ABSTAINED)
			return true;
	return false;
}

enum probe_finding probe_judge(const struct probe_path *path, enum probe_outcome refusal)
{
	const bool has_near = has_near_observer(path);
	size_t open = 0, closed = 0, doubtful = 0, pending = 0;

	for (const struct probe_look *look = path->looks; look < path->looks + path->count; look++) {
		const enum probe_outcome result = look->result == PROBE_REFUSED ? refusal : look->result;
		/* A witness at another site has no reason to reach the clients' network. */
		const bool should_reach = has_near ? look->is_near : look->is_candidate;

		pending += result == PROBE_PENDING;
		open += result == PROBE_ACCEPTED;
		if (!is_failure(result) || !should_reach)
			continue;
		if (look->is_doubtful && result == PROBE_SILENT)
			doubtful++;
		else
			closed++;
	}
	if (open > 0)
		return closed + doubtful > 0 ? PROBE_FOUND_DISPUTED : PROBE_FOUND_OPEN;
	if (pending > 0)
		return PROBE_FOUND_PENDING;
	if (closed > 0)
		return has_near ? PROBE_FOUND_CLOSED : PROBE_FOUND_CLOSED_FAR;
	return doubtful > 0 ? PROBE_FOUND_DISPUTED : PROBE_FOUND_NOTHING;
}

bool probe_has_got_through(const struct probe_path *path)
{
	for (const struct probe_look *look = path->looks; look < path->looks + path->count; look++)
		if (look->result == PROBE_ACCEPTED)
			return true;
	return false;
}

/* ---- the limit ---- */

static mono_t find_expiry(mono_t sent_at)
{
	return sent_at.ns ? mono_add_ms(sent_at, PROBE_WINDOW_MS) : MONO_ZERO;
}

mono_t probe_find_room(const struct probe_budget *b, bool is_urgent)
{
	return find_expiry(b->sent_at[is_urgent ? 0 : 1]);
}

void probe_spend(struct probe_budget *b, mono_t now)
{
	memmove(b->sent_at, b->sent_at + 1, (PROBE_BURST - 1) * sizeof(*b->sent_at));
	b->sent_at[PROBE_BURST - 1] = mono_add_ms(now, 1); /* never MONO_ZERO */
}

bool probe_is_idle(const struct probe_budget *b, mono_t now)
{
	return mono_reached(find_expiry(b->sent_at[PROBE_BURST - 1]), now);
}
