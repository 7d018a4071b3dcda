/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/change_sim.h"

static struct sequencer_facts collect_facts(struct lease_sim *s, unsigned node)
{
	const struct sim_node *n = &s->nodes[node];
	struct sequencer_facts f = {.core = town_core(s->town, node), .wall = sim_wall(s, n), .now = sim_mono(s, n)};

	leases_status(n->leases, &f.leases);
	return f;
}

void sim_start_change(
	struct lease_sim *s, unsigned node, struct sim_publisher *p, const struct snapshot *snapshot, enum sequencer_mode mode)
{
	const struct sequencer_facts f = collect_facts(s, node);
	const struct sequencer_change change = {.mode = mode,
		.base = snapshot_stamp(core_snapshot(f.core)),
		.next = snapshot_stamp(snapshot),
		.expects_quorum = true,
		.received_at = f.now};

	p->snapshot = snapshot;
	sequencer_start(&p->sequencer, &change, &f);
}

bool sim_step_change(struct lease_sim *s, unsigned node, struct sim_publisher *p)
{
	const struct sequencer_facts f = collect_facts(s, node);
	const struct town_verdict verdict = town_verdict(s->town, p->verdict_token);

	if (p->sequencer.state == SEQUENCER_APPLYING && verdict.known)
		sequencer_note_verdict(&p->sequencer, verdict.applied, f.now);
	switch (sequencer_step(&p->sequencer, &f)) {
	case SEQUENCER_WAIT: break;
	case SEQUENCER_USE_VALUE:
		p->sequencer.op.id = p->op_id = ++s->membership_ops;
		sim_use_membership_value(s, node, &p->sequencer.op);
		break;
	case SEQUENCER_SYNC: town_sync(s->town, node); break;
	case SEQUENCER_APPLY: p->verdict_token = town_publish(s->town, node, p->snapshot); break;
	case SEQUENCER_DONE: p->op_id = 0; return true;
	}
	return false;
}

void sim_note_change_value(struct lease_sim *s, unsigned node, struct sim_publisher *p, const struct leases_decision *d)
{
	if (d->id == p->op_id)
		sequencer_note_value(&p->sequencer, d->outcome, d->text, sim_mono(s, &s->nodes[node]));
}
