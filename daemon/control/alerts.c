/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/alerts.h"

#include <stdio.h>
#include <string.h>

#include "daemon/control/shape.h"
#include "proto/base/text.h"
#include "proto/diagnose/problem.h"
#include "proto/trust/admin_record.h"

#define DAY_SEC 86400

/* The view says whether clocks are still off, and whether a key is still used twice. */
static bool is_over(const struct alert *x, const struct core_view *view, wall_t now)
{
	if (problem_parse(x->kind) == PROBLEM_IDENTITY_CONFLICT)
		return view->duplicates == 0;
	if (problem_parse(x->kind) == PROBLEM_CLOCK_SKEW && !view->clocks_off)
		return true;
	return now.sec - x->at.sec >= ALERTS_SHOWN_SEC;
}

void alerts_note(struct alerts *a, const char *kind, const char *text, wall_t at)
{
	size_t drop = a->count; /* the entry that makes room */

	for (size_t i = 0; i < a->count; i++)
		if (strncmp(a->kept[i].kind, kind, sizeof(a->kept[i].kind) - 1) == 0)
			drop = i;
	if (drop == a->count && a->count == ALERTS_KEPT)
		drop = 0;
	if (drop < a->count) {
		a->count--;
		memmove(&a->kept[drop], &a->kept[drop + 1],
			(a->count - drop) * sizeof(a->kept[0]));
	}
	(void)text_copy(a->kept[a->count].kind, sizeof(a->kept[0].kind), bytes_str(kind));
	(void)text_copy(a->kept[a->count].text, sizeof(a->kept[0].text), bytes_str(text));
	a->kept[a->count++].at = at;
}

static void add(struct view_alerts *list, const char *kind, const char *text, wall_t since)
{
	view_add_alert(list, kind, NULL, shape_text(text))->since = since;
}

/* The last alert needs no action, whatever the level of its problem. */
static void mark_informational(struct view_alerts *list)
{
	list->at[list->count - 1].is_informational = true;
}

/* A recorded alert stays for a day, but must not keep the verdict at a warning once the cause is gone. */
static bool needs_action(const struct alert *x, const struct core_view *view)
{
	const enum problem_id id = problem_parse(x->kind);

	if (id == PROBLEM_IDENTITY_CONFLICT) /* is_over() ends it */
		return true;
	if (id == PROBLEM_CLOCK_SKEW) /* of a peer, which has its own warning */
		return false;
	/* add_standing() has the present state of these. */
	if (id == PROBLEM_ADMIN_PROOF_EXPIRED || id == PROBLEM_MEMBER_INVALID)
		return false;
	/* The others are about a snapshot, and the next one settles them. */
	return wall_cmp(x->at, view->applied_at) >= 0;
}

static void add_proof(struct view_alerts *list, const struct core_view *view, wall_t now)
{
	const struct admin_proof *proof = &view->snapshot->proof;
	int64_t days = (proof->valid_to.sec - now.sec) / DAY_SEC;
	/* Such a proof is meant to expire, and the membership outlives it. */
	const bool is_short_lived = (proof->valid_to.sec - proof->valid_from.sec) / DAY_SEC <= ALERTS_PROOF_DAYS;
	char text[160];

	if (admin_proof_is_empty(proof))
		return;
	if (view->proof_now == ADMIN_PROOF_EXPIRED) {
		add(list, "admin_proof_expired",
			"the admin proof has expired: the membership stays valid, but this proof can no longer sign "
			"changes",
			proof->valid_to);
		if (is_short_lived)
			mark_informational(list);
	} else if (view->proof_now == ADMIN_PROOF_OK && days < ALERTS_PROOF_DAYS) {
		(void)snprintf(text, sizeof(text), "the admin proof expires in %lld days",
			(long long)days);
		add(list, "admin_proof_ends", text, WALL_ZERO);
		if (is_short_lived || admin_state_at(proof, now) != ADMIN_EXPIRING)
			mark_informational(list);
	}
}

static void add_standing(struct view_alerts *list, const struct core_view *view, wall_t now)
{
	char text[160];

	if (view->snapshot)
		add_proof(list, view, now);
	if (view->snapshot && view->snapshot->odd_count > 0) {
		(void)snprintf(text, sizeof(text),
			"%zu entries of the snapshot are invalid and can never be online",
			view->snapshot->odd_count);
		add(list, "member_invalid", text, WALL_ZERO);
	}
	if (view->insecure)
		add(list, "insecure_accept_any_issuer",
			"snapshots from ANY issuer are accepted: insecure_accept_any_issuer is set",
			WALL_ZERO);
	if (view->single_source)
		add(list, "single_source",
			"the first membership snapshot came from a single source, and no other member has confirmed "
			"it yet",
			WALL_ZERO);
	if (view->self_doubt)
		add(list, "self_doubt",
			view->just_stalled
				? "this node recently stalled, so it waits longer before it declares a member dead"
				: "many connections stopped responding at once: the problem may be on this node",
			WALL_ZERO);
	if (view->has_skew && (view->skew_ms > 2000 || view->skew_ms < -2000)) {
		(void)snprintf(text, sizeof(text), "this node's clock is %lld ms %s the other members",
			(long long)(view->skew_ms < 0 ? -view->skew_ms : view->skew_ms),
			view->skew_ms < 0 ? "behind" : "ahead of");
		add(list, "clock_skew", text, WALL_ZERO);
	}
}

void alerts_list(
	const struct alerts *a, const struct core_view *view, wall_t now, struct view_alerts *list, json_t *notes)
{
	add_standing(list, view, now);
	for (size_t i = a->count; i-- > 0;) {
		if (is_over(&a->kept[i], view, now))
			continue;
		add(list, a->kept[i].kind, a->kept[i].text, a->kept[i].at);
		if (!needs_action(&a->kept[i], view))
			mark_informational(list);
		/* A clock that is off at this moment is explained with its present numbers. */
		if (a->kept[i].text[0] && !(view->has_skew && problem_parse(a->kept[i].kind) == PROBLEM_CLOCK_SKEW))
			json_array_append(notes, list->at[list->count - 1].text);
	}
}
