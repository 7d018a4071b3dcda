/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_io.c: the network and the disks of the lease simulator. */
#include "tests/lib/lease_sim_private.h"

#include <string.h>

#include "tests/lib/p2ptest.h"

#define ANSWER_MS 3000 /* the daemon gives a request up after so long */

/* ---- the network ---- */

static unsigned find_node(const struct lease_sim *s, const struct peer_id *id)
{
	unsigned i = 0;

	while (i < SIM_NODES && !peer_id_eq(&s->nodes[i].id, id))
		i++;
	assert_true(i < SIM_NODES);
	return i;
}

static int64_t draw_delay(struct lease_sim *s)
{
	int64_t ns = 100000 + (int64_t)sim_random(s, (uint64_t)(s->delay_ms * NS_PER_MS));

	return s->loss_percent && sim_random(s, 100) == 0 ? ns + (int64_t)sim_random(s, 2500) * NS_PER_MS : ns;
}

void sim_fail_request(struct lease_sim *s, const struct sim_event *request, unsigned sender, int err)
{
	sim_schedule(s, err == P2P_ERR_TIMEOUT ? ANSWER_MS * NS_PER_MS : NS_PER_MS,
		(struct sim_event){.kind = EVENT_ANSWER,
			.to = sender,
			.life = request->life,
			.id = request->id,
			.is_voters = request->is_voters,
			.is_value = request->is_value,
			.err = err});
}

static void transmit(struct lease_sim *s, struct sim_event e, struct bytes text)
{
	unsigned sender = e.kind == EVENT_REQUEST ? e.from : e.to;

	s->messages++;
	s->voters_messages += e.is_voters;
	if (s->cut[e.from][e.to] || sim_random(s, 100) < s->loss_percent)
		sim_fail_request(s, &e, sender, P2P_ERR_TIMEOUT);
	else if (text.len == 0)
		sim_fail_request(s, &e, sender, P2P_ERR_RESET);
	else
		assert_ok(buf_put(&sim_schedule(s, draw_delay(s), e)->text, text));
}

static struct lease_ask as_version_1(struct lease_ask a)
{
	memset(&a.version, 0, sizeof(a) - offsetof(struct lease_ask, version));
	return a;
}

void sim_send_request(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	const struct sim_node *n = &s->nodes[node];
	struct sim_event e = {.kind = EVENT_REQUEST,
		.from = node,
		.to = find_node(s, &d->peer),
		.life = n->life,
		.id = d->id,
		.is_voters = d->kind == LEASES_VOTERS_ASK,
		.is_value = d->kind == LEASES_VALUE_ASK};
	bool needs_version_2 =
		d->kind != LEASES_ASK || !peer_id_is_none(&d->ask.to) || !peer_id_is_none(&d->ask.origin);
	struct lease_ask ask = n->is_old || s->nodes[e.to].is_old ? as_version_1(d->ask) : d->ask;
	struct buf text = BUF_INIT;

	if (needs_version_2 && (n->is_old || s->nodes[e.to].is_old)) {
		sim_fail_request(s, &e, node, n->is_old || s->cut[node][e.to] ? P2P_ERR_TIMEOUT : P2P_ERR_UNSUPPORTED);
		return;
	}
	if (d->kind == LEASES_ASK)
		assert_ok(lease_ask_print(&text, &ask));
	transmit(s, e, d->kind == LEASES_ASK ? buf_bytes(&text) : d->text);
	buf_deinit(&text);
}

/* A reference holds the sender, its life and its request id. */
static uint64_t make_ref(const struct sim_event *e)
{
	return (uint64_t)e->from << 56 | (uint64_t)e->life << 40 | e->id;
}

void sim_send_answer(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	const struct sim_event e = {.kind = EVENT_ANSWER,
		.from = node,
		.to = (unsigned)(d->id >> 56),
		.life = (unsigned)(d->id >> 40) & 0xFFFF,
		.id = d->id & ((UINT64_C(1) << 40) - 1),
		.is_voters = d->kind == LEASES_VOTERS_ANSWER,
		.is_value = d->kind == LEASES_VALUE_ANSWER};
	struct lease_answer a = d->answer;
	struct buf text = BUF_INIT;
	struct voters_message *m;

	if (s->nodes[node].is_old || s->nodes[e.to].is_old)
		memset(&a.version, 0, sizeof(a) - offsetof(struct lease_answer, version));
	if (s->bug == SIM_BUG_DOUBLE_PROMISE && a.vote == LEASE_HELD)
		a.vote = LEASE_YES;
	if (d->kind == LEASES_ANSWER) {
		assert_ok(lease_answer_print(&text, &a));
	} else if (s->bug >= SIM_BUG_NO_IMPORT && e.is_voters && voters_message_parse(d->text, &m) == 0) {
		*(s->bug == SIM_BUG_NO_IMPORT ? &m->export_count : &m->value_count) = 0;
		assert_ok(voters_message_print(&text, m));
		voters_message_free(m);
	} else {
		assert_ok(buf_put(&text, d->text));
	}
	transmit(s, e, buf_bytes(&text));
	buf_deinit(&text);
}

void sim_send(struct lease_sim *s, unsigned from, unsigned to, bool is_voters, struct bytes text)
{
	transmit(s, (struct sim_event){.kind = EVENT_REQUEST, .from = from, .to = to, .id = 1, .is_voters = is_voters},
		text);
}

void sim_handle_request(struct lease_sim *s, const struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->to];
	struct lease_ask ask;

	if (e->is_voters || e->is_value) {
		(e->is_value ? leases_value_asked : leases_voters_asked)(
			n->leases, make_ref(e), &s->nodes[e->from].id, buf_bytes(&e->text), CLOCKS(s, n));
		return;
	}
	assert_ok(lease_ask_parse(buf_bytes(&e->text), &ask));
	leases_asked(n->leases, make_ref(e), &s->nodes[e->from].id, &ask, CLOCKS(s, n));
}

void sim_handle_answer(struct lease_sim *s, const struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->to];
	struct lease_answer answer;

	if (e->is_voters || e->is_value) {
		(e->is_value ? leases_value_answered : leases_voters_answered)(
			n->leases, e->id, e->err, buf_bytes(&e->text), CLOCKS(s, n));
		return;
	}
	if (!e->err)
		assert_ok(lease_answer_parse(buf_bytes(&e->text), &answer));
	leases_answered(n->leases, e->id, e->err, e->err ? NULL : &answer, CLOCKS(s, n));
}

/* ---- disks ---- */

void sim_start_write(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	struct sim_node *n = &s->nodes[node];
	struct sim_event *e;

	n->disk_free_at =
		(n->disk_free_at > s->now ? n->disk_free_at : s->now) + 50000 + (int64_t)sim_random(s, 4 * NS_PER_MS);
	e = sim_schedule(s, n->disk_free_at - s->now,
		(struct sim_event){.kind = EVENT_STORED,
			.to = node,
			.life = n->life,
			.id = d->id,
			.is_voters = d->kind == LEASES_STORE_VOTERS,
			.is_value = d->kind == LEASES_STORE_VALUE,
			.kept = d->kept});
	memcpy(e->kept.name, e->is_value ? d->name : d->kept.name, sizeof(d->name));
	assert_ok(buf_put(&e->text, d->text));
}

void sim_finish_write(struct lease_sim *s, const struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->to];
	struct sim_disk *disk = &n->disk;
	size_t i = 0;

	if (!n->disk_fails && e->is_voters && !n->is_old) {
		buf_truncate(&disk->record, 0);
		assert_ok(buf_put(&disk->record, buf_bytes(&e->text)));
		n->origin = LEASES_ORIGIN_STORED;
	} else if (!n->disk_fails && e->is_value) {
		struct buf *row = &disk->values[strcmp(e->kept.name, sim_names[0]) != 0];

		buf_truncate(row, 0);
		assert_ok(buf_put(row, buf_bytes(&e->text)));
	} else if (!n->disk_fails && !e->is_voters) {
		while (i < disk->count && strcmp(disk->names[i].name, e->kept.name) != 0)
			i++;
		assert_true(i <= SIM_NAMES);
		disk->count += i == disk->count;
		disk->names[i] = e->kept;
		if (n->is_old)
			memset(&disk->names[i].is_detailed, 0,
				sizeof(e->kept) - offsetof(struct leases_kept, is_detailed));
	}
	leases_stored(n->leases, e->id, !n->disk_fails, CLOCKS(s, n));
}
