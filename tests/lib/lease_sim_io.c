/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_io.c: drives the lease module of a simulated node, as daemon/lease/drive.c drives the real one. */
#include "tests/lib/lease_sim_private.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/cluster/restore.h"
#include "proto/lease/suspend.h"
#include "tests/lib/p2ptest.h"

#define SYNC_MS 1000 /* the shortest interval between two pulls that the lease module causes */

/* ---- requests of this node ---- */

static void count_message(struct lease_sim *s, bool is_voters)
{
	s->messages++;
	s->voters_messages += is_voters;
}

static void trace_message(const struct lease_sim *s, unsigned from, unsigned to, struct bytes text)
{
	if (s->traces && text.len)
		printf("%.3f %u>%u %.*s%s", (double)s->now / 1e9, from, to, (int)text.len, (const char *)text.at,
			text.at[text.len - 1] == '\n' ? "" : "\n");
}

/* Replaces the last digit of some numbers, so that they often equal or just miss the right ones. */
static void falsify_tokens(struct lease_sim *s, struct buf *text)
{
	static const char *const keys[] = {"token\":", "round\":", "granted\":", "released\":"};

	for (size_t k = 0; s->bug == SIM_BUG_WRONG_TOKENS && text->len && k < sizeof(keys) / sizeof(keys[0]); k++) {
		uint8_t *at = text->data, *end = at + text->len;

		while ((at = memmem(at, (size_t)(end - at), keys[k], strlen(keys[k]))) != NULL) {
			while (*at != ',' && *at != '}')
				at++;
			if (sim_random(s, 4) == 0)
				at[-1] = (uint8_t)('0' + sim_random(s, 10));
		}
	}
}

void sim_deliver_answer(struct lease_sim *s, unsigned node, const struct town_request *r, int err)
{
	struct sim_node *n = &s->nodes[node];
	struct lease_answer answer;

	sim_read_clock(s);
	if (!r->id) /* of sim_send() */
		return;
	trace_message(s, r->peer, node, r->text);
	switch (r->protocol) {
	case TOWN_LEASE:
	case TOWN_LEASE_FORWARD:
		if (!err)
			assert_ok(lease_answer_parse(r->text, &answer));
		sim_trace_answer(node, r, err, &answer);
		leases_answered(n->leases, r->id, err, err ? NULL : &answer, CLOCKS(s, n));
		break;
	case TOWN_LEASE_VOTERS:
		sim_trace_answer(node, r, err, NULL);
		leases_voters_answered(n->leases, r->id, err, r->text, CLOCKS(s, n));
		break;
	case TOWN_LEASE_VALUE:
		sim_trace_answer(node, r, err, NULL);
		leases_value_answered(n->leases, r->id, err, r->text, CLOCKS(s, n));
		break;
	case TOWN_SERVICES:
		if (!err)
			registry_read_answer(n->registry, r->id, r->text);
		registry_sent(n->registry, r->id, err == 0, sim_mono(s, n));
		n->is_registry_due = true;
		break;
	case TOWN_CHANNEL: channels_closed(n->channels, r->id, err); break;
	}
}

static void on_response(void *arg, unsigned node, const struct town_request *r, int err)
{
	sim_deliver_answer(arg, node, r, err);
}

static enum town_protocol choose_protocol(const struct leases_decision *d)
{
	if (d->kind != LEASES_ASK)
		return d->kind == LEASES_VOTERS_ASK ? TOWN_LEASE_VOTERS : TOWN_LEASE_VALUE;
	return channel_kind_of(&d->ask) == CHANNEL_LEASE ? TOWN_LEASE : TOWN_LEASE_FORWARD;
}

/* Returns false if the request needs a stream of its own. */
static bool send_on_channel(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	unsigned peer = sim_find_node(s, &d->peer);
	uint64_t conn = town_find_conn(s->town, node, peer);
	struct buf text = BUF_INIT;
	struct channel_request r;

	if (!conn || d->kind == LEASES_VOTERS_ASK || !s->has_cores || s->nodes[node].is_foreign)
		return false;
	r = channel_request_of(d, conn, &text);
	channels_send(s->nodes[node].channels, &r, sim_mono(s, &s->nodes[node]));
	count_message(s, false);
	buf_deinit(&text);
	return true;
}

static void send_request(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	struct town_request r = {.protocol = choose_protocol(d), .peer = sim_find_node(s, &d->peer), .id = d->id};
	struct buf text = BUF_INIT;
	int err;

	/* As daemon/lease/drive.c does. Two voters that are being demoted have no connection otherwise. */
	if (s->has_cores && d->kind == LEASES_VOTERS_ASK &&
		leases_need_conn(s->nodes[node].leases, &d->peer, sim_mono(s, &s->nodes[node])))
		core_request_conn(town_core(s->town, node), &d->peer, town_now(s->town));
	if (send_on_channel(s, node, d))
		return;
	if (d->kind == LEASES_ASK) {
		assert_ok(lease_ask_print(&text, &d->ask));
	} else {
		assert_ok(buf_put(&text, d->text));
		falsify_tokens(s, &text);
	}
	r.text = buf_bytes(&text);
	if (s->nodes[node].is_foreign)
		r.peer = NET_NOWHERE;
	else
		count_message(s, r.protocol == TOWN_LEASE_VOTERS);
	err = town_send_request(s->town, node, &r);
	r.text = BYTES_NONE;
	if (err)
		on_response(s, node, &r, err);
	buf_deinit(&text);
}

void sim_send(struct lease_sim *s, unsigned from, unsigned to, bool is_voters, struct bytes text)
{
	sim_apply_faults(s);
	count_message(s, is_voters);
	assert_ok(town_send_request(s->town, from,
		&(struct town_request){
			.protocol = is_voters ? TOWN_LEASE_VOTERS : TOWN_LEASE, .peer = to, .text = text}));
}

/* ---- requests of other nodes ---- */

void sim_deliver_request(struct lease_sim *s, unsigned node, const struct town_request *r)
{
	struct sim_node *n = &s->nodes[node];
	const struct peer_id *from = &s->nodes[r->peer].id;
	uint64_t ref = r->id * SIM_NODES + r->peer; /* the trace of the answer names the sender */
	struct lease_ask ask;

	sim_read_clock(s);
	trace_message(s, r->peer, node, r->text);
	if (n->is_foreign) {
		town_respond(s->town, node, r->id, P2P_ERR_UNSUPPORTED, BYTES_NONE);
		return;
	}
	switch (r->protocol) {
	case TOWN_LEASE:
	case TOWN_LEASE_FORWARD:
		assert_ok(lease_ask_parse(r->text, &ask));
		leases_asked(n->leases, ref, from, &ask, CLOCKS(s, n));
		break;
	case TOWN_LEASE_VOTERS: leases_voters_asked(n->leases, ref, from, r->text, CLOCKS(s, n)); break;
	case TOWN_LEASE_VALUE: leases_value_asked(n->leases, ref, from, r->text, CLOCKS(s, n)); break;
	case TOWN_SERVICES: sim_receive_records(s, node, r); break;
	case TOWN_CHANNEL: break; /* its requests arrive as data */
	}
}

static void on_request(void *arg, unsigned node, const struct town_request *r)
{
	sim_deliver_request(arg, node, r);
}

static void send_answer(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	bool is_voters = d->kind == LEASES_VOTERS_ANSWER;
	struct lease_answer a = d->answer;
	struct buf text = BUF_INIT;
	struct voters_message *m;

	if (s->bug == SIM_BUG_DOUBLE_PROMISE && a.vote == LEASE_HELD)
		a.vote = LEASE_YES;
	if (d->kind == LEASES_ANSWER) {
		assert_ok(lease_answer_print(&text, &a));
	} else if (s->bug >= SIM_BUG_NO_IMPORT && is_voters && voters_message_parse(d->text, &m) == 0) {
		*(s->bug == SIM_BUG_NO_IMPORT ? &m->export_count : &m->value_count) = 0;
		assert_ok(voters_message_print(&text, m));
		voters_message_free(m);
	} else {
		assert_ok(buf_put(&text, d->text));
		falsify_tokens(s, &text);
	}
	count_message(s, is_voters);
	if (d->id / SIM_NODES & SIM_CHANNEL_REF)
		sim_answer_on_channel(s, node, d->id / SIM_NODES, buf_bytes(&text));
	else
		town_respond(s->town, node, d->id / SIM_NODES, text.len ? 0 : P2P_ERR_RESET, buf_bytes(&text));
	buf_deinit(&text);
}

/* ---- the disk ---- */

static void start_write(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	uint64_t id = d->id << 1 | (d->kind == LEASES_STORE_VOTERS); /* the last bit marks the voter state */
	struct leases_kept kept = d->kept;
	char key[TOWN_KEY_SIZE];

	trace_message(s, node, node, d->text);
	if (d->kind == LEASES_STORE_VOTERS) {
		town_write_row(s->town, node, ROW_VOTERS, d->text, id);
	} else if (d->kind == LEASES_STORE_VALUE) {
		(void)snprintf(key, sizeof(key), ROW_VALUE "%s", d->name);
		town_write_row(s->town, node, key, d->text, id);
	} else {
		(void)snprintf(key, sizeof(key), ROW_LEASE "%s", kept.name);
		town_write_row(s->town, node, key, kept.token ? bytes_of(&kept, sizeof(kept)) : BYTES_NONE, id);
	}
}

static void on_written(void *arg, unsigned node, uint64_t id, bool ok)
{
	struct lease_sim *s = arg;
	struct sim_node *n = &s->nodes[node];

	sim_read_clock(s);
	if (ok && id & 1)
		n->origin = LEASES_ORIGIN_STORED;
	leases_stored(n->leases, id >> 1, ok, CLOCKS(s, n));
}

/* ---- decisions and timers ---- */

/* Timers cannot be cancelled. So a new one is set only for an earlier deadline, and one that fires early sets the next.
 */
static void arm_timer(struct lease_sim *s, unsigned node, uint32_t what, mono_t at)
{
	struct sim_node *n = &s->nodes[node];
	int64_t us;

	if (mono_is_never(at))
		return;
	us = ((int64_t)((double)(at.ns - n->mono_offset) / n->rate) - s->now) / 1000 + 2;
	us = us < 1 ? 1 : us;
	if (n->timer_at[what] && n->timer_at[what] <= s->now + us * 1000)
		return;
	n->timer_at[what] = s->now + us * 1000;
	town_set_timer(s->town, node, us, what);
}

static void on_timer(void *arg, unsigned node, uint32_t what)
{
	struct lease_sim *s = arg;
	struct sim_node *n = &s->nodes[node];

	sim_read_clock(s);
	if (what >= TIMER_STOPPED) {
		sim_finish_stop(s, node, what - TIMER_STOPPED);
		return;
	}
	if (s->now < n->timer_at[what])
		return;
	n->timer_at[what] = 0;
	if (what == TIMER_REGISTRY) {
		n->is_registry_due = true;
	} else if (what == TIMER_CHANNELS) {
		channels_tick(n->channels, sim_mono(s, n));
	} else if (mono_reached(leases_deadline(n->leases), sim_mono(s, n))) {
		leases_tick(n->leases, CLOCKS(s, n));
		n->ticks++;
		/* A deadline that stays in the past would make the daemon spin. */
		assert_true(++n->overdue_ticks < 20);
	}
}

/* Returns whether the module has asked for a sync. */
static bool execute_decisions(struct lease_sim *s, unsigned node)
{
	bool needs_sync = false;
	struct leases_decision d;

	while (leases_next(s->nodes[node].leases, &d)) {
		sim_trace_decision(s, node, &d);
		if (d.kind == LEASES_ASK || d.kind == LEASES_VOTERS_ASK || d.kind == LEASES_VALUE_ASK)
			send_request(s, node, &d);
		else if (d.kind == LEASES_ANSWER || d.kind == LEASES_VOTERS_ANSWER || d.kind == LEASES_VALUE_ANSWER)
			send_answer(s, node, &d);
		else if (d.kind == LEASES_STORE || d.kind == LEASES_STORE_VOTERS || d.kind == LEASES_STORE_VALUE)
			start_write(s, node, &d);
		else if (d.kind == LEASES_SYNC)
			needs_sync = true;
		else
			sim_notify_client(s, node, &d);
	}
	return needs_sync;
}

void sim_pump(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];
	bool needs_sync = false;
	mono_t at;

	sim_apply_faults(s);
	do
		needs_sync |= execute_decisions(s, node);
	while (sim_pump_channels(s, node));
	arm_timer(s, node, TIMER_CHANNELS, channels_deadline(n->channels));
	at = leases_deadline(n->leases);
	if (mono_before(sim_mono(s, n), at))
		n->overdue_ticks = 0;
	arm_timer(s, node, TIMER_LEASES, at);
	if (!s->has_cores)
		return;
	core_keep_removed_voters(town_core(s->town, node), leases_need_removed_voters(n->leases));
	core_set_agreed_voters(
		town_core(s->town, node), leases_get_voters(n->leases)->ids, leases_get_voters(n->leases)->count);
	if (n->is_registry_due) {
		sim_pump_registry(s, node);
		arm_timer(s, node, TIMER_REGISTRY, registry_deadline(n->registry));
	}
	if (needs_sync && s->now >= n->sync_after) {
		n->sync_after = s->now + SYNC_MS * NS_PER_MS;
		town_sync(s->town, node);
	}
}

static void on_turn_end(void *arg, unsigned node)
{
	sim_read_clock(arg);
	sim_pump(arg, node);
}

/* ---- events of the cluster core, as daemon/wiring.c passes them on ---- */

static void on_decision(void *arg, unsigned node, const struct core_decision *d)
{
	struct lease_sim *s = arg;
	struct sim_node *n = &s->nodes[node];

	sim_read_clock(s);
	(void)leases_suspend(n->leases, core_is_unconfirmed(town_core(s->town, node)), CLOCKS(s, n));
	if (s->on_core_decision)
		s->on_core_decision(node, d);
	if (d->kind == CORE_MEMBERSHIP) {
		for (int i = 0; i < s->list_count; i++)
			if (snapshot_cmp(&s->lists[i], d->u.membership.snapshot) == 0)
				n->list = i;
		leases_list(n->leases, d->u.membership.snapshot, CLOCKS(s, n));
	} else if (d->kind == CORE_MEMBER_DOWN) {
		leases_note_loss(n->leases, &d->peer, sim_mono(s, n));
	} else if (d->kind == CORE_DUPLICATE) {
		leases_set_duplicate(n->leases, &d->peer, d->u.is_duplicate, CLOCKS(s, n));
	}
	if (d->kind == CORE_MEMBERSHIP || d->kind == CORE_MEMBER_UP || d->kind == CORE_MEMBER_DOWN ||
		d->kind == CORE_MEMBER_DRAINED)
		n->is_registry_due = true;
}

static void on_conn(void *arg, unsigned node, unsigned peer)
{
	struct lease_sim *s = arg;
	struct sim_node *n = &s->nodes[node];

	sim_read_clock(s);
	sim_note_detail(node, "has a new connection to n%u", peer);
	leases_met(n->leases, &s->nodes[peer].id, CLOCKS(s, n));
	n->is_registry_due = true;
}

static bool is_voter(void *arg, unsigned node, unsigned peer)
{
	const struct lease_sim *s = arg;

	return leases_is_voter(s->nodes[node].leases, &s->nodes[peer].id);
}

void sim_init_app(struct lease_sim *s)
{
	s->app = (struct town_app){s, on_decision, on_conn, is_voter, on_request, on_response, on_written, on_timer,
		on_turn_end, sim_receive_channel_data};
}
