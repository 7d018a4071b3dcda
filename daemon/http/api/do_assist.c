/* SPDX-License-Identifier: Apache-2.0 */
/* do_assist.c: assist.get, and the same request over HTTP. */
#include <stdlib.h>
#include <string.h>

#include "daemon/http/api/assist.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/known.h"
#include "daemon/control/shape.h"
#include "daemon/nat/feature.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define KEEP_ALIVE_S    30
#define RECONNECT_MS    1000
#define RECONNECT_MS_MAX 60000

struct targets {
	struct path_probe_target at[PATH_PROBE_ADDRS_MAX];
	size_t count;
	/* The paths of connections on several networks. They are checked all the time, so they need no probe. */
	struct ranked_path checked[PATH_PROBE_ADDRS_MAX];
	size_t checked_count;
};

struct assist {
	const struct control_node *n;
	struct peer_id peer;
	json_t *unsupported; /* owned */
	json_t *networks;    /* owned */
	struct targets targets;
	bool shows_members;
	assist_done_fn *on_done;
	void *arg;
};

/* ---- targets ---- */

static bool is_checked(const struct targets *t, const struct maddr *addr)
{
	for (size_t i = 0; i < t->checked_count; i++)
		if (maddr_eq(&t->checked[i].addr, addr))
			return true;
	return false;
}

/* Adds the remote or the local end of each working path. */
static void add_checked(const struct control_node *n, const struct paths *paths, bool is_remote, struct targets *t)
{
	for (size_t i = 0; paths && i < paths->count && t->checked_count < PATH_PROBE_ADDRS_MAX; i++) {
		const struct path *p = &paths->at[i];
		struct ranked_path r = {
			.tries = PATHS_STREAK, .answered = PATHS_STREAK - p->misses, .rtt_ns = p->rtt_ns};

		maddr_from_ip_quic(is_remote ? &p->plan.ends.remote : &p->plan.ends.local, &r.addr);
		r.transport = ranked_path_transport(&r.addr);
		r.at = loop_wall_at(n->loop, paths_answered_at(paths, p));
		if (p->state == PATH_UP && !is_checked(t, &r.addr))
			t->checked[t->checked_count++] = r;
	}
}

static bool is_on_failed_path(const struct paths *paths, const struct maddr *addr)
{
	struct maddr_ip ip;

	for (size_t i = 0; paths && i < paths->count && maddr_to_ip(addr, &ip) == 0; i++)
		if (paths->at[i].state == PATH_DOWN && subnet_is_same_ip(&paths->at[i].plan.ends.remote, &ip))
			return true;
	return false;
}

static const struct paths *find_paths(const struct control_node *n, uint64_t conn)
{
	return n->networks ? path_drive_get(n->networks, conn) : NULL;
}

static void add_target(struct targets *t, const struct maddr *addr, uint64_t conn)
{
	struct maddr bare = *addr;
	enum maddr_kind kind = maddr_kind(addr);

	if (kind != MADDR_CIRCUIT)
		(void)maddr_split_peer(&bare, NULL);
	if (t->count == PATH_PROBE_ADDRS_MAX || kind == MADDR_OTHER || kind == MADDR_DNS || kind == MADDR_DNSADDR)
		return;
	if (is_checked(t, &bare))
		return;
	for (size_t i = 0; i < t->count; i++)
		if (maddr_eq(&t->at[i].addr, &bare))
			return;
	t->at[t->count++] = (struct path_probe_target){bare, conn};
}

/* The current connection comes first if we dialed it. The source address of an inbound connection cannot be dialed. */
static void add_member(const struct control_node *n, const struct peer_id *peer, struct targets *t)
{
	const struct paths *paths = find_paths(n, swarm_find(n->swarm, peer));
	struct swarm_conn c;
	struct core_addr a;

	add_checked(n, paths, true, t);
	if (swarm_get(n->swarm, swarm_find(n->swarm, peer), &c) && c.side == CONN_DIALER)
		add_target(t, &c.remote, c.id);
	for (size_t i = 0; core_addr_at(n->core, peer, i, &a); i++)
		if (!is_on_failed_path(paths, &a.addr))
			add_target(t, &a.addr, 0);
}

/* Adds the local addresses of the checked paths and of the current inbound connections. */
static void add_self(const struct control_node *n, struct targets *t)
{
	struct swarm_conn c;

	for (uint64_t id = swarm_next(n->swarm, 0); id; id = swarm_next(n->swarm, id))
		add_checked(n, find_paths(n, id), false, t);
	for (uint64_t id = swarm_next(n->swarm, 0); id; id = swarm_next(n->swarm, id))
		if (swarm_get(n->swarm, id, &c) && c.is_up && c.side == CONN_LISTENER)
			add_target(t, &c.local, id);
}

/* A client may name only addresses with its own IP. */
static int add_client_addrs(const struct assist_request *q, struct targets *t)
{
	const json_t *list = json_object_get(q->params, "addresses"), *v;
	size_t i;

	json_array_foreach(list, i, v) {
		struct maddr addr;
		struct maddr_ip ip;

		if (!json_is_string(v) || maddr_parse(bytes_str(json_string_value(v)), &addr))
			return P2P_ERR_INVALID;
		(void)maddr_split_peer(&addr, NULL);
		if (peer_id_is_none(q->client) || !q->from || maddr_to_ip(&addr, &ip) || ip.family != q->from->family ||
			memcmp(ip.ip, q->from->ip, sizeof(ip.ip)) != 0)
			return P2P_ERR_DENIED;
		add_target(t, &addr, 0);
	}
	return 0;
}

/* ---- the result ---- */

static json_t *shape_paths(const struct ranked_path *paths, size_t count)
{
	json_t *list = json_array();

	for (size_t i = 0; i < count; i++)
		json_array_append_new(list,
			json_pack("{s:s, s:o, s:i, s:o, s:i, s:i, s:o}", "transport", paths[i].transport, "address",
				shape_addr(&paths[i].addr), "priority", (int)i + 1, "rtt_ms", shape_ms(paths[i].rtt_ns),
				"tries", (int)paths[i].tries, "answered", (int)paths[i].answered, "measured_at",
				shape_time(paths[i].at)));
	return list;
}

/* Lists the relays at which this node has a reservation. */
static json_t *shape_relays(const struct control_node *n)
{
	json_t *list = json_array();
	struct peer_id id;
	wall_t until;

	for (size_t i = 0; nat_of(n) && relay_client_reservation_at(nat_of(n)->client, i, &id, &until); i++)
		json_array_append_new(
			list, json_pack("{s:o, s:o}", "peer_id", shape_peer(&id), "until", shape_time(until)));
	return list;
}

static void on_measured(void *arg, const struct ranked_path *probed, size_t probed_count)
{
	struct assist *a = arg;
	struct ranked_path paths[2 * PATH_PROBE_ADDRS_MAX];
	size_t count = a->targets.checked_count;

	memcpy(paths, a->targets.checked, count * sizeof(*paths));
	for (size_t i = 0; i < probed_count; i++)
		paths[count++] = probed[i];
	ranked_paths_sort(paths, count);
	if (count > PATH_PROBE_ADDRS_MAX)
		count = PATH_PROBE_ADDRS_MAX;
	a->on_done(a->arg,
		json_pack("{s:o, s:o, s:o, s:i, s:{s:i, s:i}, s:o, s:o}", "peer_id", shape_peer(&a->peer), "paths",
			shape_paths(paths, count), "relays", a->shows_members ? shape_relays(a->n) : json_array(),
			"keep_alive_s", KEEP_ALIVE_S, "reconnect", "first_ms", RECONNECT_MS, "max_ms", RECONNECT_MS_MAX,
			"unsupported", a->unsupported, "networks", a->networks));
	free(a);
}

/* Lists the requested features that this implementation lacks. */
static json_t *list_unsupported(const json_t *params)
{
	static const char *const known[] = {"reality", "fec"};
	json_t *list = json_array();

	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (json_object_get(params, known[i]))
			json_array_append_new(list, json_string(known[i]));
	return list;
}

/* True for a token, the control socket, a member and an admin. A contact must learn nothing about other members. */
static bool may_see_members(const struct control_node *n, const struct peer_id *client)
{
	for (size_t i = 0; i < n->config->admin_peer_count; i++)
		if (peer_id_eq(&n->config->admin_peers[i], client))
			return true;
	return peer_id_is_none(client) || core_is_member(n->core, client);
}

/* Accepts what the CLI accepts for one member: a name, a peer id or a prefix of one, or a tag. A contact may give
 * only the full ID of this node. */
static int find_member(const struct control_node *n, const struct peer_id *client, const char *typed,
	struct peer_id *ret)
{
	struct known_choice choice;
	struct known known;
	int err = 0;

	if (!may_see_members(n, client))
		return known_parse(typed, ret) == 0 && peer_id_eq(ret, swarm_self(n->swarm)) ? 0 : P2P_ERR_NOT_FOUND;
	known_init(&known, n);
	known_choose(&known, typed, &choice);
	if (choice.count == 0)
		err = P2P_ERR_NOT_FOUND;
	else if (choice.count > 1 || choice.is_contested)
		err = P2P_ERR_EXISTS;
	else
		*ret = choice.peers[0];
	known_choice_deinit(&choice);
	known_deinit(&known);
	return err;
}

int assist_start(const struct control_node *n, const struct assist_request *q, assist_done_fn *on_done, void *arg)
{
	const char *typed = json_string_value(json_object_get(q->params, "peer"));
	struct peer_id peer = *swarm_self(n->swarm);
	struct targets t = {.count = 0};
	struct assist *a;
	int err = typed && !json_object_get(q->params, "addresses") ? find_member(n, q->client, typed, &peer) : 0;

	if (err)
		return err;
	if (json_object_get(q->params, "addresses")) {
		peer = *q->client;
		err = add_client_addrs(q, &t);
	} else if (json_object_get(q->params, "peer") && !typed) {
		err = P2P_ERR_NOT_FOUND;
	} else if (peer_id_eq(&peer, swarm_self(n->swarm))) {
		add_self(n, &t);
	} else if (core_is_member(n->core, &peer)) {
		add_member(n, &peer, &t);
	} else {
		err = P2P_ERR_NOT_FOUND;
	}
	if (err)
		return err;
	a = xcalloc(1, sizeof(*a));
	*a = (struct assist){
		.n = n, .peer = peer, .unsupported = list_unsupported(q->params), .on_done = on_done, .arg = arg};
	a->shows_members = may_see_members(n, q->client);
	a->networks = a->shows_members ? shape_network_paths(n, swarm_find(n->swarm, &peer)) : json_array();
	a->targets = t;
	err = path_probe_start(n->paths, &peer, t.at, t.count, on_measured, a);
	if (err) {
		json_decref(a->unsupported);
		json_decref(a->networks);
		free(a);
	}
	return err;
}

/* ---- the control socket ---- */

static void on_answer(void *arg, json_t *take_result)
{
	ticket_ok(arg, take_result);
}

struct answer *do_ASSIST_GET(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct peer_id peer = *swarm_self(n->swarm);
	const struct peer_id no_peer = PEER_ID_NONE;
	json_t *params;
	char text[PEER_ID_TEXT_SIZE];
	struct answer *answer = call_text(c, "peer") ? call_peer(c, "peer", &peer) : NULL;
	struct ticket *t;
	int err;

	if (answer)
		return answer;
	params = json_pack("{s:s}", "peer", peer_id_text(&peer, text));
	answer = call_later(c, &t);
	err = assist_start(n, &(struct assist_request){.params = params, .client = &no_peer}, on_answer, t);
	json_decref(params);
	if (err == P2P_ERR_FULL)
		ticket_fail(t, RPC_ERR_BUSY, NULL);
	else if (err)
		ticket_fail_with(t, RPC_ERR_NOT_FOUND, NULL, "list the members: p2posctl member list",
			"that peer is not a member");
	return answer;
}
