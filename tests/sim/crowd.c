/* SPDX-License-Identifier: Apache-2.0 */
/* crowd.c: one real core in a cluster of 10,000. The other members are simulated only as far as this node sees them:
 * neighbours respond, and deliver heartbeats by anti-entropy or, as older releases do, late, twice or never. A whole
 * cluster of this size does not fit into memory; growth.c runs 1,000 nodes. `MEMBERS=16000 build/sim/crowd` sets the
 * size. */
#include "proto/cluster/core.h"

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/p2pos/digest.h"
#include "proto/p2pos/heartbeat_sync.h"
#include "proto/p2pos/member_list.h"
#include "tests/lib/heap.h"
#include "tests/lib/cheap_keys.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define MEMBERS    10000
#define BEAT_S     30
#define NEIGHBOURS 64 /* more than a core ever has */
#define FANOUT  4  /* each node forwards a heartbeat to this many neighbours */
#define ROUND_S    5  /* the time until a forwarded heartbeat has reached all nodes */
#define SYNC_S     13 /* the same with anti-entropy */
#define WARMUP_S   120
#define MEASURE_S  120

struct sim_member {
	struct key_pair key;
	struct peer_id id;
	unsigned phase; /* its heartbeats are signed at this second, and every BEAT_S from there */
	int dead_at;    /* the second of its death; INT32_MAX while it is alive */
};

struct crowd {
	unsigned count;
	struct sim_member *all; /* entry 0 is the real node */
	bool uses_beat_sync;
	unsigned voters; /* the first so many; 0 = all */
	struct sim_member **listed; /* the same in snapshot order */
	struct core *c;
	struct key_pair system, admin;
	struct admin_proof proof;
	struct rng_seeded rng;
	wall_t epoch;
	mono_t now;
	uint64_t conns;
	struct neighbour {
		uint64_t conn;
		unsigned who;
	} neighbours[NEIGHBOURS];
	unsigned neighbour_count;
	uint64_t downs, forwarded, messages, bytes;
	int64_t busy_ns;
};

#define NOW(w) wall_add_ns((w)->epoch, (w)->now.ns), (w)->now

static bool is_alive(const struct sim_member *s)
{
	return s->dead_at == INT32_MAX;
}

static int current_second(const struct crowd *w)
{
	return (int)(w->now.ns / NS_PER_SEC);
}

static int64_t cpu_ns(void)
{
	struct timespec at;

	(void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &at);
	return at.tv_sec * NS_PER_SEC + at.tv_nsec;
}

/* Runs the statement, and accounts for its CPU time. */
#define CORE(w, ...)                                                                                                   \
	do {                                                                                                           \
		int64_t from_ = cpu_ns();                                                                              \
		__VA_ARGS__;                                                                                           \
		(w)->busy_ns += cpu_ns() - from_;                                                                      \
	} while (0)

/* ---- heartbeats ---- */

/* Returns when its newest heartbeat was signed, as of second `at`. The result is negative before its first one. */
static int signed_at(const struct sim_member *s, int at)
{
	int last = at < s->dead_at ? at : s->dead_at - 1;

	return last - (last - (int)s->phase + 10 * BEAT_S) % BEAT_S;
}

/* Returns the heartbeat's delay on its way to that neighbour. */
static int path_delay_s(const struct crowd *w, unsigned of, unsigned neighbour, int signed_s)
{
	return (int)((of * 2654435761u ^ w->neighbours[neighbour].who * 40503u ^ (unsigned)signed_s * 97u) % ROUND_S);
}

static void add_beat(const struct crowd *w, struct buf *json, unsigned of, int signed_s)
{
	struct heartbeat h;

	heartbeat_sign(&h, "crowd", wall_add_sec(w->epoch, signed_s), &w->all[of].key);
	assert_ok(digest_add(json, &h, w->count));
}

static void send_digest(struct crowd *w, unsigned neighbour, struct buf *json, int (*end)(struct buf *))
{
	assert_ok(end(json));
	CORE(w, assert_ok(core_digest_in(w->c, w->neighbours[neighbour].conn, buf_bytes(json), NOW(w))));
	buf_reset(json);
	assert_ok(digest_begin(json));
}

/* Forwards the heartbeats that have reached that neighbour in this second. */
static void forward_heartbeats(struct crowd *w, unsigned neighbour)
{
	struct buf json = BUF_INIT;
	int now = current_second(w);

	assert_ok(digest_begin(&json));
	for (unsigned i = 1; i < w->count; i++)
		for (int delay = 0; delay < ROUND_S; delay++)
			if (signed_at(&w->all[i], now) == now - delay &&
				path_delay_s(w, i, neighbour, now - delay) == delay)
				add_beat(w, &json, i, now - delay);
	send_digest(w, neighbour, &json, digest_end);
	buf_deinit(&json);
}

/* Answers the core's suspicions with any newer heartbeats. */
static void answer_suspicions(struct crowd *w, unsigned neighbour, const struct digest *d)
{
	struct buf json = BUF_INIT;
	size_t n = 0;

	assert_ok(digest_begin(&json));
	for (size_t i = 0; i < d->count; i++)
		for (unsigned k = 1; k < w->count; k++)
			if (peer_id_eq(&w->all[k].id, &d->beats[i].peer)) {
				int newest = signed_at(&w->all[k], current_second(w) - ROUND_S);

				if (wall_cmp(wall_add_sec(w->epoch, newest), d->beats[i].ts) > 0) {
					add_beat(w, &json, k, newest);
					n++;
				}
				break;
			}
	if (n > 0)
		send_digest(w, neighbour, &json, digest_end);
	buf_deinit(&json);
}

static void handle_digest(struct crowd *w, uint64_t conn, struct bytes json)
{
	struct digest d;

	assert_ok(digest_parse(json, w->count, &d));
	w->forwarded += d.is_suspicion ? 0 : d.count;
	for (unsigned i = 0; i < w->neighbour_count && d.is_suspicion; i++)
		if (w->neighbours[i].conn == conn)
			answer_suspicions(w, i, &d);
	digest_deinit(&d);
}

static void answer_beat_sync(struct crowd *w, uint64_t conn, struct bytes json)
{
	struct heartbeat_sync request, response = {0};
	struct buf text = BUF_INIT;
	size_t place = 0;

	assert_ok(heartbeat_sync_parse(json, &request));
	memcpy(response.list, request.list, sizeof(response.list));
	for (unsigned i = 0; i < w->count && place < request.bytes.len &&
		heartbeat_sync_count(&response) < HEARTBEAT_SYNC_ENTRIES_MAX; i++) {
		const struct sim_member *s = w->listed[i];
		wall_t ts = wall_add_sec(w->epoch, signed_at(s, current_second(w) - SYNC_S));
		struct heartbeat h;

		if (!peer_id_eq(&s->id, &core_snapshot(w->c)->members[place].peer))
			continue; /* it has not been added yet */
		if (s != w->all && is_alive(s) &&
			heartbeat_sync_is_newer(heartbeat_sync_stamp(ts, request.step_ms), request.bytes.data[place])) {
			heartbeat_sign(&h, "crowd", ts, &s->key);
			heartbeat_sync_add(&response, place, &h);
		}
		place++;
	}
	assert_ok(heartbeat_sync_encode(&text, &response));
	w->bytes += text.len; /* it sends as many responses as it receives */
	w->forwarded += heartbeat_sync_count(&response);
	CORE(w, assert_ok(core_beat_sync_response(w->c, conn, buf_bytes(&text), NOW(w))));
	heartbeat_sync_deinit(&request);
	heartbeat_sync_deinit(&response);
	buf_deinit(&text);
}

/* ---- the driver ---- */

static void dial(struct crowd *w, const struct core_dial *d)
{
	const char *why;
	uint64_t conn = ++w->conns;
	unsigned who = 0;

	while (who < w->count && !peer_id_eq(&w->all[who].id, &d->peer))
		who++;
	assert_true(who < w->count && w->neighbour_count < NEIGHBOURS);
	if (!is_alive(&w->all[who])) {
		CORE(w, core_dial_failed(w->c, d->id, &d->addrs[0], P2P_ERR_TIMEOUT, CORE_AT_CONNECT, NOW(w)));
		CORE(w, core_dial_done(w->c, d->id, NOW(w)));
		return;
	}
	w->neighbours[w->neighbour_count++] = (struct neighbour){conn, who};
	CORE(w, assert_int_equal(core_conn_up(w->c, conn, &d->peer, CONN_DIALER, &d->addrs[0], d->id, w->now, &why,
		NOW(w)), CORE_MEMBER));
	CORE(w, core_protocols(w->c, conn, CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH | CORE_SPEAKS_HEARTBEAT |
		CORE_SPEAKS_SUSPECT | CORE_SPEAKS_DIGEST |
		(w->uses_beat_sync ? CORE_SPEAKS_BEAT_SYNC : 0), NOW(w)));
	CORE(w, core_dial_done(w->c, d->id, NOW(w)));
}

static void execute_decision(struct crowd *w, const struct core_decision *d)
{
	struct buf json = BUF_INIT;

	w->messages += d->conn != 0;
	w->bytes += d->conn ? d->json.len : 0;
	if (d->kind == CORE_DIAL)
		dial(w, d->u.dial);
	else if (d->kind == CORE_PING)
		CORE(w, core_pong(w->c, d->conn, NS_PER_MS, NOW(w)));
	else if (d->kind == CORE_SEND_DIGEST)
		handle_digest(w, d->conn, d->json);
	else if (d->kind == CORE_SYNC_BEATS)
		answer_beat_sync(w, d->conn, d->json);
	else if (d->kind == CORE_STORE_SNAPSHOT)
		CORE(w, core_stored(w->c, d->u.store.token, true, NOW(w)));
	else if (d->kind == CORE_PULL) {
		assert_ok(core_pull_print(w->c, &json)); /* the neighbours hold the same snapshot */
		CORE(w, core_pull_done(w->c, d->conn, buf_bytes(&json), 0, NOW(w)));
	} else if (d->kind == CORE_PUSH)
		CORE(w, core_push_done(w->c, d->conn, BYTES_LIT("{\"applied\":true}"), 0, NOW(w)));
	w->downs += d->kind == CORE_MEMBER_DOWN;
	buf_deinit(&json);
}

static void drain(struct crowd *w)
{
	struct core_decision d;

	while (core_next(w->c, &d))
		execute_decision(w, &d);
}

static void send_own_heartbeat(struct crowd *w, unsigned neighbour)
{
	const struct neighbour *n = &w->neighbours[neighbour];
	struct buf json = BUF_INIT;
	struct heartbeat h;

	if (signed_at(&w->all[n->who], current_second(w)) == current_second(w)) {
		heartbeat_sign(&h, "crowd", wall_add_sec(w->epoch, current_second(w)), &w->all[n->who].key);
		assert_ok(heartbeat_print(&json, &h));
		CORE(w, (void)core_heartbeat_in(w->c, n->conn, buf_bytes(&json), NOW(w)));
	}
	buf_deinit(&json);
}

static void run(struct crowd *w, int seconds)
{
	for (int end = current_second(w) + seconds; current_second(w) < end;) {
		mono_t next = mono_add_ms((mono_t){current_second(w) * NS_PER_SEC}, 1000);

		while (mono_before(core_deadline(w->c), next)) {
			w->now = mono_max(w->now, core_deadline(w->c));
			CORE(w, core_tick(w->c, NOW(w)));
			drain(w);
		}
		w->now = next;
		for (unsigned i = 0; i < w->neighbour_count; i++) {
			send_own_heartbeat(w, i);
			if (!w->uses_beat_sync && rng_below(&w->rng.rng, w->neighbour_count) < FANOUT)
				forward_heartbeats(w, i);
			drain(w);
		}
	}
}

/* ---- setup ---- */

static void make_key(unsigned who, struct key_pair *ret)
{
	uint8_t seed[32] = {0};

	memcpy(seed, &who, sizeof(who));
	key_from_seed(seed, ret);
}

static struct snapshot build_snapshot(struct crowd *w, unsigned count)
{
	struct member_list l = {0};
	struct peer_id *ids = xcalloc(count, sizeof(*ids));
	enum snapshot_reason reason;
	struct snapshot s;

	for (unsigned i = 0; i < count; i++)
		ids[i] = w->all[i].id;
	assert_ok(member_list_add_all(&l, ids, count));
	for (unsigned i = w->voters; w->voters && i < count; i++)
		(void)member_list_set_voting(&l, &w->all[i].id, false);
	assert_ok(snapshot_build(&s, "crowd", wall_add_ns(w->epoch, w->now.ns - NS_PER_SEC), &l, &w->proof, &w->admin,
		&reason));
	member_list_deinit(&l);
	free(ids);
	return s;
}

static int compare_ids(const void *a, const void *b)
{
	return peer_id_cmp(&(*(struct sim_member *const *)a)->id, &(*(struct sim_member *const *)b)->id);
}

static void make_members(struct crowd *w)
{
	make_key(1000001, &w->system);
	make_key(1000002, &w->admin);
	w->proof = (struct admin_proof){.cluster_id = "crowd", .role = ADMIN_ROLE, .valid_from = wall_add_sec(w->epoch,
		-86400),
		.valid_to = wall_add_sec(w->epoch, 86400)};
	key_pair_peer_id(&w->admin, &w->proof.peer);
	assert_ok(admin_proof_sign(&w->proof, &w->system));
	w->all = xcalloc(w->count, sizeof(*w->all));
	w->listed = xcalloc(w->count, sizeof(struct sim_member *));
	for (unsigned i = 0; i < w->count; i++) {
		make_key(i, &w->all[i].key);
		key_pair_peer_id(&w->all[i].key, &w->all[i].id);
		w->all[i].phase = i % BEAT_S;
		w->all[i].dead_at = INT32_MAX;
		w->listed[i] = &w->all[i];
	}
	qsort(w->listed, w->count, sizeof(struct sim_member *), compare_ids);
}

static void start_cluster(struct crowd *w, unsigned count, unsigned voters, bool uses_beat_sync)
{
	struct key_public system;
	struct core_memory m = {0};
	struct core_opts o;
	struct snapshot s;

	cheap_keys_begin();
	*w = (struct crowd){
		.count = count, .voters = voters, .uses_beat_sync = uses_beat_sync, .epoch = {INT64_C(1780272000), 0}};
	rng_seed(&w->rng, seeds_first());
	make_members(w);
	key_public_of(&w->system, &system);
	o = (struct core_opts){.identity = &w->all[0].key, .cluster_id = "crowd", .system = system_keys_of(&system), .heartbeat_interval_ms = BEAT_S * 1000,
		.heartbeat_timeout_ms = 90000, .dead_after_ms = 4000, .mesh_full_limit = 128, .mesh_degree = 24,
			.guests_max = 16,
		.connections_max = 1024, .rng = &w->rng.rng};
	s = build_snapshot(w, count - 1);
	m.snapshot = buf_bytes(&s.raw);
	w->c = core_new(&o, NOW(w));
	core_load(w->c, &m, NOW(w));
	snapshot_deinit(&s);
	for (unsigned i = 1; i < count; i++) {
		struct maddr_ip ip = {.family = 4, .ip = {10, 0, (uint8_t)(i >> 8), (uint8_t)i}, .port = 4100};
		struct maddr a;

		maddr_from_ip_quic(&ip, &a);
		core_addrs(w->c, &w->all[i].id, &a, 1, CORE_ADDR_RECORD, NOW(w));
	}
	drain(w);
}

static struct core_view view(const struct crowd *w)
{
	struct core_view v;

	core_view(w->c, NOW(w), &v);
	return v;
}

/* Floods a suspicion of the member, as its neighbours would. */
static void send_suspicion(struct crowd *w, unsigned who)
{
	struct buf json = BUF_INIT;

	assert_ok(digest_begin(&json));
	add_beat(w, &json, who, signed_at(&w->all[who], current_second(w)));
	send_digest(w, 0, &json, digest_end_suspected);
	buf_deinit(&json);
}

/* Partitions the network, with more than half of the members and about half of the neighbours on the other side. */
static void lose_more_than_half(struct crowd *w)
{
	unsigned kept = 0;

	for (unsigned i = 1; i < w->count; i++)
		if (i >= w->voters && i % 9 < 5 && is_alive(&w->all[i]))
			w->all[i].dead_at = current_second(w);
	for (unsigned i = 0; i < w->neighbour_count; i++)
		if (is_alive(&w->all[w->neighbours[i].who]))
			w->neighbours[kept++] = w->neighbours[i];
		else
			CORE(w, core_conn_down(w->c, w->neighbours[i].conn, CORE_DOWN_REMOTE, "silence", NOW(w)));
	w->neighbour_count = kept;
	for (unsigned i = 1; i < w->count; i++)
		if (!is_alive(&w->all[i])) {
			send_suspicion(w, i);
			drain(w);
		}
}

static void run_scenario(unsigned voters, bool uses_beat_sync)
{
	unsigned count = (unsigned)strtoul(getenv("MEMBERS") ? getenv("MEMBERS") : "0", NULL, 10), victim;
	size_t before = mallinfo2().uordblks;
	struct core_member m;
	struct crowd w, start;
	struct snapshot s;

	start_cluster(&w, count ? count : sample_count(MEMBERS), voters, uses_beat_sync);
	run(&w, WARMUP_S);
	print_message("%u members: %zu online after %d s, %.1f MB, %u neighbours\n", w.count - 1, view(&w).online,
		WARMUP_S, (double)(mallinfo2().uordblks - before) / 1e6, w.neighbour_count);
	assert_int_equal(view(&w).state, CORE_HEALTHY);
	start = w;
	run(&w, MEASURE_S);
	print_message("per second: %.2f ms of CPU time, %.1f messages, %.0f bytes, %.0f heartbeats forwarded; "
		      "%llu false deaths\n",
		(double)(w.busy_ns - start.busy_ns) / 1e6 / MEASURE_S,
			(double)(w.messages - start.messages) / MEASURE_S,
		(double)(w.bytes - start.bytes) / MEASURE_S, (double)(w.forwarded - start.forwarded) / MEASURE_S,
		(unsigned long long)(w.downs - start.downs));
	assert_int_equal(view(&w).online, w.count - 1);
	assert_int_equal(w.downs, start.downs);
	/* Every heartbeat is forwarded. */
	assert_true((w.forwarded - start.forwarded) / MEASURE_S >
		    (uint64_t)w.count / BEAT_S * (uses_beat_sync ? 1 : FANOUT) * 19 / 20);
	assert_true(!uses_beat_sync || (w.bytes - start.bytes) * BEAT_S / MEASURE_S / w.count <= 200); /* N-04 */

	/* A member that is not a neighbour dies, and the suspicion arrives two seconds later. */
	for (victim = w.count / 2; core_member_get(w.c, &w.all[victim].id, NOW(&w), &m) && m.conn; victim++)
		;
	w.all[victim].dead_at = current_second(&w);
	run(&w, 2);
	send_suspicion(&w, victim);
	run(&w, 2);
	assert_true(core_member_get(w.c, &w.all[victim].id, NOW(&w), &m));
	assert_false(m.online);

	/* Another member is added. */
	s = build_snapshot(&w, w.count);
	core_snapshot_in(w.c, 7, SNAPSHOT_LOCAL, 0, buf_bytes(&s.raw), NOW(&w));
	drain(&w);
	CORE(&w, core_tick(w.c, NOW(&w)));
	assert_int_equal(view(&w).members, w.count);
	run(&w, 60);
	assert_int_equal(view(&w).online, w.count - 1);
	snapshot_deinit(&s);

	lose_more_than_half(&w);
	run(&w, 2);
	assert_int_equal(view(&w).state, voters ? CORE_HEALTHY : CORE_DEGRADED);
	core_free(w.c);
	free(w.all);
	free(w.listed);
}

static void one_node_among_ten_thousand_members(void **state)
{
	(void)state;
	run_scenario(0, true);
}

static void one_of_three_voters_among_them(void **state)
{
	(void)state;
	run_scenario(3, true);
}

static void among_releases_without_anti_entropy(void **state)
{
	(void)state;
	run_scenario(0, false);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_node_among_ten_thousand_members),
		cmocka_unit_test(one_of_three_voters_among_them),
		cmocka_unit_test(among_releases_without_anti_entropy),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
