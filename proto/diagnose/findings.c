/* SPDX-License-Identifier: Apache-2.0 */
/* findings.c: what was seen of this node and of what others sent it. What follows from it, and in which
 * order it is told, is in causes.c. */
#include "proto/diagnose/findings_parts.h"

#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/diagnose/problem.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>

#define REFUSAL_SEC  3600  /* a list that was refused is told of for so long */
#define GUESTS_SEC   600   /* …and guests that were turned away */
#define STARVED_SEC  600   /* …and a lack of descriptors */
#define EVENT_SEC    86400 /* equivocation stays a finding for a day */
#define SKEW_MS_TOLD 2000
#define BEGINS_MS    2000

/* What was seen of this node: speaks for and against everything else. */
static uint32_t findings_signs(const struct core *c, const struct core_view *v, const struct core_details *d,
	mono_t now)
{
	uint32_t signs = v->is_member ? SYMPTOM_CONFIGURED : 0;
	struct core_peer p;

	if (d->uptime_ms < BEGINS_MS)
		signs |= SYMPTOM_STARTING;
	if (v->self_doubt)
		signs |= SYMPTOM_LOCAL_PROBLEM;
	for (bool more = core_peer_first(c, now, &p); more; more = core_peer_next(c, now, &p))
		if (p.conn.klass != CORE_REFUSED && !p.conn.is_silent)
			return signs | SYMPTOM_CONNECTED;
	return signs;
}

void finding_name(struct findings *f, enum cause_id id, uint32_t signs, const struct cause_args *w)
{
	const struct cause *cause = cause_get(id);
	struct cause_args named = *w;
	struct finding *x;
	size_t len;

	if (f->count == FINDINGS_MAX || !cause_applies(id, signs | cause->symptoms))
		return;
	assert(f->count < FINDINGS_MAX);
	x = &f->list[f->count++];
	x->id = id;
	x->cause = cause->word;
	cause_format(x->text, sizeof(x->text), cause->text, w);
	named.i = f->self;
	cause_format(x->remedy, sizeof(x->remedy), cause->where ? cause->where : "", &named);
	len = strlen(x->remedy);
	cause_format(x->remedy + len, sizeof(x->remedy) - len, cause->fix ? cause->fix : "", &named);
}

/* ---- the machine ---- */

static void look_at_machine(
	const struct core_surroundings *a, uint32_t signs, wall_t wall, struct findings *f)
{
	const struct cause_args none = {0};

	if (a->is_disk_full)
		finding_name(f, CAUSE_DISK_FULL, signs, &none);
	if (!wall_is_zero(a->starved_at) &&
		wall_diff_ms(wall, a->starved_at) < STARVED_SEC * 1000LL)
		finding_name(f, CAUSE_NO_DESCRIPTORS, signs, &none);
}

/* ---- what others sent ---- */

static const struct core_alert *newest(
	const struct core_surroundings *a, enum problem_id id, int64_t within_sec, wall_t wall)
{
	for (size_t i = 0; i < a->alert_count; i++)
		if (problem_parse(a->alerts[i].code) == id && wall_diff_ms(wall, a->alerts[i].at) < within_sec * 1000)
			return &a->alerts[i];
	return NULL;
}

static void name_alert(struct findings *f, enum cause_id id, uint32_t signs, const struct core_alert *x)
{
	if (x)
		finding_name(f, id, signs, &(struct cause_args){.s = x->text});
}

static void look_at_alerts(const struct core_view *v, const struct core_surroundings *a, uint32_t signs,
	wall_t wall, struct findings *f)
{
	const struct core_alert *refused = newest(a, PROBLEM_LIST_REFUSED, REFUSAL_SEC, wall),
				*lost = newest(a, PROBLEM_CHANGE_LOST, EVENT_SEC, wall);

	if (v->duplicates > 0)
		name_alert(f, CAUSE_IDENTITY_CONFLICT, signs, newest(a, PROBLEM_IDENTITY_CONFLICT, EVENT_SEC, wall));
	name_alert(f, CAUSE_EQUIVOCATION, signs, newest(a, PROBLEM_EQUIVOCATION, EVENT_SEC, wall));
	/* With the next list it was seen, or is history. */
	if (lost && wall_cmp(lost->at, v->applied_at) >= 0)
		name_alert(f, CAUSE_CHANGE_LOST, signs, lost);
	/* One that was handed in here and did not get as far as the core. */
	if (refused && wall_cmp(refused->at, v->applied_at) > 0)
		name_alert(f, CAUSE_LIST_REFUSED, signs, refused);
}

static enum cause_id cause_of_refusal(const struct accept_rejection *r)
{
	if (r->has_later_key)
		return CAUSE_OUTDATED_KEY;
	switch (r->why) {
	case SNAPSHOT_CLUSTER_MISMATCH: return CAUSE_WRONG_CLUSTER_ID;
	case SNAPSHOT_PROOF_SIGNATURE:
	case SNAPSHOT_SIGNATURE: return CAUSE_WRONG_SYSTEM_KEY;
	case SNAPSHOT_FUTURE: return CAUSE_SNAPSHOT_FROM_FUTURE;
	case SNAPSHOT_PROOF_NOT_YET_VALID: return CAUSE_PROOF_BEGINS_LATER;
	case SNAPSHOT_PROOF_EXPIRED: return CAUSE_PROOF_WAS_OVER;
	case SNAPSHOT_PROOF_WINDOW:
		return wall_cmp(r->issued_at, r->proof_from) < 0 ? CAUSE_SIGNED_TOO_EARLY
								 : CAUSE_SIGNED_TOO_LATE;
	default: return CAUSE_LIST_REFUSED; /* the other reasons say enough themselves */
	}
}

static void look_at_refused(const struct core_details *d, const struct core_view *v, uint32_t signs,
	wall_t wall, struct findings *f)
{
	const struct accept_rejection *r = d->rejection;
	enum cause_id id = cause_of_refusal(r);
	char at[RFC3339_SIZE], here[RFC3339_SIZE];
	wall_t when = id == CAUSE_SNAPSHOT_FROM_FUTURE ? r->issued_at
		      : id == CAUSE_PROOF_WAS_OVER || id == CAUSE_SIGNED_TOO_LATE ? r->proof_to
										  : r->proof_from;

	if (r->why == SNAPSHOT_OK || wall_diff_ms(wall, r->at) > REFUSAL_SEC * 1000LL ||
		wall_cmp(v->applied_at, r->at) > 0)
		return;
	finding_name(f, id, signs,
		&(struct cause_args){.s = id == CAUSE_WRONG_CLUSTER_ID ? r->cluster_id
									: snapshot_reason_text(r->why),
			.q = d->cluster_id,
			.t = rfc3339_text(when, at),
			.u = rfc3339_text((wall_t){wall.sec, 0}, here)});
}

/* ---- this node ---- */

static void look_at_clock(const struct core_view *v, uint32_t signs, struct findings *f)
{
	int64_t off = v->skew_ms < 0 ? -v->skew_ms : v->skew_ms;
	char text[32];

	if (!v->has_skew || off <= SKEW_MS_TOLD)
		return;
	(void)snprintf(text, sizeof(text), "%.1f", (double)off / 1000.0);
	finding_name(f, v->skew_ms < 0 ? CAUSE_CLOCK_BEHIND : CAUSE_CLOCK_AHEAD, signs,
		&(struct cause_args){.s = text});
}

static void look_at_proof(
	const struct core_details *d, const struct core_view *v, uint32_t signs, struct findings *f)
{
	char at[RFC3339_SIZE];

	if (!v->snapshot || !d->has_system_key)
		return;
	if (v->proof_now == ADMIN_PROOF_EXPIRED)
		finding_name(f, CAUSE_PROOF_EXPIRED, signs,
			&(struct cause_args){.t = rfc3339_text(v->snapshot->proof.valid_to, at)});
	else if (v->proof_now == ADMIN_PROOF_NOT_YET_VALID)
		finding_name(f, CAUSE_PROOF_NOT_YET_VALID, signs,
			&(struct cause_args){.t = rfc3339_text(v->snapshot->proof.valid_from, at)});
}

/* On an outdated node, the other findings would advise to sign its old membership again. */
static void look_at_membership(
	const struct core_details *d, const struct core_view *v, uint32_t signs, wall_t wall, struct findings *f)
{
	char at[RFC3339_SIZE], here[RFC3339_SIZE];

	switch (v->outdated) {
	case CORE_OUTDATED_KEY: finding_name(f, CAUSE_OUTDATED_KEY, signs, &(struct cause_args){0}); break;
	case CORE_OUTDATED_PROOF: finding_name(f, CAUSE_OUTDATED_PROOF, signs, &(struct cause_args){0}); break;
	case CORE_OUTDATED_DATE:
		if (wall_cmp(v->snapshot->issued_at, wall) > 0) /* the others have rejected this node's */
			finding_name(f, CAUSE_SNAPSHOT_FROM_FUTURE, signs,
				&(struct cause_args){.t = rfc3339_text(v->snapshot->issued_at, at),
					.u = rfc3339_text((wall_t){wall.sec, 0}, here)});
		else
			look_at_refused(d, v, signs, wall, f);
		break;
	case CORE_UP_TO_DATE:
		look_at_refused(d, v, signs, wall, f);
		look_at_proof(d, v, signs, f);
		break;
	}
}

static void look_at_removal(const struct core_view *v, uint32_t signs, struct findings *f)
{
	char self[PEER_ID_TEXT_SIZE], issuer[PEER_ID_TEXT_SIZE], at[RFC3339_SIZE];

	if (!v->snapshot || !v->was_removed)
		return;
	finding_name(f, CAUSE_REMOVED, signs,
		&(struct cause_args){.t = rfc3339_text(v->snapshot->issued_at, at),
			.q = peer_id_text(&v->snapshot->issuer, issuer),
			.p = peer_id_text(&v->self, self)});
}

static void look_at_guests(const struct core_details *d, uint32_t signs, wall_t wall, struct findings *f)
{
	if (!wall_is_zero(d->guests_full_at) &&
		wall_diff_ms(wall, d->guests_full_at) <= GUESTS_SEC * 1000LL)
		finding_name(f, CAUSE_GUESTS_FULL, signs, &(struct cause_args){.n = d->guests_max});
}

/* ---- the way into a cluster ---- */

static void look_at_dns(const struct core_surroundings *a, uint32_t signs, struct findings *f)
{
	bool has_fault = a->doh_fault && *a->doh_fault;
	char why[256];

	if (!a->dns_failed || a->txt_skipped)
		return;
	(void)snprintf(why, sizeof(why), "%s%s%s", err_text(a->dns_err), has_fault ? "; over HTTPS: " : "",
		has_fault ? a->doh_fault : "");
	finding_name(f, CAUSE_DNS_FAILED, signs, &(struct cause_args){.a = a->dns_failed, .s = why});
}

static void look_at_mismatch(const struct core_details *d, uint32_t signs, wall_t wall, struct findings *f)
{
	char addr[MADDR_TEXT_MAX + 1], id[PEER_ID_TEXT_SIZE];

	if (d->mismatch.addr.len == 0 || wall_diff_ms(wall, d->mismatch.at) > REFUSAL_SEC * 1000LL)
		return;
	finding_name(f, CAUSE_OTHER_PEER_ID, signs,
		&(struct cause_args){.a = maddr_text(&d->mismatch.addr, addr),
			.p = peer_id_text(&d->mismatch.expected, id)});
}

void findings_make(const struct core *c, const struct core_view *v,
	const struct core_surroundings *around, wall_t wall, mono_t now, struct findings *ret)
{
	const struct core_surroundings nothing = {.bootstrap_entries = 1, .starved_at = WALL_ZERO};
	const struct core_surroundings *a = around ? around : &nothing;
	struct findings *f = ret;
	struct core_details d;
	uint32_t signs;

	core_inspect(c, now, &d);
	signs = findings_signs(c, v, &d, now);
	f->count = 0;
	f->self = core_name(c, &v->self) ? core_name(c, &v->self) : "this node";
	look_at_machine(a, signs, wall, f);
	look_at_removal(v, signs, f);
	look_at_alerts(v, a, signs, wall, f);
	look_at_clock(v, signs, f);
	if (a->lacks_system_key)
		finding_name(f, CAUSE_OUTDATED_KEY, signs, &(struct cause_args){0});
	else
		look_at_membership(&d, v, signs, wall, f);
	findings_check_proxy(c, a, signs, now, f);
	look_at_mismatch(&d, signs, wall, f);
	look_at_dns(a, signs, f);
	way_seeds(c, d.seeds, a, signs, now, f);
	way_members(c, a, signs, now, f);
	way_losses(c, signs, f);
	way_udp(c, signs, f);
	look_at_guests(&d, signs, wall, f);
}
