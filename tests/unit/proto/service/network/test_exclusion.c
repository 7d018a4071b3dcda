/* SPDX-License-Identifier: Apache-2.0 */
/* Each node has a registry and one candidate with its policy. The leases and the clients' networks are models. */
#include "proto/service/network/exclusion.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/lib/seeds.h"
#include "tests/unit/proto/service/registry/registry_fixture.h"

#define STEP_MS  20
#define TERM_MS  1000
#define SERVICES 3
#define SEEDS    sample_count(150)

static const char *const names[SERVICES] = {"a", "b", "c"}, *const ips[] = {"10.0.0.1/24", "10.0.0.2/24"};

static struct candidate {
	struct policy *policy; /* NULL: the node has no supervisor */
	struct exclusion *exclusion;
	size_t service, address;
	struct evidence evidence;
	struct exclusion_peer peers[NODES * SERVICES];
	char keys[NODES * SERVICES][16];
	struct exclusion_view view;
	struct report sent;
	bool has_address, has_news;
	mono_t fence_at, frozen_until, view_at;
} candidates[NODES];

static struct lease {
	size_t holder;
	uint64_t token;
	mono_t until;
} leases[SERVICES];

/* The one message that is in flight from one node to another, and then its answer. */
static struct flight {
	uint64_t conn;
	char *text;
	struct bytes answer;
	mono_t at;
} flights[NODES][NODES];

static struct world {
	unsigned network[NODES], side[NODES], delay_ms[NODES][NODES], lag_percent;
	const char *peer_ip;
	uint64_t token;
	unsigned probes, starts, contested_starts;
} world;

/* ---- the cluster ---- */

static bool has_quorum(size_t i)
{
	size_t count = 0;

	for (size_t k = 0; k < NODES; k++)
		count += world.side[k] == world.side[i];
	return count > NODES / 2;
}

/* Until this is called, the nodes have not noticed a partition or its end. */
static void detect_partition(void)
{
	for (size_t i = 0; i < NODES; i++) {
		struct registry_member members[NODES];

		for (size_t k = 0; k < NODES; k++) {
			bool is_online = world.side[i] == world.side[k];

			if (i != k && is_online != (conns[i][k] != 0))
				conns[i][k] = conns[k][i] = is_online ? ++last_conn : 0;
			members[k] = (struct registry_member){.peer = nodes[k].id, .is_online = is_online, .conn = conns[i][k]};
		}
		registry_set_members(nodes[i].r, members, NODES, now);
	}
}

static void launch(size_t from, size_t to, struct flight f)
{
	free(flights[from][to].text);
	f.at = mono_add_ms(now, pick(world.delay_ms[from][to] + 1));
	flights[from][to] = f;
}

static void land(size_t from, size_t to)
{
	const struct flight *f = &flights[from][to];
	bool is_open = f->conn == conns[from][to] && world.side[from] == world.side[to];

	if (!f->conn || mono_before(now, f->at))
		return;
	if (is_open && f->text) {
		assert_ok(registry_receive(nodes[to].r, &nodes[from].id, f->conn, bytes_str(f->text), wall_of(to), now));
		launch(from, to, (struct flight){.conn = f->conn, .answer = registry_answer(nodes[to].r)});
		return;
	}
	if (is_open)
		registry_read_answer(nodes[from].r, f->conn, f->answer);
	registry_sent(nodes[from].r, f->conn, is_open, now);
	launch(from, to, (struct flight){0});
}

static void step_daemon(size_t i)
{
	struct registry_decision d;

	for (size_t s = 0; s < SERVICES; s++) {
		struct registry_lease seen = {0};

		if (world.side[leases[s].holder] == world.side[i] && mono_before(now, leases[s].until))
			seen = (struct registry_lease){.holder = nodes[leases[s].holder].id, .token = leases[s].token};
		registry_set_lease(nodes[i].r, names[s], &seen, now);
	}
	while (registry_next(nodes[i].r, now, &d)) {
		candidates[i].has_news |= d.kind == REGISTRY_CHANGED && strcmp(d.name, names[candidates[i].service]) == 0;
		for (size_t k = 0; k < NODES && d.kind == REGISTRY_SEND; k++)
			if (conns[i][k] == d.conn)
				launch(i, k, (struct flight){.conn = d.conn, .text = xstrndup((const char *)d.text.at, d.text.len)});
	}
	for (size_t k = 0; k < NODES; k++)
		land(i, k);
}

/* ---- supervisors ---- */

static bool serves(size_t i)
{
	return candidates[i].has_address && mono_before(now, candidates[i].fence_at);
}

static bool is_answered(size_t i)
{
	for (size_t k = 0; k < NODES; k++)
		if (k != i && serves(k) && world.network[k] == world.network[i] &&
			candidates[k].address == candidates[i].address)
			return true;
	return false;
}

static enum exclusion_probe probe(void *arg, size_t index)
{
	struct candidate *c = arg;

	assert_int_equal(index, 0);
	world.probes++;
	evidence_note_request(&c->evidence, now);
	if (is_answered((size_t)(c - candidates)))
		evidence_note_claim(&c->evidence, (const uint8_t[MAC_SIZE]){2}, true, now);
	return EXCLUSION_PROBE_TRIED;
}

static void add_peer(void *arg, const struct registry_overlap *o)
{
	struct candidate *c = arg;
	const struct report *r = &o->record->report;
	size_t n = c->view.count++;

	(void)snprintf(c->keys[n], sizeof(c->keys[n]), "%s", o->addresses);
	c->peers[n] = (struct exclusion_peer){names[o->record->name[0] - 'a'], "n", world.peer_ip, c->keys[n], r->state,
		r->token, r->exclusion.announcement != 0, r->exclusion.is_contested, o->is_online, o->is_current};
}

static void send_report(size_t i, struct report r)
{
	struct candidate *c = &candidates[i];

	(void)snprintf(r.summary, sizeof(r.summary), "address %s", ips[c->address]);
	r.term_ms = TERM_MS;
	c->sent = r;
	assert_ok(registry_report(nodes[i].r, names[c->service], &r, wall_of(i), now));
}

static void exchange_with_daemon(size_t i)
{
	struct candidate *c = &candidates[i];
	const struct policy_status *s = policy_status(c->policy);
	const struct report_exclusion *x = exclusion_report(c->exclusion);

	if (s->state != c->sent.state || s->token != c->sent.token || x->announcement != c->sent.exclusion.announcement)
		send_report(i, (struct report){.state = s->state, .token = s->token, .exclusion = *x});
	else if (!c->has_news && (mono_is_never(exclusion_deadline(c->exclusion)) || mono_before(now, c->view_at)))
		return;
	c->has_news = false;
	c->view_at = mono_add_ms(now, 500);
	c->view = (struct exclusion_view){registry_find_announced(nodes[i].r, names[c->service], now), c->peers, 0};
	registry_visit_overlaps(nodes[i].r, names[c->service], now, add_peer, c);
	exclusion_set_view(c->exclusion, &c->view);
}

static void step_lease(size_t i)
{
	struct candidate *c = &candidates[i];
	const struct policy_status *s = policy_status(c->policy);
	struct lease *l = &leases[c->service];

	if (!has_quorum(i) || !s->competes)
		return;
	if (!s->token && mono_reached(l->until, now))
		*l = (struct lease){.holder = i, .token = ++world.token};
	else if (s->token != l->token || mono_reached(l->until, now))
		return;
	c->fence_at = l->until = mono_add_ms(now, TERM_MS);
	policy_hold_lease(c->policy, &(struct policy_grant){.token = l->token, .stop_at = l->until, .kill_at = l->until}, now);
}

static void execute(size_t i, const struct policy_decision *d)
{
	struct candidate *c = &candidates[i];

	c->has_address = d->kind == POLICY_START;
	policy_set_resource(c->policy, 0, c->has_address ? RESOURCE_RUNNING : RESOURCE_STOPPED, true, "");
	if (d->kind == POLICY_RELEASE && leases[c->service].holder == i)
		leases[c->service].until = now;
	if (d->kind != POLICY_START)
		return;
	assert_false(is_answered(i)); /* the invariant */
	world.starts++;
	world.contested_starts += exclusion_report(c->exclusion)->is_contested;
}

static void step_supervisor(size_t i)
{
	struct candidate *c = &candidates[i];
	struct policy_decision d;

	if (!c->policy || mono_before(now, c->frozen_until))
		return;
	step_lease(i);
	(void)exclusion_step(c->exclusion, now, probe, c);
	do
		while (policy_next(c->policy, now, &d))
			execute(i, &d);
	while (exclusion_step(c->exclusion, now, probe, c));
	assert_true(mono_before(now, exclusion_deadline(c->exclusion)));
	if (pick(100) >= world.lag_percent)
		exchange_with_daemon(i);
}

/* The address stays until its fence closes. */
static void kill_supervisor(size_t i)
{
	struct candidate *c = &candidates[i];

	if (!c->policy)
		return;
	exclusion_free(c->exclusion);
	policy_free(c->policy);
	c->policy = NULL;
	registry_detach(nodes[i].r, names[c->service], now);
}

static void define(size_t i, size_t service, size_t address)
{
	static const struct policy_opts o = {
		.resources = {{POLICY_ADDRESS, "address"}}, .resource_count = 1, .term_ms = TERM_MS, .start_timeout_ms = 60000};
	struct candidate *c = &candidates[i];

	kill_supervisor(i);
	if (c->service != service)
		(void)registry_forget(nodes[i].r, names[c->service], &nodes[i].id, wall_of(i), now);
	*c = (struct candidate){.policy = policy_new(&o), .service = service, .address = address};
	c->exclusion = exclusion_new(c->policy, names[service]);
	exclusion_add_address(c->exclusion, ips[address], &c->evidence);
	policy_set_resource(c->policy, 0, RESOURCE_STOPPED, true, "");
	policy_set_view(c->policy, &(struct policy_view){0}, now);
	send_report(i, (struct report){.state = REPORT_NOT_READY});
	exchange_with_daemon(i);
}

static void advance(unsigned ms)
{
	for (unsigned spent = 0; spent < ms; spent += STEP_MS) {
		now = mono_add_ms(now, STEP_MS);
		for (size_t i = 0; i < NODES; i++) {
			step_supervisor(i);
			step_daemon(i);
		}
	}
}

static int begin(void **state)
{
	(void)set_up(state);
	memset(candidates, 0, sizeof(candidates));
	memset(leases, 0, sizeof(leases));
	world = (struct world){0};
	detect_partition();
	return 0;
}

static int end(void **state)
{
	for (size_t i = 0; i < NODES; i++) {
		kill_supervisor(i);
		for (size_t k = 0; k < NODES; k++)
			launch(i, k, (struct flight){0});
	}
	return tear_down(state);
}

/* ---- tests ---- */

#define assert_reason(i, text) assert_string_equal(policy_status(candidates[i].policy)->reason, text)

static void an_ordinary_failover_waits_for_no_message_and_no_probe(void **state)
{
	(void)state;
	define(0, 0, 0);
	define(1, 0, 0);
	define(2, 1, 1);
	advance(500);
	assert_true(serves(0));
	policy_shut_down(candidates[0].policy);
	step_supervisor(0);
	step_supervisor(1);
	assert_true(serves(1));
	assert_int_equal(world.probes, 0);
}

static void an_offline_candidate_keeps_its_address_until_it_knows_of_the_rival(void **state)
{
	(void)state;
	define(0, 0, 0);
	advance(500);
	world.side[0] = 1;
	detect_partition();
	define(1, 1, 0);
	advance(10000);
	assert_reason(1, "address 10.0.0.1 also belongs to service 'a' on n, which is offline");
	assert_ok(registry_forget(nodes[1].r, "a", &nodes[0].id, wall_of(1), now));
	advance(2000);
	assert_true(serves(1));
}

static void a_holder_that_is_known_to_be_on_this_network_need_not_answer(void **state)
{
	(void)state;
	define(0, 0, 0);
	advance(500);
	define(1, 1, 0);
	advance(2000);
	world.network[0] = 1;
	advance(10000);
	assert_reason(1, "address 10.0.0.1 is held by service 'a' on n");
	world.peer_ip = "10.0.0.200";
	define(1, 1, 0);
	advance(10000);
	assert_int_equal(world.starts, 1);
	world.peer_ip = "10.0.1.200";
	advance(2000);
	assert_true(serves(0) && serves(1));
	world.network[0] = 0; /* the networks are joined, so the later holder stops */
	advance(EXCLUSION_WATCH_MS + 2 * STEP_MS);
	assert_true(serves(0) && !serves(1));
}

static void a_holder_on_another_network_does_not_prolong_a_conflict(void **state)
{
	(void)state;
	world.network[0] = 1;
	for (size_t i = 0; i < SERVICES; i++) {
		define(i, i, 0);
		advance(2000);
	}
	assert_true(serves(0) && serves(1) && !serves(2));
	policy_shut_down(candidates[1].policy);
	advance(2000);
	assert_true(serves(2));
}

static void a_node_that_reaches_the_majority_only_through_another_starts_later(void **state)
{
	(void)state;
	for (size_t k = 2; k < NODES; k++)
		conns[0][k] = conns[k][0] = 0;
	announce_members();
	define(0, 0, 0);
	advance(REGISTRY_SPREAD_MS - STEP_MS);
	assert_false(serves(0));
	advance(600);
	assert_true(serves(0));
}

static void a_candidate_with_too_many_rivals_does_not_start(void **state)
{
	static struct exclusion_peer peers[EXCLUSION_PEERS_MAX + 1];
	struct candidate *c = &candidates[0];

	(void)state;
	define(0, 0, 0);
	for (size_t i = 0; i <= EXCLUSION_PEERS_MAX; i++) {
		peers[i] = (struct exclusion_peer){.service = "b", .node = "n", .addresses = ""};
		exclusion_set_view(c->exclusion, &(struct exclusion_view){0, peers, i + 1});
		(void)exclusion_step(c->exclusion, now, probe, c);
		assert_int_equal(exclusion_report(c->exclusion)->has_conflict, i == EXCLUSION_PEERS_MAX);
	}
}

static void disturb(void)
{
	size_t i = pick(NODES);

	switch (pick(11)) {
	case 0: kill_supervisor(i); break;
	case 1: candidates[i].frozen_until = mono_add_ms(now, pick(3 * TERM_MS)); break;
	case 2: world.side[i] = 1; break;
	case 3: memset(world.side, 0, sizeof(world.side)); break;
	case 4:
	case 5: detect_partition(); break;
	case 6:
		for (i = 0; i < NODES; i++)
			if (candidates[i].policy)
				policy_yield_lease(candidates[i].policy, REPORT_CAUSE_MOVED, false);
		break;
	case 7: /* all leases expire, and are granted at the same instant */
		for (i = 0; i < NODES; i++)
			candidates[i].frozen_until = mono_add_ms(now, 4 * (int64_t)TERM_MS);
		memset(world.side, 0, sizeof(world.side));
		advance(4 * TERM_MS);
		break;
	default: {
		size_t service = pick(SERVICES);

		define(i, service, pick(2));
	}
	}
}

/* Once the faults have ended, a candidate is idle only if its service or its address is served elsewhere. */
static void assert_progress(void)
{
	memset(world.side, 0, sizeof(world.side));
	memset(world.delay_ms, 0, sizeof(world.delay_ms));
	detect_partition();
	advance(20000);
	for (size_t i = 0; i < NODES; i++)
		if (candidates[i].policy && !is_answered(i))
			assert_that(serves(leases[candidates[i].service].holder), policy_status(candidates[i].policy)->reason);
}

static void no_sequence_of_changes_and_faults_gives_an_address_two_holders(void **state)
{
	unsigned starts = 0, contested_starts = 0;

	for (unsigned seed = 1; seed <= SEEDS; seed++) {
		random_state = seed;
		world.lag_percent = pick(80);
		for (size_t i = 0; i < NODES; i++) {
			if (seed % 2 == 0)
				define(i, i % SERVICES, 0);
			world.network[i] = seed % 3 == 0 ? pick(2) : 0;
			for (size_t k = 0; k < NODES; k++)
				world.delay_ms[i][k] = pick(2) ? 0 : pick(2000);
		}
		for (int step = 0; step < 30; step++) {
			disturb();
			advance(pick(2) ? 0 : pick(2000));
		}
		assert_progress();
		starts += world.starts;
		contested_starts += world.contested_starts;
		(void)end(state);
		(void)begin(state);
	}
	print_message("%u starts, of which %u were contested\n", starts, contested_starts);
	assert_true(contested_starts > SEEDS && starts - contested_starts > SEEDS);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
	const struct CMUnitTest tests[] = {
		TEST(an_ordinary_failover_waits_for_no_message_and_no_probe),
		TEST(an_offline_candidate_keeps_its_address_until_it_knows_of_the_rival),
		TEST(a_holder_that_is_known_to_be_on_this_network_need_not_answer),
		TEST(a_holder_on_another_network_does_not_prolong_a_conflict),
		TEST(a_node_that_reaches_the_majority_only_through_another_starts_later),
		TEST(a_candidate_with_too_many_rivals_does_not_start),
		TEST(no_sequence_of_changes_and_faults_gives_an_address_two_holders),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
