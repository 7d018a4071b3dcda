/* SPDX-License-Identifier: Apache-2.0 */
/* consequences_change.c: the consequences of a membership change. The blocking ones are added in the order in which
 * member.publish reports them. */
#include <stdlib.h>

#include "proto/base/buf.h"
#include "proto/diagnose/consequences.h"

static void predict_lockouts(struct consequences *list, const struct change_effect *e)
{
	char id[PEER_ID_TEXT_SIZE];

	if (e->omitted_count)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_OTHERS, SEVERITY_BLOCKING, NULL,
			"this node has no snapshot, and the change omits %zu known node%s (%s): it would replace any "
			"membership that they have",
			e->omitted_count, e->omitted_count == 1 ? "" : "s", peer_id_text(&e->first_omitted, id));
	if (e->is_isolated)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_OTHERS, SEVERITY_BLOCKING, NULL,
			"this node has no snapshot and has not contacted any other node yet: the change would "
			"replace any membership that other nodes have");
	if (e->removes_self)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_SELF, SEVERITY_BLOCKING, NULL,
			"this node would no longer be a member");
	if (e->removes_issuer)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_ISSUER, SEVERITY_BLOCKING, NULL,
			"the issuer of the current snapshot would no longer be a member");
	if (e->loses_quorum)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_QUORUM, SEVERITY_BLOCKING, NULL,
			"only %zu of %zu %s would be online, and %zu are needed", e->online, e->voters,
			e->voters < e->members ? "voters" : "members", e->quorum);
}

static void predict_lease_risks(struct consequences *list, const struct operation_change *ch)
{
	bool is_refused = lease_change_find_refusal(&ch->lease_risks, ch->uses_leases) != LEASE_REFUSAL_NONE;
	enum consequence_severity severity = is_refused ? SEVERITY_BLOCKING : SEVERITY_WARNING;

	if (ch->lease_risks.is_spreading)
		consequences_add(list, CONSEQUENCE_LEASES_SPREADING, severity, NULL,
			"the previous change has not reached a majority yet: until then, two nodes could hold one "
			"lease");
	if (ch->lease_risks.splits_majority)
		consequences_add(list, CONSEQUENCE_LEASES_MAJORITIES, severity, NULL,
			"too many members change at once: until all have the snapshot, two nodes could hold one lease");
	if (ch->lease_risks.needs_reset && ch->uses_leases)
		consequences_add(list, CONSEQUENCE_LEASES_RESET, SEVERITY_WARNING, NULL,
			"no quorum of the lease voters is online: --force resets them, and two nodes could hold one "
			"lease if the offline members are still running");
}

static bool removes_holder(const struct operation_change *ch, const struct lease_facts *l)
{
	if (peer_id_is_none(&l->holder))
		return false;
	for (size_t i = 0; i < ch->peer_count; i++)
		if (peer_id_eq(&ch->peers[i], &l->holder))
			return false;
	return true;
}

static void predict_removed_holders(struct consequences *list, const struct operation_change *ch,
	const struct node_facts *f)
{
	struct buf text = BUF_INIT; /* has no maximum, so printing cannot fail */
	size_t found = 0;

	for (size_t i = 0; i < f->lease_count; i++) {
		const struct lease_facts *l = &f->leases[i];

		if (!removes_holder(ch, l))
			continue;
		if (++found <= CONSEQUENCES_HOLDERS_NAMED)
			(void)buf_printf(&text, "%s%s holds %s '%s'", found > 1 ? ", " : "", l->holder_name,
				node_facts_find_service(f, l->name) ? "service" : "lease", l->name);
	}
	if (found > CONSEQUENCES_HOLDERS_NAMED)
		(void)buf_printf(&text, " (and %zu more)", found - CONSEQUENCES_HOLDERS_NAMED);
	if (found > 0)
		consequences_add(list, CONSEQUENCE_REMOVES_LEASE_HOLDER, SEVERITY_WARNING, NULL,
			"%s. Removing a holder interrupts its work%s%s", buf_cstr(&text), ch->is_plan ? ". " : "",
			ch->is_plan ? "To hand over first, run on the holder: p2posctl node drain --wait" : "");
	buf_deinit(&text);
}

void consequences_predict_change(struct consequences *list, const struct operation_change *ch,
	const struct node_facts *f)
{
	const struct change_effect *e = &ch->effect;

	if (ch->lacks_quorum)
		consequences_add(list, CONSEQUENCE_NO_QUORUM, SEVERITY_BLOCKING, NULL,
			"this node has no quorum, so the other members could make a conflicting change");
	if (change_find_lockout(e) != CHANGE_LOCKOUT_NONE)
		predict_lockouts(list, e);
	if (e->cut_off)
		consequences_add(list, CONSEQUENCE_REMOVES_ONLY_RELAY, SEVERITY_WARNING, NULL,
			"the change removes the only relay: %zu member%s would be cut off", e->cut_off,
			e->cut_off == 1 ? "" : "s");
	if (e->skew_ms)
		consequences_add(list, CONSEQUENCE_CLOCK_SKEW, SEVERITY_WARNING, NULL,
			"this node's clock is %.1f s %s the other members", (double)llabs(e->skew_ms) / 1000.0,
			e->skew_ms < 0 ? "behind" : "ahead of");
	predict_lease_risks(list, ch);
	if (e->tolerates_no_failure)
		consequences_add(list, CONSEQUENCE_NO_SPARE, SEVERITY_WARNING, NULL,
			"the cluster would tolerate no failure: losing one more %s would lose quorum",
			e->voters < e->members ? "voter" : "member");
	predict_removed_holders(list, ch, f);
	if (ch->revoked_invitations)
		consequences_add(list, CONSEQUENCE_REVOKES_INVITATIONS, SEVERITY_WARNING, NULL,
			"removing a member revokes the invitations that it issued: %zu %s still open",
			ch->revoked_invitations, ch->revoked_invitations == 1 ? "is" : "are");
}
