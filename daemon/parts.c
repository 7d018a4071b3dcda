/* SPDX-License-Identifier: Apache-2.0 */
/* parts.c: how each part of a node is made from the configuration, and what is said when it cannot
 * be. In which order, and how it ends, is in node.c. */
#include <grp.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/new_key.h"
#include "config/proxy.h"
#include "daemon/api/api.h"
#include "daemon/cluster/admins.h"
#include "daemon/io/clocks.h"
#include "daemon/io/inherited.h"
#include "daemon/io/proxy.h"
#include "daemon/io/rng_sodium.h"
#include "daemon/net/quic_ports.h"
#include "daemon/net/trust_store.h"
#include "daemon/node_private.h"
#include "daemon/sys/handover.h"
#include "daemon/sys/last_words.h"
#include "daemon/sys/log.h"
#include "daemon/sys/privs.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/cluster/restore.h"

#define AGENT         "p2pos/" P2POS_VERSION
#define SERVICE_GROUP "p2pos"

int node_fail(int code, const char *what, const char *why)
{
	log_error("NODE", "start_failed", kv_text("what", what), kv_text("reason", why));
	last_words_put(what, why);
	return code;
}

int node_load_key(struct node *n)
{
	const struct secrets_opts opts = {.credentials_dir = getenv("CREDENTIALS_DIRECTORY"),
		.config_key = n->config->node_private_key, .data_dir = n->paths.data_dir};
	char why[SECRETS_WHY_SIZE];
	int err = secrets_load_node_key(&opts, rng_system(), &n->key, why);

	if (err)
		return node_fail(err == P2P_ERR_IO ? NODE_EXIT_CANTCREAT : NODE_EXIT_CONFIG, "node key", why);
	if (n->key.source == NODE_KEY_CREATED)
		log_info("NODE", "node_key_created", kv_peer("peer_id", &n->key.id));
	else
		log_info("NODE", "node_key_loaded", kv_peer("peer_id", &n->key.id),
			kv_text("source", node_key_source_name(n->key.source)));
	if (!n->key.is_locked)
		log_warn("NODE", "node_key_not_locked",
			kv_text("reason", "the memory lock limit is too low, so the key may be written to swap"));
	noise_static_init(&n->noise, n->key.pair, rng_system());
	return 0;
}

static bool dispatch_store_result(void *arg)
{
	struct node *n = arg;

	return n->store && store_dispatch_one(n->store);
}

/* The results of many queries can arrive at once, and each becomes a long reply. */
static void on_store_wake(void *arg)
{
	struct node *n = arg;

	(void)budget_run(n->loop, &n->store_results);
}

static void wake_store(void *arg)
{
	struct node *n = arg;

	wake_send(n->store_wake);
}

int node_open_store(struct node *n)
{
	const struct store_opts opts = {.dir = n->paths.data_dir, .now = loop_wall(n->loop), .wake = wake_store,
		.on_news = wiring_store_news, .arg = n, .mono = clock_mono};
	char why[STORE_WHY_SIZE];

	n->store_results = (struct budget_task){.queue = BUDGET_STORE, .step = dispatch_store_result, .arg = n};
	if (wake_open(n->loop, on_store_wake, n, &n->store_wake))
		return node_fail(NODE_EXIT_IOERR, "event loop", "out of file descriptors");
	if (store_open(&opts, &n->store, &n->start, why))
		return node_fail(NODE_EXIT_CANTCREAT, n->paths.data_dir, why);
	if (n->start.was_damaged)
		log_warn("STORE", "database_damaged", kv_text("moved_to", n->start.moved_to));
	if (n->start.was_below_floor)
		log_warn("STORE", "database_below_floor", kv_text("reason", "an older backup was restored"));
	if (n->start.migrated_from >= 0)
		log_info("STORE", "database_migrated", kv_int("from", n->start.migrated_from),
			kv_bool("original", n->start.from_original));
	return 0;
}

int node_open_proxy(struct node *n)
{
	struct proxy_credentials credentials;
	const char *problem = config_read_proxy_credentials(n->config, &credentials);

	if (problem)
		return node_fail(NODE_EXIT_CONFIG, "proxy.credentials_file", problem);
	n->proxy = proxy_new(n->loop);
	(void)proxy_configure(n->proxy, &n->config->proxy.settings, &credentials);
	mem_wipe(&credentials, sizeof(credentials));
	return 0;
}

struct web_cert *node_authorities(void *arg)
{
	struct node *n = arg;

	if (!n->authorities)
		n->authorities = trust_store_load();
	return n->authorities;
}

int node_open_dns(struct node *n)
{
	char texts[CONFIG_DNS_SERVERS_MAX][CONFIG_ENDPOINT_SIZE];
	const char *servers[CONFIG_DNS_SERVERS_MAX];
	struct dns_opts opts = {.servers = servers, .server_count = n->config->dns.server_count, .proxy = n->proxy,
		.doh = n->config->dns.doh, .doh_url = n->config->dns.doh_url, .authorities = node_authorities, .arg = n};

	for (size_t i = 0; i < opts.server_count; i++)
		servers[i] = config_endpoint_text(&n->config->dns.servers[i], texts[i]);
	if (dns_new(n->loop, &opts, &n->dns))
		return node_fail(NODE_EXIT_CONFIG, "dns.servers", "cannot set up the resolver with these servers");
	return 0;
}

/* One certificate for QUIC and for TLS over TCP. */
int node_make_certificate(struct node *n)
{
	const char *version;

	if (config_has_transport(n->config, NET_QUIC) && quic_library_check(&version))
		return node_fail(NODE_EXIT_UNAVAILABLE, "QUIC",
			"ngtcp2 is older than 1.4.0, and any peer could crash it: install a newer version, or remove "
			"\"quic-v1\" from net.transports");
	if (tls_global_init() ||
		tls_identity_init(&n->tls, n->key.pair, rng_system(), tls_order_of_cpu()))
		return node_fail(NODE_EXIT_SOFTWARE, "TLS", "GnuTLS initialisation failed");
	return 0;
}

static void swarm_opts_of(struct node *n, struct swarm_opts *ret)
{
	static const enum conn_security words[] = {[NET_NOISE] = CONN_NOISE, [NET_TLS] = CONN_TLS};
	const struct config_order *o = &n->config->net.security;

	*ret = (struct swarm_opts){.loop = n->loop, .identity = n->key.pair, .noise = &n->noise, .tls = &n->tls,
		.security_count = o->count, .rng = rng_system(),
		.takes_ws = n->config->listen_ws, .conns_max = n->config->limits.connections};
	for (unsigned i = 0; i < o->count; i++)
		ret->securities[i] = words[o->at[i]];
}

static void dialer_opts_of(struct node *n, struct dialer_opts *ret)
{
	static const enum dial_lane words[] = {[NET_QUIC] = DIAL_QUIC, [NET_TCP] = DIAL_TCP};
	const struct config_order *o = &n->config->net.transports;

	*ret = (struct dialer_opts){.swarm = n->swarm, .ports = n->ports, .dns = n->dns, .streams = n->streams,
		.identify = n->identify, .authorities = node_authorities, .arg = n, .lane_count = o->count};
	for (unsigned i = 0; i < o->count; i++)
		ret->lanes[i] = words[o->at[i]];
}

static bool is_member_conn(void *arg, uint64_t conn)
{
	const struct node *n = arg;

	return n->core && core_conn_class(n->core, conn) == CORE_MEMBER;
}

void node_build_net(struct node *n)
{
	const struct self_opts self = {.loop = n->loop, .identity = n->key.pair, .agent = AGENT,
		.takes_ws = n->config->listen_ws};
	struct quic_ports_opts ports;
	struct swarm_opts swarm;
	struct identify_opts identify;
	struct dialer_opts dialer;

	swarm_opts_of(n, &swarm);
	n->swarm = swarm_new(&swarm);
	ports = (struct quic_ports_opts){.swarm = n->swarm, .tls = config_has_transport(n->config, NET_QUIC) ? &n->tls : NULL,
		.identity = n->key.pair, .rng = rng_system()};
	n->ports = quic_ports_new(&ports);
	n->streams = streams_new(n->swarm);
	n->self = self_new(&self);
	identify = (struct identify_opts){.streams = n->streams, .self = n->self};
	identify.is_member = is_member_conn;
	identify.arg = n;
	n->identify = identify_new(&identify);
	dialer_opts_of(n, &dialer);
	n->dialer = dialer_new(&dialer);
	n->pings = pings_new(n->streams);
	n->routes = path_prober_new(&(struct path_prober_opts){n->swarm, n->dialer, n->pings});
	n->perfs = perfs_new(n->streams, n->config->perf.serve == PERF_SERVE_MEMBERS);
}

void node_core_opts(const struct node *n, struct core_opts *ret)
{
	const struct config *c = n->config;

	*ret = (struct core_opts){.identity = n->key.pair, .cluster_id = c->cluster_id,
		.system = c->system_keys,
		.insecure_accept_any_issuer = c->insecure_accept_any_issuer,
		.heartbeat_interval_ms = c->heartbeat.interval_ms, .heartbeat_timeout_ms = c->heartbeat.timeout_ms,
		.dead_after_ms = c->net.dead_after_ms, .mesh_full_limit = c->mesh.full_limit,
		.mesh_degree = c->mesh.degree, .guests_max = c->limits.guests,
		.connections_max = c->limits.connections, .admin_peers = c->admin_peers,
		.admin_peer_count = c->admin_peer_count, .rng = rng_system(),
		.listen_port = config_count_listeners(c) ? c->listen[0].port : 0};
}

static int by_peer(const void *a, const void *b)
{
	const struct store_mark *x = a, *y = b;

	return peer_id_cmp(&x->peer, &y->peer);
}

/* Rows of members and marks of heartbeats are two tables of the database and one of the core. */
static struct core_stored_mark *join_marks(struct store_start *st, size_t *ret_count)
{
	struct core_stored_mark *marks = xcalloc(st->peer_count + st->mark_count + 1, sizeof(*marks));
	size_t n = 0;

	if (st->mark_count) /* none is a null pointer, which qsort() must not see */
		qsort(st->marks, st->mark_count, sizeof(*st->marks), by_peer);
	for (size_t i = 0; i < st->peer_count; i++) {
		const struct store_peer *p = &st->peers[i];
		struct store_mark key = {.peer = p->peer}, *m;

		m = st->mark_count ? bsearch(&key, st->marks, st->mark_count, sizeof(key), by_peer) : NULL;
		marks[n] = (struct core_stored_mark){.peer = p->peer, .heartbeat_ts = m ? m->ts : WALL_ZERO,
			.last_seen = p->last_seen_at};
		(void)maddr_parse(bytes_str(p->last_remote_addr), &marks[n].addr); /* "" or odd: none */
		n++;
	}
	*ret_count = n;
	return marks;
}

static void load_core(struct node *n)
{
	struct store_start *st = &n->start;
	struct core_memory m = {.snapshot = st->has_snapshot ? buf_bytes(&st->snapshot) : BYTES_NONE,
		.floor = st->floor};
	struct bytes *records = xcalloc(st->record_count + 1, sizeof(*records));
	struct core_stored_mark *marks = join_marks(st, &m.mark_count);
	struct core_note *notes = xcalloc(st->note_count + 1, sizeof(*notes));

	for (size_t i = 0; i < st->note_count; i++)
		notes[i] = (struct core_note){st->notes[i].key, st->notes[i].value};
	m.notes = notes;
	m.note_count = st->note_count;
	for (size_t i = 0; i < st->record_count; i++)
		records[i] = st->records[i].envelope;
	m.marks = marks;
	m.records = records;
	m.record_count = st->record_count;
	m.unclean = !st->was_clean;
	core_load(n->core, &m, loop_wall(n->loop), loop_now(n->loop));
	free(marks);
	free(records);
	free(notes);
}

/* Can this node have made lease promises that its database does not show? */
static enum leases_origin find_lease_origin(const struct node *n)
{
	const struct store_start *st = &n->start;

	if (new_key_consume(n->paths.data_dir, &n->key.id) || n->key.source == NODE_KEY_CREATED)
		return LEASES_ORIGIN_NEW_KEY;
	return st->lacks_lease_state || st->was_below_floor ? LEASES_ORIGIN_LOST : LEASES_ORIGIN_STORED;
}

/* The first snapshot may be as outdated as a backup. But it usually belongs to a new cluster, which must not wait. */
static void begin_restore(struct node *n)
{
	struct store_note note = {.key = RESTORE_NOTE, .at_once = true};
	struct buf first = BUF_WITH_MAX(SNAPSHOT_BYTES_MAX);

	if (n->start.has_snapshot)
		note.value = core_begin_restore(n->core, RESTORE_UNCONFIRMED, loop_now(n->loop));
	else if (node_read_first_snapshot(n, &first))
		note.value = core_begin_restore(n->core, RESTORE_WATCHING, loop_now(n->loop));
	if (note.value.len > 0)
		store_put_note(n->store, &note);
	buf_deinit(&first);
}

/* `node restore --sole-voter` has left the marker. It is deleted, so that it cannot apply to a later restore. */
static void apply_confirmation(struct node *n)
{
	char path[PATH_MAX];

	if (snprintf(path, sizeof(path), "%s/" RESTORE_MARKER, n->paths.data_dir) < PATH_MAX && unlink(path) == 0)
		(void)core_confirm_sole_voter(n->core, loop_now(n->loop));
}

void node_build_cluster(struct node *n)
{
	const struct drive_watch watch = wiring_drive(n);
	const enum leases_origin origin = find_lease_origin(n);
	struct core_opts opts;
	struct drive_opts drive;
	struct invite_opts invites;

	node_core_opts(n, &opts);
	opts.instance = 1 + (uint32_t)rng_below(opts.rng, UINT32_MAX);
	n->core = core_new(&opts, loop_wall(n->loop), loop_now(n->loop));
	if (origin == LEASES_ORIGIN_LOST)
		begin_restore(n);
	chores_load_clock(n);
	load_core(n);
	apply_confirmation(n);
	(void)snprintf(n->kad_protocol, sizeof(n->kad_protocol), "/p2pos/%s/kad/1.0.0", n->config->cluster_id);
	drive = (struct drive_opts){.kad_protocol = n->kad_protocol,
		.loop = n->loop, .core = n->core, .swarm = n->swarm, .streams = n->streams,
		.dialer = n->dialer, .identify = n->identify, .self = n->self, .store = n->store,
		.cluster_id = n->config->cluster_id,
		.serves_perf = n->config->perf.serve == PERF_SERVE_MEMBERS};
	n->drive = drive_new(&drive, &watch, &n->start);
	n->admins = admin_drive_new(&drive, &n->start);
	n->networks = path_drive_new(&(struct path_drive_opts){.streams = n->streams, .ports = n->ports,
		.identify = n->identify, .self = n->self, .store = n->store, .core = n->core, .start = &n->start});
	wiring_invites(n, &invites);
	n->invites = invite_drive_new(&invites);
	wiring_face(n);
	n->face.origin = origin;
}

static bool is_known_source(void *arg, const struct maddr_ip *ip)
{
	struct node *n = arg;

	return core_is_known_source(n->core, ip, loop_wall(n->loop));
}

static void warn_of_small_buffer(const struct node *n)
{
	struct quic_ports_stats st;

	quic_ports_stats(n->ports, &st);
	if (st.ports && st.udp.rcvbuf_bytes < UDP_RCVBUF_BYTES)
		log_warn("NETWORK", "udp_buffer_small", kv_int("bytes", st.udp.rcvbuf_bytes),
			kv_int("wanted", UDP_RCVBUF_BYTES),
			kv_text("cure", "sysctl -w net.core.rmem_max=7340032"));
}

int node_open_listener(struct node *n)
{
	const struct listener_opts opts = {.swarm = n->swarm, .ports = n->ports,
		.no_tcp = !config_has_transport(n->config, NET_TCP), .is_known_source = is_known_source, .arg = n};
	const size_t count = config_count_listeners(n->config);
	char text[CONFIG_ENDPOINT_SIZE], what[CONFIG_ENDPOINT_SIZE + 16];
	struct maddr_ip failed;
	int err;

	n->face.listener = listener_new(&opts);
	err = listener_set(n->face.listener, n->config->listen, count, &failed);
	if (err) {
		snprintf(what, sizeof(what), "listen %s", config_endpoint_text(&failed, text));
		return node_fail(NODE_EXIT_UNAVAILABLE, what, listener_error_text(err));
	}
	for (const struct maddr_ip *ip = n->config->listen; ip < n->config->listen + count; ip++)
		if (!listener_is_open(n->face.listener, ip))
			log_warn("NETWORK", "listen_skipped", kv_text("address", config_endpoint_text(ip, text)),
				kv_err("reason", P2P_ERR_UNREACHABLE));
	warn_of_small_buffer(n);
	node_announce(n);
	return 0;
}

/* The socket is open to the service's group; a node of somebody's own is his alone. */
static gid_t socket_group(const struct node *n)
{
	const struct group *g = n->paths.is_system ? getgrnam(SERVICE_GROUP) : NULL;

	return g ? g->gr_gid : PIPE_NO_GROUP;
}

int node_open_control(struct node *n)
{
	struct control_opts opts = {.api = &api_methods, .node = &n->face, .path = n->paths.socket,
		.group = socket_group(n), .read_only_group = n->config->control.read_only_group,
		.sees_users = privs_sees_all_users() && !getenv("P2POS_READERS_SOCKET"),
		.inherited_fd = inherited_local(INHERITED_CONTROL)};
	int err;

	err = control_open(&opts, &n->face.control);
	if (err == P2P_ERR_BUSY)
		return node_fail(NODE_EXIT_UNAVAILABLE, n->paths.socket,
			"another p2posd is already listening on this socket");
	if (err == P2P_ERR_CONFIG)
		return node_fail(NODE_EXIT_CONFIG, "/control/read_only_group", "the group does not exist");
	if (err)
		return node_fail(NODE_EXIT_CANTCREAT, n->paths.socket, err_text(err));
	wiring_control(n);
	return 0;
}

