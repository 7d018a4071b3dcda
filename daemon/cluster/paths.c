/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/cluster/paths.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

#include "daemon/io/interfaces.h"
#include "daemon/io/udp_source.h"
#include "daemon/net/ask.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "daemon/sys/metrics_named.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/cluster/addresses.h"
#include "proto/p2pos/protocols.h"

#define NOTE_KEY        "networks"
#define OFFER_MS        5000 /* for the answer */
#define OFFER_RETRY_MS  1000 /* doubles */
#define OFFER_TRIES_MAX 6    /* then the peer gets none until something changes */
#define READ_AGAIN_MS   1000 /* the interfaces are read at most this often for new connections */
#define HOST_IPS_MAX    1024 /* further addresses of the host are not considered */

static const struct json_limits offer_limits = PATH_OFFER_LIMITS;

/* The paths of one QUIC connection to a member. */
struct session {
	uint64_t conn; /* the key of the table, and the session number in our offers */
	struct path_drive *d;
	struct peer_id peer;
	uint8_t key[PATH_KEY_BYTES];
	struct path_offer theirs; /* its session is 0 before the first one */
	uint64_t newest_request;  /* the stamp of the peer's latest round */

	uint64_t offered_seq, offering_seq; /* of our offer that the peer has, and of the one in `ask` */
	struct ask *ask;
	unsigned offer_tries;
	struct timer offer_timer;

	struct paths paths;
	enum path_state logged[PATHS_MAX];
	struct timer timer;
	UT_hash_handle hh;
};

struct path_drive {
	struct path_drive_opts o;
	struct swarm *swarm;
	struct loop *loop;
	struct maddr_ip listeners[LISTEN_DOORS_MAX];
	size_t listener_count;
	struct network_policy policy; /* owns `ignored` */
	struct networks networks;
	struct network_address *host; /* owned; all addresses, as of `read_at` */
	size_t host_count;
	mono_t read_at;
	struct maddr_ip main_ip; /* see ip_choice.h */
	uint64_t seq; /* of our offer */
	struct session *sessions;
	struct turn_end publish;
};

static struct session *find_session(const struct path_drive *d, uint64_t conn)
{
	struct session *s;

	HASH_FIND(hh, d->sessions, &conn, sizeof(conn), s);
	return s;
}

static void save_networks(const struct path_drive *d)
{
	struct buf text = BUF_INIT;

	networks_save(&d->networks, &text);
	store_put_note(d->o.store, &(struct store_note){.key = NOTE_KEY, .value = buf_bytes(&text)});
	buf_deinit(&text);
}

/* The peers get the new offer at the end of the turn. */
static void change_offer(struct path_drive *d)
{
	d->seq++;
	loop_at_turn_end(d->loop, &d->publish);
}

/* ---- probes ---- */

static void send_probe(const struct session *s, struct path_probe probe, const struct datagram_path *path)
{
	uint8_t datagram[PATH_PROBE_BYTES];

	probe.session = s->theirs.session;
	path_probe_seal(&probe, s->theirs.key, datagram);
	quic_ports_send(s->d->o.ports, path, swarm_get_dscp(s->d->swarm), bytes_of(datagram, sizeof(datagram)));
}

static const char *name_network(const struct path *p, char to[SUBNET_TEXT_SIZE])
{
	const struct subnet network = subnet_mask(&p->plan.local.address);

	return subnet_text(&network, to);
}

static void record_states(struct session *s)
{
	for (size_t i = 0; i < s->paths.count; i++) {
		const struct path *p = &s->paths.at[i];
		char network[SUBNET_TEXT_SIZE];

		if (p->state == PATH_DOWN && s->logged[i] != PATH_DOWN)
			log_warn("NETWORK", "path_down", kv_peer("peer_id", &s->peer),
				kv_text("network", name_network(p, network)));
		if (p->state == PATH_UP && s->logged[i] == PATH_DOWN)
			log_info("NETWORK", "path_up", kv_peer("peer_id", &s->peer),
				kv_text("network", name_network(p, network)));
		s->logged[i] = p->state;
		if (p->state != PATH_UP || !paths_have_spare(&s->paths))
			continue;
		if (networks_note_working(&s->d->networks, &p->plan.ends.local)) {
			save_networks(s->d);
			change_offer(s->d);
		}
	}
}

static void apply_route(const struct session *s)
{
	const struct path *active = paths_get_active(&s->paths);
	char network[SUBNET_TEXT_SIZE];
	struct swarm_route route;

	if (!active || !swarm_get_route(s->d->swarm, s->conn, &route))
		return;
	if (!datagram_path_eq(&route.in_use, &active->plan.ends)) {
		log_info("NETWORK", "path_switched", kv_peer("peer_id", &s->peer),
			kv_text("network", name_network(active, network)));
		metric_inc(M_PATH_SWITCHES);
	} else if (s->paths.count < 2 && datagram_path_eq(&route.in_use, &route.origin)) {
		return; /* a connection with one path is left to QUIC, which follows a NAT router's new port */
	}
	swarm_set_route(s->d->swarm, s->conn, &active->plan.ends, paths_have_spare(&s->paths));
}

static void run_session(struct session *s)
{
	int64_t interval_ms = paths_interval_ms(HASH_COUNT(s->d->sessions));
	struct path_probe probe;

	if (paths_tick(&s->paths, interval_ms, loop_clock(s->d->loop), &probe))
		for (size_t i = 0; i < s->paths.count; i++)
			send_probe(s, probe, &s->paths.at[i].plan.ends);
	apply_route(s);
	record_states(s);
	loop_timer_set(s->d->loop, &s->timer, paths_deadline(&s->paths, interval_ms));
}

static void on_timer(void *arg, mono_t now)
{
	(void)now;
	run_session(arg);
}

static void on_late(void *arg, uint64_t conn)
{
	struct session *s = find_session(arg, conn);

	if (!s)
		return;
	paths_note_lateness(&s->paths, PATHS_LATE);
	run_session(s);
}

static void answer_request(struct session *s, const struct path_probe *request, const struct datagram_path *path)
{
	if (request->stamp < s->newest_request) /* a replay, or too late to be of use */
		return;
	if (request->kind == PATH_PROBE_URGENT && request->stamp > s->newest_request)
		paths_note_lateness(&s->paths, PATHS_ASKED);
	s->newest_request = request->stamp;
	/* The answer invites the peer to send on this path, which QUIC must then not see. */
	swarm_set_route(s->d->swarm, s->conn, NULL, paths_have_spare(&s->paths));
	send_probe(s, (struct path_probe){.kind = PATH_PROBE_ANSWER, .stamp = request->stamp}, path);
}

static bool on_datagram(void *arg, const struct datagram *in)
{
	struct path_drive *d = arg;
	struct path_probe probe;
	struct session *s;

	if (!path_probe_parse(in->data, &probe))
		return false;
	s = find_session(d, probe.session);
	if (!s || !s->theirs.session || !path_probe_is_authentic(in->data, s->key))
		return true;
	if (probe.kind != PATH_PROBE_ANSWER)
		answer_request(s, &probe, &in->path);
	else if (paths_note_answer(&s->paths, &in->path.remote, probe.stamp, loop_clock(d->loop)))
		swarm_vouch(d->swarm, s->conn);
	run_session(s);
	return true;
}

/* ---- offers ---- */

static void plan_paths(struct session *s)
{
	struct maddr_ip sources[PATH_ADDRESSES_MAX] = {0};
	struct network_peer peer = {.offer = &s->theirs, .sources = sources};
	struct path_plan plans[PATHS_MAX];
	struct swarm_route route;
	size_t count;

	if (!s->theirs.session || !swarm_get_route(s->d->swarm, s->conn, &route))
		return;
	peer.origin = route.origin;
	for (size_t i = 0; i < s->theirs.count; i++)
		if (udp_source(&s->theirs.addresses[i].ip, &sources[i]))
			sources[i] = (struct maddr_ip){0};
	count = networks_plan_paths(&s->d->networks, &s->d->policy, &peer, plans);
	paths_set(&s->paths, plans, count, &route.in_use, loop_clock(s->d->loop));
	for (size_t i = 0; i < count; i++)
		s->logged[i] = s->paths.at[i].state;
	/* Not at once: the answer to an offer must leave before the first probe. */
	loop_timer_in_ms(s->d->loop, &s->timer, 1);
}

static void print_offer(const struct session *s, struct buf *out)
{
	struct path_offer offer = {.session = s->conn, .seq = s->d->seq};

	memcpy(offer.key, s->key, sizeof(offer.key));
	networks_describe(&s->d->networks, &s->d->policy, &offer);
	(void)path_offer_print(out, &offer); /* the buffer has no maximum */
}

static int accept_offer(struct session *s, struct bytes json)
{
	struct path_offer offer;
	int err = path_offer_parse(json, &offer);

	if (err) {
		log_info("NETWORK", "message_refused", kv_peer("peer_id", &s->peer), kv_text("protocol", "paths"),
			kv_err("reason", err));
		return err;
	}
	if (s->theirs.session && offer.seq <= s->theirs.seq)
		return 0;
	s->theirs = offer;
	plan_paths(s);
	return 0;
}

static void send_offer(struct session *s);

static void retry_offer(struct session *s)
{
	if (s->offer_tries < OFFER_TRIES_MAX)
		loop_timer_in_ms(s->d->loop, &s->offer_timer, (int64_t)OFFER_RETRY_MS << s->offer_tries++);
}

static void on_offer_answered(void *arg, int err, struct bytes json)
{
	struct session *s = arg;

	s->ask = NULL;
	if (err || accept_offer(s, json)) {
		retry_offer(s);
		return;
	}
	s->offered_seq = s->offering_seq;
	s->offer_tries = 0;
	send_offer(s);
}

static void send_offer(struct session *s)
{
	struct buf text = BUF_INIT;
	struct ask_opts opts = {.conn = s->conn,
		.protocol = PROTOCOL_PATHS,
		.answer_limits = &offer_limits,
		.timeout_ms = OFFER_MS,
		.on_done = on_offer_answered,
		.arg = s};

	if (s->ask || s->offered_seq == s->d->seq)
		return;
	print_offer(s, &text);
	opts.question = buf_bytes(&text);
	s->offering_seq = s->d->seq;
	if (ask_send(s->d->o.streams, &opts, &s->ask)) {
		s->ask = NULL;
		retry_offer(s);
	}
	buf_deinit(&text);
}

static void on_offer_timer(void *arg, mono_t now)
{
	(void)now;
	send_offer(arg);
}

/* ---- sessions ---- */

/* Returns NULL unless this is a QUIC connection to a member on another host. */
static struct session *open_session(struct path_drive *d, uint64_t conn)
{
	struct session *s = find_session(d, conn);
	struct swarm_conn c;

	if (s)
		return s;
	if (core_conn_class(d->o.core, conn) != CORE_MEMBER || !swarm_get(d->swarm, conn, &c) || !c.is_up)
		return NULL;
	if (maddr_kind(&c.remote) != MADDR_QUIC || maddr_reach(&c.remote) == MADDR_REACH_LOOPBACK)
		return NULL;
	s = xcalloc(1, sizeof(*s));
	*s = (struct session){.conn = conn, .d = d, .peer = c.peer};
	s->timer = TIMER(on_timer, s);
	s->offer_timer = TIMER(on_offer_timer, s);
	rng_fill(swarm_rng(d->swarm), s->key, sizeof(s->key));
	paths_init(&s->paths, loop_clock(d->loop));
	HASH_ADD(hh, d->sessions, conn, sizeof(s->conn), s);
	return s;
}

static void free_session(struct path_drive *d, struct session *s)
{
	if (s->ask)
		ask_cancel(s->ask);
	loop_timer_stop(d->loop, &s->timer);
	loop_timer_stop(d->loop, &s->offer_timer);
	assert(d->sessions && (s == d->sessions) == !s->hh.prev); /* the static analyzer cannot derive this */
	HASH_DEL(d->sessions, s);
	free(s);
}

static void on_offer(void *arg, struct ask_call *call, int err, struct bytes json)
{
	struct session *s = open_session(arg, ask_call_conn(call));
	struct buf text = BUF_INIT;

	if (err || !s || accept_offer(s, json)) {
		ask_refuse(call);
		return;
	}
	print_offer(s, &text);
	ask_answer(call, buf_bytes(&text));
	buf_deinit(&text);
}

static bool has_several_networks(const struct path_drive *d, uint64_t conn)
{
	return identify_has_protocol(d->o.identify, conn, PROTOCOL_PATHS);
}

static void offer_if_useful(struct path_drive *d, uint64_t conn)
{
	struct session *s = find_session(d, conn);

	if (!s && networks_are_redundant(&d->networks) && has_several_networks(d, conn))
		s = open_session(d, conn);
	if (s)
		send_offer(s);
}

static void publish_offer(void *arg)
{
	struct path_drive *d = arg;

	for (uint64_t conn = 0; (conn = swarm_next(d->swarm, conn)) != 0;)
		offer_if_useful(d, conn);
}

static void plan_all_paths(struct path_drive *d)
{
	for (struct session *s = d->sessions; s; s = s->hh.next)
		plan_paths(s);
}

static void mark_addresses_in_use(const struct path_drive *d, struct network_address *host, size_t count)
{
	struct swarm_route route;

	for (uint64_t conn = 0; (conn = swarm_next(d->swarm, conn)) != 0;) {
		if (core_conn_class(d->o.core, conn) != CORE_MEMBER || !swarm_get_route(d->swarm, conn, &route))
			continue;
		for (size_t i = 0; i < count; i++)
			host[i].is_in_use |= subnet_is_same_ip(&host[i].address.ip, &route.origin.local);
	}
}

/* Returns whether the networks have changed. */
static bool read_interfaces(struct path_drive *d)
{
	struct interface_address *found = xmalloc(HOST_IPS_MAX * sizeof(*found));
	size_t count = interface_list_addresses(found, HOST_IPS_MAX);
	struct network_address *host = xcalloc(count + 1, sizeof(*host));
	const struct network_facts facts = {
		.host = host, .host_count = count, .listeners = d->listeners, .listener_count = d->listener_count};
	bool was_redundant = networks_are_redundant(&d->networks);

	d->read_at = loop_now(d->loop);
	for (size_t i = 0; i < count; i++) {
		(void)text_copy(host[i].interface, sizeof(host[i].interface), bytes_str(found[i].name));
		host[i].address = found[i].address;
	}
	free(found);
	if (count > PATH_ADDRESSES_MAX)
		mark_addresses_in_use(d, host, count);
	/* A list without even loopback means that the kernel did not answer. */
	if (count == 0) {
		free(host);
		return false;
	}
	free(d->host);
	d->host = host;
	d->host_count = count;
	if (!networks_update(&d->networks, &facts, &d->policy))
		return false;
	if (was_redundant)
		save_networks(d);
	change_offer(d);
	return true;
}

static void announce_protocol(const struct path_drive *d)
{
	if (streams_tell(d->o.streams, PROTOCOL_PATHS, networks_are_redundant(&d->networks)))
		identify_push_all(d->o.identify);
}

void path_drive_configure(
	struct path_drive *d, const struct listen_door *sockets, size_t count, const struct network_policy *policy)
{
	struct subnet *ignored = xcalloc(policy->ignored_count + 1, sizeof(*ignored));
	char was[SUBNET_TEXT_SIZE], is[SUBNET_TEXT_SIZE];

	if (strcmp(subnet_text(&d->policy.preferred, was), subnet_text(&policy->preferred, is)) != 0)
		change_offer(d);
	for (size_t i = 0; i < policy->ignored_count; i++)
		ignored[i] = policy->ignored[i];
	free((void *)d->policy.ignored);
	d->policy = *policy;
	d->policy.ignored = ignored;
	d->listener_count = 0;
	for (size_t i = 0; i < count && d->listener_count < LISTEN_DOORS_MAX; i++)
		if (sockets[i].has_quic)
			d->listeners[d->listener_count++] = sockets[i].ip;
	(void)read_interfaces(d);
	announce_protocol(d);
	plan_all_paths(d); /* the policy or the routing table may have changed, too */
}

/* The first connection to a member decides, for as long as the host has that address. */
static void update_main_ip(struct path_drive *d, uint64_t conn)
{
	const struct ip_facts facts = {.host = d->host, .host_count = d->host_count};
	struct maddr_ip remote, source;
	struct core_member own;
	struct swarm_conn c;

	if (core_conn_class(d->o.core, conn) != CORE_MEMBER || !swarm_get(d->swarm, conn, &c))
		return;
	if (!core_member_get(d->o.core, swarm_self(d->swarm), loop_wall(d->loop), loop_now(d->loop), &own))
		return;
	if (!ip_choose_main(&facts, &d->main_ip, &source) && !maddr_to_ip(&c.remote, &remote) &&
		!udp_source(&remote, &source))
		(void)ip_choose_main(&facts, &source, &d->main_ip);
	if (own.is_non_voting && self_set_main_ip(d->o.self, &d->main_ip))
		identify_push_all(d->o.identify);
}

void path_drive_note_conn(struct path_drive *d, uint64_t conn)
{
	update_main_ip(d, conn);
	/* The peer may have been given a second network together with this node. */
	if (has_several_networks(d, conn) && mono_since_ms(loop_now(d->loop), d->read_at) >= READ_AGAIN_MS &&
		read_interfaces(d)) {
		announce_protocol(d);
		plan_all_paths(d);
	}
	offer_if_useful(d, conn);
}

void path_drive_note_gone(struct path_drive *d, uint64_t conn)
{
	struct session *s = find_session(d, conn);

	if (s)
		free_session(d, s);
}

static bool is_reported(const struct session *s)
{
	return s->paths.count >= 2;
}

const struct paths *path_drive_get(const struct path_drive *d, uint64_t conn)
{
	const struct session *s = find_session(d, conn);

	return s && is_reported(s) ? &s->paths : NULL;
}

/* ---- reports ---- */

bool path_drive_choose_among(const struct path_drive *d, uint64_t conn, struct ip_facts *facts, struct maddr_ip *ret)
{
	if (!d)
		return false;
	facts->paths = path_drive_get(d, conn);
	facts->policy = &d->policy;
	facts->host = d->host;
	facts->host_count = d->host_count;
	facts->main = d->main_ip;
	return ip_choose(facts, ret);
}

bool path_drive_choose_ip(const struct path_drive *d, const struct core_member *m, struct maddr_ip *ret)
{
	struct ip_facts facts = {0};

	if (!d)
		return false;
	core_list_ips(d->o.core, &m->peer, &facts);
	return path_drive_choose_among(d, m->conn, &facts, ret);
}

/* Returns the number of summaries, which grows by one if the path is the first on its network. */
/* A non-voting member may sleep, and a member's other connections carry nothing. */
static bool is_in_use(const struct path_drive *d, const struct session *s)
{
	struct core_member m;

	if (!core_member_get(d->o.core, &s->peer, loop_wall(d->loop), loop_now(d->loop), &m))
		return false;
	return m.conn == s->conn && (m.online || !m.is_non_voting);
}

static size_t add_to_summary(const struct path_drive *d, const struct session *s, const struct path *p,
	struct network_summary *all, size_t count)
{
	struct network_summary fresh = {.down_since = MONO_NEVER}, *sum = all;

	(void)name_network(p, fresh.name);
	memcpy(fresh.interface, p->plan.local.interface, sizeof(fresh.interface));
	while (sum < all + count && strcmp(sum->name, fresh.name) != 0)
		sum++;
	if (sum == all + PATH_ADDRESSES_MAX)
		return count;
	if (sum == all + count)
		all[count++] = fresh;
	sum->up += p->state == PATH_UP;
	sum->active += p == paths_get_active(&s->paths);
	if (p->state != PATH_DOWN)
		return count;
	sum->down++;
	sum->has_failed |= is_in_use(d, s);
	sum->was_last_spare |= paths_count(&s->paths, PATH_UP) < 2;
	if (mono_before(p->since, sum->down_since)) {
		sum->down_since = p->since;
		sum->first_down = s->peer;
	}
	return count;
}

size_t path_drive_summarize(const struct path_drive *d, struct network_summary ret[PATH_ADDRESSES_MAX])
{
	size_t count = 0;

	for (const struct session *s = d->sessions; s; s = s->hh.next)
		for (size_t i = 0; is_reported(s) && i < s->paths.count; i++)
			count = add_to_summary(d, s, &s->paths.at[i], ret, count);
	return count;
}

void path_drive_measure(const struct path_drive *d)
{
	struct network_summary all[PATH_ADDRESSES_MAX];
	size_t count = path_drive_summarize(d, all);

	for (size_t i = 0; i < count; i++) {
		metric_named(NAMED_PATHS_UP, all[i].name, all[i].up);
		metric_named(NAMED_PATHS_DOWN, all[i].name, all[i].down);
		metric_named(NAMED_PATHS_ACTIVE, all[i].name, all[i].active);
	}
	for (enum path_state state = PATH_UNVERIFIED; state <= PATH_DOWN; state++) {
		size_t total = 0;

		for (const struct session *s = d->sessions; s; s = s->hh.next)
			total += is_reported(s) ? paths_count(&s->paths, state) : 0;
		metric_set(M_PATHS, (double)total, path_state_name(state));
	}
}

/* ---- life cycle ---- */

struct path_drive *path_drive_new(const struct path_drive_opts *opts)
{
	struct path_drive *d = xcalloc(1, sizeof(*d));
	const struct ask_service service = {
		.protocol = PROTOCOL_PATHS, .limits = &offer_limits, .on_question = on_offer, .arg = d};

	*d = (struct path_drive){.o = *opts, .swarm = streams_swarm(opts->streams), .seq = 1};
	d->loop = swarm_loop(d->swarm);
	d->publish = (struct turn_end){.run = publish_offer, .arg = d};
	for (size_t i = 0; i < opts->start->note_count; i++)
		if (strcmp(opts->start->notes[i].key, NOTE_KEY) == 0)
			networks_load(&d->networks, opts->start->notes[i].value);
	d->o.start = NULL;
	(void)ask_serve(opts->streams, &service);
	(void)streams_tell(opts->streams, PROTOCOL_PATHS, false);
	swarm_set_router(d->swarm, &(struct swarm_router){.arg = d, .on_datagram = on_datagram, .on_late = on_late});
	return d;
}

void path_drive_free(struct path_drive *d)
{
	struct session *s, *next;

	if (!d)
		return;
	swarm_set_router(d->swarm, NULL);
	loop_turn_end_cancel(&d->publish);
	HASH_ITER(hh, d->sessions, s, next)
		free_session(d, s);
	free((void *)d->policy.ignored);
	free(d->host);
	free(d);
}
