/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/town_parts.h"

#include "proto/base/mem.h"
#include "proto/keys/peer_record.h"
#include "tests/lib/cheap_keys.h"
#include "tests/lib/seeds.h"
#include <assert.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* 2026-06-01T00:00:00Z when the virtual clock stands at zero. */
#define TOWN_EPOCH_SEC INT64_C(1780272000)
#define PROOF_SEC      (365 * 86400)
#define PLACES         (4 * NET_HOSTS_MAX) /* of the table by id */

/* ---- names and clocks ---- */

wall_t town_true_wall(const struct town *t)
{
	return wall_add_ns((wall_t){TOWN_EPOCH_SEC + t->calendar_sec, 0}, town_now(t).ns);
}

mono_t town_now(const struct town *t)
{
	return net_now(t->net);
}

wall_t town_wall(const struct town *t, unsigned node)
{
	return wall_add_ns(town_true_wall(t), t->nodes[node].skew_ms * NS_PER_MS);
}

mono_t *town_pair(struct town *t, unsigned a, unsigned b)
{
	return &t->pair_trouble[a * t->o.nodes + b];
}

/* Where to look first: the end of an id is that of a key. */
static unsigned place_of(const struct peer_id *id)
{
	uint16_t key = 0;

	if (id->len >= sizeof(key))
		memcpy(&key, id->at + id->len - sizeof(key), sizeof(key));
	return key;
}

int town_index_of(const struct town *t, const struct peer_id *id)
{
	for (unsigned at = place_of(id); t->by_id[at % PLACES]; at++)
		if (peer_id_eq(&t->nodes[t->by_id[at % PLACES] - 1].id, id))
			return t->by_id[at % PLACES] - 1;
	return -1;
}

static struct maddr addr_in(uint8_t street, unsigned node, unsigned port, bool quic)
{
	struct maddr_ip ip = {.family = 4,
		.ip = {10, street, (uint8_t)(node >> 8), (uint8_t)node},
		.port = (uint16_t)port};
	struct maddr a;

	if (quic)
		maddr_from_ip_quic(&ip, &a);
	else
		maddr_from_ip_tcp(&ip, &a);
	return a;
}

struct maddr town_addr(const struct town *t, unsigned node, unsigned port, bool quic)
{
	return addr_in(t->nodes[node].street, node, port, quic);
}

struct maddr town_spare_addr(const struct town *t, unsigned node, unsigned port, bool quic)
{
	(void)t;
	return addr_in(TOWN_SPARE_STREET, node, port, quic);
}

bool town_is_spare(const struct maddr *a)
{
	struct maddr_ip ip;

	return maddr_to_ip(a, &ip) == 0 && ip.ip[1] == TOWN_SPARE_STREET;
}

/* ---- keys and lists ---- */

static void make_key(uint64_t seed, uint32_t who, struct key_pair *ret)
{
	uint8_t bytes[32] = {0};

	memcpy(bytes, &seed, sizeof(seed));
	memcpy(bytes + 8, &who, sizeof(who));
	key_from_seed(bytes, ret);
}

static void make_proof(struct town *t, unsigned admin, wall_t from, wall_t to)
{
	struct admin_proof *p = &t->proofs[admin];
	int err;

	*p = (struct admin_proof){
		.cluster_id = "town", .role = ADMIN_ROLE, .valid_from = from, .valid_to = to};
	key_pair_peer_id(&t->admins[admin], &p->peer);
	err = admin_proof_sign(p, &t->system);
	assert(!err);
	(void)err;
}

void town_proof_ends(struct town *t, unsigned admin, int64_t in_ms)
{
	wall_t now = town_true_wall(t);

	make_proof(t, admin, wall_add_sec(now, -PROOF_SEC), wall_add_ns(now, in_ms * NS_PER_MS));
}

static struct snapshot sign_list(
	struct town *t, struct member_list *take_l, unsigned admin, int64_t back_ms)
{
	struct snapshot s;
	enum snapshot_reason reason;
	int err = snapshot_build(&s, "town", wall_add_ns(town_true_wall(t), -back_ms * NS_PER_MS),
		take_l, &t->proofs[admin], &t->admins[admin], &reason);

	assert(!err);
	(void)err;
	member_list_deinit(take_l);
	return s;
}

struct snapshot town_list(struct town *t, uint64_t members, unsigned admin, int64_t back_ms)
{
	struct member_list l = {0};

	for (unsigned i = 0; i < t->o.nodes; i++)
		if (i >= 64 || (members >> i & 1))
			(void)member_list_add(&l, &t->nodes[i].id);
	return sign_list(t, &l, admin, back_ms);
}

struct snapshot town_list_of(struct town *t, unsigned n, unsigned admin, int64_t back_ms)
{
	struct member_list l = {0};

	for (unsigned i = 0; i < n; i++)
		(void)member_list_add(&l, &t->nodes[i].id);
	return sign_list(t, &l, admin, back_ms);
}

void town_link(struct town *t, struct snapshot *s, const struct snapshot *base, unsigned admin)
{
	snapshot_link(s, chain_after(base ? base->hash : NULL, base ? &base->chain : NULL), &t->admins[admin]);
}

void town_revoke(struct town *t, struct snapshot *s, unsigned admin, const struct reset *last)
{
	struct reset r = reset_after(last, s->issued_at, s->hash);

	if (!reset_revoke(&r, &t->proofs[admin].peer))
		assert(!"there is room");
	reset_sign(&r, "town", &t->system);
	(void)snapshot_put_reset(s, &r); /* these lists are short */
}

/* ---- building ---- */

void town_seal_record(struct town *t, struct node *n)
{
	struct peer_record r = {.peer = n->id, .seq = ++n->record_seq, .addr_count = 1};

	buf_reset(&n->own_record);
	r.addrs[0] = town_addr(t, n->index, 4100, t->o.quic);
	if (t->o.both)
		r.addrs[r.addr_count++] = town_addr(t, n->index, 4100, true);
	if (t->o.spare)
		r.addrs[r.addr_count++] = town_spare_addr(t, n->index, 4100, t->o.quic);
	for (size_t i = 0; i < n->reservation_count; i++)
		r.addrs[r.addr_count++] = town_circuit_addr(t, n->reservations[i]);
	(void)peer_record_seal(&n->own_record, &n->key, &r);
}

static void make_node(struct town *t, unsigned i)
{
	struct node *n = &t->nodes[i];
	unsigned at;

	n->index = i;
	n->system_keys = system_keys_of(&t->system_public);
	make_key(t->o.seed, 100 + i, &n->key);
	key_pair_peer_id(&n->key, &n->id);
	rng_seed(&n->rng, t->o.seed * 1000003 + i);
	n->disk.marks = xcalloc(t->o.nodes, sizeof(*n->disk.marks));
	n->disk.records = xcalloc(t->o.nodes, sizeof(*n->disk.records));
	n->bytes_from = xcalloc(t->o.nodes, sizeof(*n->bytes_from));
	n->blocked_until = xcalloc(t->o.nodes, sizeof(*n->blocked_until));
	list_init(&n->requests);
	list_init(&n->calls);
	list_init(&n->disk.writes);
	for (at = place_of(&n->id); t->by_id[at % PLACES]; at++)
		;
	t->by_id[at % PLACES] = (uint16_t)(i + 1);
	town_seal_record(t, n);
	town_wipe(t, i);
}

void town_give(struct town *t, unsigned node, const struct snapshot *s)
{
	struct disk *d = &t->nodes[node].disk;

	assert(!t->nodes[node].up);
	buf_reset(&d->snapshot);
	(void)buf_put(&d->snapshot, buf_bytes(&s->raw));
	d->floor = snapshot_stamp(s);
}

static void give_first_list(struct town *t)
{
	if (t->o.members == 0)
		return;
	t->first = town_list_of(t, t->o.members, 0, 3600000);
	for (unsigned i = 0; i < t->o.members; i++)
		town_give(t, i, &t->first);
}

static uint64_t last_seed;

/* The core ended the process, by an assertion or worse. */
static void core_died(int number)
{
	(void)dprintf(STDERR_FILENO, "To see it again: " SEEDS_AGAIN "\n", SEEDS_AGAIN_OF(last_seed));
	(void)signal(number, SIG_DFL);
	(void)raise(number);
}

static uint64_t watched(void)
{
	uint64_t nodes = 0;

	for (char *at = getenv("WATCH"); at && *at; at += *at != '\0')
		nodes |= UINT64_C(1) << strtoul(at, &at, 10) % 64;
	return nodes;
}

struct town *town_new(const struct town_opts *o)
{
	struct town *t = xcalloc(1, sizeof(*t));
	struct net_opts net = {.hosts = o->nodes,
		.seed = o->seed,
		.latency_us_min = o->latency_us_max ? o->latency_us_min : 200,
		.latency_us_max = o->latency_us_max ? o->latency_us_max : 800,
		.loss_percent = o->loss_percent};

	last_seed = o->seed;
	(void)signal(SIGABRT, core_died);
	(void)signal(SIGSEGV, core_died);
	cheap_keys_begin();
	t->o = *o;
	t->watched = watched();
	t->trace = UINT64_C(0xcbf29ce484222325);
	town_face(t, &net.face);
	t->net = net_new(&net);
	make_key(o->seed, 1, &t->system);
	key_public_of(&t->system, &t->system_public);
	for (unsigned i = 0; i < TOWN_ADMINS; i++) {
		make_key(o->seed, 10 + i, &t->admins[i]);
		make_proof(t, i, wall_add_sec(town_true_wall(t), -86400),
			wall_add_sec(town_true_wall(t), PROOF_SEC));
	}
	t->nodes = xcalloc(o->nodes, sizeof(*t->nodes));
	t->by_id = xcalloc(PLACES, sizeof(*t->by_id));
	t->due = xcalloc(o->nodes, sizeof(*t->due));
	for (unsigned i = 0; i < o->nodes; i++)
		t->due[i] = MONO_NEVER;
	town_reach_begin(t);
	t->pair_trouble = xcalloc((size_t)o->nodes * o->nodes, sizeof(*t->pair_trouble));
	for (unsigned i = 0; i < o->nodes; i++)
		make_node(t, i);
	give_first_list(t);
	for (unsigned i = 0; i < o->nodes && !o->dont_start; i++)
		town_start(t, i);
	return t;
}

void town_free(struct town *t)
{
	for (unsigned i = 0; i < t->o.nodes; i++) {
		struct node *n = &t->nodes[i];

		town_halt(t, n);
		town_clear_rows(&n->disk);
		for (unsigned k = 0; k < t->o.nodes; k++)
			buf_deinit(&n->disk.records[k]);
		buf_deinit(&n->disk.snapshot);
		buf_deinit(&n->disk.older);
		buf_deinit(&n->disk.revocations);
		buf_deinit(&n->own_record);
		buf_deinit(&n->store_json);
		free(n->disk.marks);
		free(n->disk.records);
		free(n->bytes_from);
		free(n->blocked_until);
	}
	for (unsigned i = 0; i < TOWN_HEARD_MAX; i++)
		buf_deinit(&t->heard[i].text);
	snapshot_deinit(&t->first);
	town_reach_end(t);
	net_free(t->net);
	free(t->nodes);
	free(t->by_id);
	free(t->due);
	free(t->pair_trouble);
	free(t);
}

/* ---- time ---- */

void town_arm(struct town *t, const struct node *n)
{
	t->due[n->index] = n->up && !net_is_frozen(t->net, n->index) ? core_deadline(n->core) : MONO_NEVER;
}

static unsigned next_node(const struct town *t)
{
	unsigned best = 0;

	for (unsigned i = 1; i < t->o.nodes; i++)
		if (mono_before(t->due[i], t->due[best]))
			best = i;
	return best;
}

static int64_t cpu_ns(const struct town *t)
{
	struct timespec at;

	if (!t->o.unchecked || t->o.untimed)
		return 0;
	(void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &at);
	return at.tv_sec * NS_PER_SEC + at.tv_nsec;
}

int64_t town_busy_ns(const struct town *t)
{
	return t->busy_ns;
}

/* Does the next thing, unless it comes after `end`. */
static bool step(struct town *t, mono_t end)
{
	struct node *n = &t->nodes[next_node(t)];
	mono_t net = net_next(t->net), core = t->due[n->index];
	mono_t at = mono_max(mono_min(net, core), town_now(t));
	int64_t began;

	if (mono_before(end, at))
		return false;
	town_reach_check(t, at);
	net_move(t->net, at);
	began = cpu_ns(t);
	if (mono_before(core, net)) {
		core_tick(n->core, town_wall(t, n->index), town_now(t));
		town_drain(t, n);
	} else {
		net_step(t->net);
	}
	t->busy_ns += cpu_ns(t) - began;
	return true;
}

void town_run(struct town *t, int64_t ms)
{
	mono_t end = mono_add_ms(town_now(t), ms);

	while (step(t, end))
		;
	town_reach_check(t, end);
	net_move(t->net, end);
}

bool town_run_until(struct town *t, bool (*holds)(struct town *t, void *of), void *of, int64_t ms)
{
	mono_t end = mono_add_ms(town_now(t), ms);

	while (!holds(t, of))
		if (!step(t, end)) {
			town_reach_check(t, end);
			net_move(t->net, end);
			return holds(t, of);
		}
	return true;
}

/* ---- nodes ---- */

static void trouble(struct town *t, unsigned node)
{
	t->nodes[node].trouble = town_now(t);
	town_reach_changed(t);
}

void town_start(struct town *t, unsigned node)
{
	assert(!t->nodes[node].up);
	trouble(t, node);
	town_reach_anew(t, node);
	t->nodes[node].killed = false;
	t->nodes[node].powered_on = mono_min(t->nodes[node].powered_on, town_now(t));
	net_start(t->net, node);
	if (!t->o.coreless)
		town_boot(t, &t->nodes[node]);
}

void town_kill(struct town *t, unsigned node)
{
	trouble(t, node);
	t->nodes[node].killed = true;
	net_kill(t->net, node);
	town_halt(t, &t->nodes[node]);
}

void town_crash(struct town *t, unsigned node)
{
	trouble(t, node);
	t->nodes[node].killed = true;
	net_crash(t->net, node);
	town_halt(t, &t->nodes[node]);
}

void town_restart(struct town *t, unsigned node)
{
	struct node *n = &t->nodes[node];

	(void)core_restarting(n->core, NOW(t, n));
	town_drain(t, n);
	town_run(t, 50);
	n->disk.unclean = false;
	town_kill(t, node);
	n->killed = false; /* it may be missed later: it said so */
}

void town_vanish(struct town *t, unsigned node)
{
	trouble(t, node);
	t->nodes[node].powered_on = MONO_NEVER;
	net_vanish(t->net, node);
	town_halt(t, &t->nodes[node]);
}

void town_renumber(struct town *t, unsigned node)
{
	struct node *n = &t->nodes[node];

	trouble(t, node);
	for (unsigned i = 0; i < t->o.nodes; i++) /* its conns lead nowhere, and nobody is told */
		if (!mono_is_never(*town_pair(t, node, i)))
			*town_pair(t, node, i) = *town_pair(t, i, node) = town_now(t);
	n->street++;
	town_seal_record(t, n);
	net_renumber(t->net, node);
	town_reach_moved(t, node);
}

void town_freeze(struct town *t, unsigned node)
{
	trouble(t, node);
	net_freeze(t->net, node);
	town_arm(t, &t->nodes[node]);
}

void town_thaw(struct town *t, unsigned node)
{
	struct node *n = &t->nodes[node];
	int64_t ms = net_thaw(t->net, node);

	trouble(t, node);
	n->thawed = town_now(t);
	if (n->up)
		core_stalled(n->core, ms, town_wall(t, node), town_now(t));
	town_drain(t, n);
	net_thaw_rest(t->net, node);
}

void town_call(struct town *t, unsigned node, const char *name)
{
	struct metadata card = {.name = bytes_str(name)};
	struct node *n = &t->nodes[node];

	core_set_metadata(n->core, &card, town_wall(t, node), town_now(t));
	town_drain(t, n);
}

void town_tidy(struct town *t)
{
	for (struct node *n = t->nodes; n < t->nodes + t->o.nodes; n++) {
		if (!n->up || net_is_frozen(t->net, n->index))
			continue;
		for (const struct wire *w = n->wires; w; w = w->next)
			core_conn_idle(n->core, w->id, NOW(t, n));
		town_drain(t, n);
	}
}

void town_need(struct town *t, unsigned node, unsigned other)
{
	core_request_conn(t->nodes[node].core, &t->nodes[other].id, town_now(t));
	town_drain(t, &t->nodes[node]);
}

void town_sync(struct town *t, unsigned node)
{
	struct node *n = &t->nodes[node];

	core_sync_now(n->core, NOW(t, n));
	town_drain(t, n);
}

void town_set_timer(struct town *t, unsigned node, int64_t us, uint32_t what)
{
	net_after(t->net, node, us, (uint64_t)AT_APP << 56 | what);
}

void town_skew(struct town *t, unsigned node, int64_t ms)
{
	t->nodes[node].skew_ms = ms;
}

void town_fail_store(struct town *t, unsigned node, unsigned nth, unsigned how)
{
	t->nodes[node].fail_in = nth + 1;
	t->nodes[node].fail_how = how;
}

bool town_is_up(const struct town *t, unsigned node)
{
	return t->nodes[node].up;
}

struct core *town_core(struct town *t, unsigned node)
{
	return t->nodes[node].core;
}

struct peer_id town_id(const struct town *t, unsigned node)
{
	return t->nodes[node].id;
}

struct net *town_net(struct town *t)
{
	return t->net;
}

/* ---- cuts ---- */

void town_cut_one_way(struct town *t, unsigned from, unsigned to, bool cut)
{
	net_cut(t->net, from, to, cut);
	town_reach_changed(t);
	*town_pair(t, from, to) = *town_pair(t, to, from) = town_now(t);
	if (cut) /* for as long as it lasts */
		*town_pair(t, from, to) = *town_pair(t, to, from) = MONO_NEVER;
}

void town_cut(struct town *t, unsigned a, unsigned b, bool cut)
{
	town_cut_one_way(t, a, b, cut);
	town_cut_one_way(t, b, a, cut);
}

void town_split(struct town *t, uint64_t side)
{
	for (unsigned a = 0; a < t->o.nodes; a++)
		for (unsigned b = 0; b < a; b++)
			if ((side >> a % 64 & 1) != (side >> b % 64 & 1))
				town_cut(t, a, b, true);
}

void town_heal(struct town *t)
{
	for (unsigned a = 0; a < t->o.nodes; a++)
		for (unsigned b = 0; b < a; b++)
			if (mono_is_never(*town_pair(t, a, b)))
				town_cut(t, a, b, false);
}

/* ---- publishing ---- */

uint64_t town_publish(struct town *t, unsigned node, const struct snapshot *s)
{
	struct node *n = &t->nodes[node];
	uint64_t token = ++t->tokens;

	t->asked[token % TOWN_TOKENS_MAX] =
		(struct asked){.node = node, .stamp = snapshot_stamp(s)};
	core_snapshot_in(n->core, token, SNAPSHOT_LOCAL, 0, buf_bytes(&s->raw), town_wall(t, node),
		town_now(t));
	town_drain(t, n);
	return token;
}

struct town_verdict town_verdict(const struct town *t, uint64_t token)
{
	return t->asked[token % TOWN_TOKENS_MAX].verdict;
}

/* ---- what they think ---- */

enum core_state town_state(struct town *t, unsigned node)
{
	struct core_view v;

	core_view(t->nodes[node].core, town_wall(t, node), town_now(t), &v);
	return v.state;
}

static bool member_of(struct town *t, unsigned node, unsigned other, struct core_member *ret)
{
	return t->nodes[node].up && core_member_get(t->nodes[node].core, &t->nodes[other].id,
					    town_wall(t, node), town_now(t), ret);
}

bool town_sees(struct town *t, unsigned node, unsigned other)
{
	struct core_member m;

	return member_of(t, node, other, &m) && m.online;
}

bool town_lists(struct town *t, unsigned node, unsigned other)
{
	return t->nodes[node].up && core_is_member(t->nodes[node].core, &t->nodes[other].id);
}

bool town_is_linked(struct town *t, unsigned node, unsigned other)
{
	struct core_member m;

	return member_of(t, node, other, &m) && m.conn != 0;
}

bool town_holds(struct town *t, unsigned node, const struct snapshot *s)
{
	const struct snapshot *held = t->nodes[node].up ? core_snapshot(t->nodes[node].core) : NULL;

	/* A reset that came since is put beside it. */
	return held && memcmp(held->hash, s->hash, sizeof(s->hash)) == 0 && held->reset.number >= s->reset.number;
}

unsigned town_count_holding(struct town *t, const struct snapshot *s)
{
	unsigned n = 0;

	for (unsigned i = 0; i < t->o.nodes; i++)
		n += town_holds(t, i, s);
	return n;
}

bool town_all(struct town *t, enum core_state s)
{
	for (unsigned i = 0; i < t->o.nodes; i++)
		if (t->nodes[i].up && town_state(t, i) != s)
			return false;
	return true;
}

struct town_count town_count(const struct town *t)
{
	return t->count;
}

uint64_t town_false_downs(const struct town *t)
{
	return t->false_downs;
}

uint64_t town_trace(const struct town *t)
{
	return t->trace;
}

bool town_alerted(const struct town *t, unsigned node, const char *kind)
{
	for (size_t i = 0; i < t->nodes[node].alert_count; i++)
		if (strcmp(t->nodes[node].alerts[i], kind) == 0)
			return true;
	return false;
}
