/* SPDX-License-Identifier: Apache-2.0 */
/* Introduces the parts of a node to each other: who hears which news, and what the control socket may
 * ask of the whole node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/cluster/submission.h"
#include "daemon/api/cluster/assist.h"
#include "daemon/api/cluster/node_status.h"
#include "daemon/api/messages/message_clients.h"
#include "daemon/cluster/admins.h"
#include "daemon/control/events.h"
#include "daemon/control/probes.h"
#include "daemon/io/interfaces.h"
#include "daemon/node_private.h"
#include "daemon/sys/last_words.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

/* ---- the drive's news go to the control socket ---- */

static void on_admin(void *arg, const struct admin_proof *proof)
{
	struct node *n = arg;

	admin_drive_add(n->admins, proof);
}

static void on_decision(void *arg, const struct core_decision *x)
{
	struct node *n = arg;

	if (x->kind == CORE_STATE || x->kind == CORE_MEMBER_UP || x->kind == CORE_MEMBER_DOWN || x->kind == CORE_MEMBERSHIP)
		chores_look_at_clock(n);
	features_call(&n->face, on_decision, x);
	if (x->kind == CORE_GRANT && n->networks)
		path_drive_note_conn(n->networks, x->conn);
	if (x->kind == CORE_GRANT)
		admin_drive_note_conn(n->admins, x->conn);
	if (x->kind == CORE_MEMBERSHIP && x->u.membership.snapshot)
		admin_drive_add(n->admins, &x->u.membership.snapshot->proof);
	invite_drive_notify(n->invites, x);
	if (n->messenger)
		messenger_on_decision(n->messenger, x);
	if (x->kind == CORE_FIND && n->dht && !n->face.is_stopping)
		dht_find(n->dht, &x->peer);
	if (x->kind == CORE_MEMBERSHIP && n->nearby)
		mdns_discovery_query(n->nearby);
	if (x->kind == CORE_MEMBERSHIP && !core_is_member(n->core, &n->key.id))
		node_note_removed(n);
	if (x->kind == CORE_MEMBERSHIP) {
		node_update_relays(n);
		if (n->groups)
			groups_review(n->groups, NULL);
		for (size_t i = 0; n->groups && i < x->u.membership.removed_count; i++)
			if (!groups_can_reach(n->groups, &x->u.membership.removed[i]))
				messenger_on_removed(n->messenger, &x->u.membership.removed[i]);
		uplinks_review(n);
		loop_at_turn_end(n->loop, &n->outside);
	}
	if (n->face.control)
		control_hear_decision(n->face.control, x);
	if (x->kind == CORE_STATE || x->kind == CORE_MEMBER_UP || x->kind == CORE_MEMBER_DOWN ||
		x->kind == CORE_MEMBERSHIP)
		chores_status_changed(n);
}

static void on_rejected(void *arg, enum snapshot_reason reason, enum snapshot_source source,
	const struct peer_id *from)
{
	struct node *n = arg;

	if (n->face.control)
		control_hear_rejected(n->face.control, reason, source, from);
}

static void on_push(void *arg, const struct peer_id *peer, int err, bool applied)
{
	struct node *n = arg;

	if (n->face.control)
		control_hear_push(n->face.control, peer, err, applied);
}

static void on_pull(void *arg, const struct peer_id *peer, int err)
{
	struct node *n = arg;

	if (n->face.control)
		control_hear_pull(n->face.control, peer, err);
}

static void on_resolve(void *arg)
{
	struct node *n = arg;

	(void)bootstrap_run(n->bootstrap, false);
}

static enum drive_stranger who_is(void *arg, const struct peer_id *peer)
{
	static const enum drive_stranger answers[] = {
		[CONTACTS_UNKNOWN] = DRIVE_STRANGER, [CONTACTS_KNOWN] = DRIVE_CONTACT, [CONTACTS_BLOCKED] = DRIVE_BLOCKED};
	const struct node *n = arg;

	return n->contacts ? answers[contacts_get_status(groups_find_table(n->groups, peer), peer)] : DRIVE_STRANGER;
}

static bool expects(void *arg, const struct swarm_conn *c, struct swarm_grant *ret_grant)
{
	const struct node *n = arg;

	return reach_admit_dial_back(n->reach, c, ret_grant) || uplinks_expects(n, c, ret_grant);
}

/* With relay.via, the cluster's relays let their clients call this node, too (wiring_relay.c). That must open it
 * to its contacts only, on every relay. A node that asks to join can ask the cluster's relay, which is a member.
 * After `contact invite`, an unknown peer may be the invited one. A removed voter may still be needed. */
bool node_refuses_stranger(const struct node *n, const struct swarm_conn *c)
{
	struct peer_id relay;

	if (features_serve(&n->face, &c->peer))
		return false;
	return n->config->relay.via_count > 0 && !invitations_get(n->invitations) && c->side == CONN_LISTENER &&
	       maddr_split_circuit(&c->remote, NULL, &relay);
}

static bool refuses_stranger(void *arg, const struct swarm_conn *c)
{
	return node_refuses_stranger(arg, c);
}

static bool relays_for_guests(void *arg)
{
	const struct node *n = arg;

	return n->config->relay.clients > 0;
}

static bool may_use_leases(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;

	return features_serve(&n->face, peer);
}

static bool submit(void *arg, struct bytes json, uint64_t token,
	void (*on_verdict)(void *verdict_arg, const struct core_verdict *v), void *verdict_arg)
{
	const struct node *n = arg;

	if (!n->face.control || n->face.is_stopping)
		return false;
	submission_start(n->face.control, json, token, on_verdict, verdict_arg);
	return true;
}

static json_t *list_problems(void *arg)
{
	const struct node *n = arg;
	json_t *status = n->face.control && !n->face.is_stopping ? node_status_build(n->face.control) : NULL;
	json_t *problems = json_incref(json_object_get(status, "problems"));

	json_decref(status);
	return problems;
}

struct drive_watch wiring_drive(struct node *n)
{
	return (struct drive_watch){.arg = n, .on_decision = on_decision, .on_admin = on_admin,
		.on_rejected = on_rejected,
		.on_push = on_push, .on_pull = on_pull, .on_resolve = on_resolve, .who_is = who_is,
		.expects = expects, .refuses_stranger = refuses_stranger, .relays_for_guests = relays_for_guests,
		.may_use_leases = may_use_leases, .list_problems = list_problems, .submit = submit};
}

/* ---- invitations ---- */

static void on_newcomer(void *arg, const struct peer_id *peer)
{
	struct node *n = arg;

	if (n->face.control)
		control_hear_newcomer(n->face.control, peer);
	chores_status_changed(n);
}

void wiring_invites(struct node *n, struct invite_opts *ret)
{
	*ret = (struct invite_opts){.loop = n->loop, .core = n->core, .swarm = n->swarm, .streams = n->streams,
		.identify = n->identify, .store = n->store, .cluster_id = n->config->cluster_id,
		.dir = n->paths.data_dir, .kept = buf_bytes(&n->start.invites), .arg = n,
		.on_newcomer = on_newcomer};
}

bool wiring_is_reached(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;

	return peer_id_eq(peer, swarm_self(n->swarm)) || swarm_find(n->swarm, peer) != 0;
}

void wiring_addr(void *arg, const struct peer_id *peer, const struct maddr *addr, bool from_dns)
{
	struct node *n = arg;

	drive_addrs(n->drive, peer, addr, 1, from_dns ? CORE_ADDR_DNS : CORE_ADDR_CONFIG);
}

void wiring_addr_gone(void *arg, const struct peer_id *peer, const struct maddr *addr)
{
	struct node *n = arg;

	core_withdraw_addr(n->core, peer, addr);
}

/* ---- the swarm's and identify's ---- */

static void on_up(void *arg, const struct swarm_conn *c)
{
	struct node *n = arg;

	features_notify(&n->face, ON_CONN_UP, .conn = c);
	uplinks_note_up(n, c);
	if (n->contacts)
		contacts_on_connection_change(groups_find_table(n->groups, &c->peer), &c->peer);
	if (n->face.control)
		control_hear_up(n->face.control, c);
	chores_conns_changed(n);
}

static void on_gone(void *arg, const struct swarm_conn *c, enum swarm_end how, int err, const char *why)
{
	struct node *n = arg;

	(void)how;
	(void)err;
	features_notify(&n->face, ON_CONN_GONE, .conn = c);
	uplinks_note_gone(n, c);
	if (n->networks)
		path_drive_note_gone(n->networks, c->id);
	if (n->messenger)
		messenger_on_disconnect(n->messenger, &c->peer);
	if (n->contacts)
		contacts_on_connection_change(groups_find_table(n->groups, &c->peer), &c->peer);
	if (n->face.control)
		control_hear_gone(n->face.control, c, why);
	if (n->invites && !n->face.is_stopping)
		invite_drive_review_requests(n->invites);
	chores_conns_changed(n);
}

static void on_identified(void *arg, const struct identify_news *news)
{
	struct node *n = arg;

	invite_drive_note_identify(n->invites, news);
	if (n->networks)
		path_drive_note_conn(n->networks, news->conn);
	admin_drive_note_conn(n->admins, news->conn);
	features_notify(&n->face, ON_IDENTIFIED, .identify = news);
	/* A punch was let in as an answer: nobody else would be. */
	if (!hole_puncher_made_conn(n->relays.punches, news->conn) && reach_on_identify(n->reach, news))
		node_note_dialed_from_outside(n);
	node_relays_on_identify(n, news);
	if (n->contacts && !news->err)
		contacts_learn(groups_find_table(n->groups, news->peer), news);
	if (!n->face.is_stopping)
		invitations_on_identify(n->invitations, news);
	if (n->messenger)
		messenger_on_identify(n->messenger, news);
	if (n->files && !news->err)
		files_on_connect(n->files, news->peer);
	if (n->face.control)
		control_hear_identified(n->face.control, news);
}

void wiring_control(struct node *n)
{
	const struct swarm_watch watch = {.arg = n, .on_up = on_up, .on_gone = on_gone};

	swarm_watch(n->swarm, &watch);
	identify_listen(n->identify, on_identified, n);
}

/* ---- the store's ---- */

void wiring_store_news(void *arg, const struct store_news *news)
{
	struct node *n = arg;

	log_warn("STORE", "store_news", kv_text("text", news->text));
	if (n->core) /* the metadata has the state of the disk, but the store outlives the core */
		node_publish_metadata_soon(n);
	switch (news->kind) {
	case STORE_NEWS_DISK_FULL: metric_inc(M_DB_ERRORS, "full"); break;
	case STORE_NEWS_DROPPED: metric_inc(M_DB_ERRORS, "dropped"); break;
	case STORE_NEWS_DISK_OK:
	case STORE_NEWS_DISK_SPEED: break;
	case STORE_NEWS_REPLACED:
		metric_inc(M_DB_ERRORS, "corrupt");
		drive_store_again(n->drive);
		admin_drive_store_again(n->admins);
		break;
	case STORE_NEWS_FATAL:
		metric_inc(M_DB_ERRORS, "io");
		n->exit_code = NODE_EXIT_CANTCREAT;
		last_words_put("storage failed", news->text);
		node_stop(n, "storage failed");
		break;
	}
}

/* ---- the HTTP door's ---- */

/* Events name the members, and a contact must learn nothing about the cluster (M-35). */
static unsigned get_peer_scopes(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;

	for (size_t i = 0; i < n->config->admin_peer_count; i++)
		if (peer_id_eq(&n->config->admin_peers[i], peer))
			return TOKEN_SCOPES_ALL;
	if (core_is_member(n->core, peer))
		return TOKEN_SCOPES_ALL;
	if (n->contacts && contacts_get_status(n->contacts, peer) == CONTACTS_KNOWN)
		return 1u << TOKEN_SCOPE_ASSIST | 1u << TOKEN_SCOPE_RELAY;
	return 0;
}

static struct web_cert *own_cert(void *arg)
{
	const struct node *n = arg;

	return wss_cert(n->wss);
}

static void want_log(void *arg)
{
	const struct node *n = arg;

	if (n->face.control)
		control_want_log(n->face.control);
}

static int assist(void *arg, const json_t *params, const struct peer_id *asker, const struct maddr_ip *from,
	void (*on_done)(void *arg, json_t *take_result), void *done_arg)
{
	const struct node *n = arg;

	return assist_start(&n->face, &(struct assist_request){params, asker, from}, on_done, done_arg);
}

static bool passes_probe(void *arg, const struct probe *p)
{
	const struct node *n = arg;

	return probe_passes(&n->face, p);
}

static void face_measure(void *arg);

void wiring_http(struct node *n, struct http_opts *ret)
{
	*ret = (struct http_opts){.loop = n->loop, .store = n->store, .rng = swarm_rng(n->swarm), .identity = n->key.pair,
		.config = n->config, .start = &n->start, .arg = n, .get_peer_scopes = get_peer_scopes, .cert = own_cert,
		.want_log = want_log, .assist = assist, .measure = face_measure, .passes = passes_probe};
}

/* ---- what the control socket asks of the node ---- */

static void face_stop(void *arg)
{
	node_stop(arg, "control");
}

static void face_check_clock(void *arg)
{
	chores_look_at_clock(arg);
}

static void face_describe(void *arg)
{
	node_publish_metadata_soon(arg);
}

static int face_restarting(void *arg, void (*on_done)(void *arg, size_t members, size_t told), void *done_arg)
{
	struct node *n = arg;

	n->face.restart_announced = loop_now(n->loop);
	return drive_restarting(n->drive, on_done, done_arg);
}

static bool face_leave(void *arg, bool on)
{
	return node_set_leaving(arg, on);
}

static int face_drain(void *arg, bool on, void (*on_done)(void *arg, size_t members, size_t told), void *done_arg)
{
	return node_drain(arg, on, on_done, done_arg);
}

static wall_t face_drained_at(void *arg)
{
	const struct node *n = arg;

	return n->drain.since;
}

static bool face_wss(void *arg, struct control_wss *ret)
{
	const struct node *n = arg;

	if (!n->wss) /* it is freed before the control socket closes */
		return false;
	*ret = (struct control_wss){wss_cert(n->wss), wss_error(n->wss)};
	return wss_is_enabled(n->wss);
}

static void face_autotls(void *arg, struct autotls_status *ret)
{
	const struct node *n = arg;

	autotls_get_status(n->autotls, n->config, ret);
}

static int face_autotls_renew(void *arg, const struct autotls_observer *who)
{
	struct node *n = arg;

	return autotls_renew(n->autotls, who);
}

static int face_autotls_probe(void *arg, bool names_only,
	void (*on_done)(void *arg, const struct autotls_check *checks, size_t count), void *done_arg)
{
	struct node *n = arg;

	return autotls_probe(n->autotls, names_only, on_done, done_arg);
}

static int face_reload(void *arg, struct config_report *report, struct config_change *ret_changes,
	size_t *ret_count)
{
	return node_reload(arg, report, ret_changes, ret_count);
}

static void face_publish(void *arg, struct bytes json,
	void (*on_verdict)(void *arg, const struct core_verdict *v), void *verdict_arg)
{
	struct node *n = arg;

	drive_publish(n->drive, json, on_verdict, verdict_arg);
}

static unsigned face_sync(void *arg)
{
	struct node *n = arg;

	return drive_sync_now(n->drive);
}

static struct core_round face_catch_up(void *arg)
{
	struct node *n = arg;

	return drive_catch_up(n->drive);
}

static bool face_refresh_inventory(void *arg, mono_t since)
{
	return drive_refresh_inventory(((struct node *)arg)->drive, since);
}

static void face_request_conn(void *arg, const struct peer_id *member)
{
	drive_need(((struct node *)arg)->drive, member);
}

static int face_add_revocations(void *arg, const struct reset *resets, size_t count)
{
	const struct node *n = arg;

	return drive_add_revocations(n->drive, resets, count);
}

static int face_accept_name(void *arg, const char *name, const struct peer_id *peer)
{
	struct node *n = arg;

	return drive_accept_name(n->drive, name, peer);
}

static int face_status_local(void *arg, struct status_answer *ret)
{
	struct node *n = arg;

	return drive_status_local(n->drive, ret);
}

static void face_status_cluster(void *arg, drive_status_fn *on_done, void *done_arg)
{
	struct node *n = arg;

	drive_status_cluster(n->drive, on_done, done_arg);
}

static void face_history(void *arg, const struct history_request *q, history_done_fn *on_done, void *done_arg)
{
	struct node *n = arg;

	drive_collect_history(n->drive, q, on_done, done_arg);
}

static bool face_set_claims(void *arg, const char *hook, const json_t *claims)
{
	struct node *n = arg;

	return drive_set_claims(n->drive, hook, claims);
}

static bool face_seed_at(void *arg, size_t i, struct control_seed *ret)
{
	struct node *n = arg;
	struct bootstrap_entry e;

	if (!bootstrap_at(n->bootstrap, i, &e))
		return false;
	memset(ret, 0, sizeof(*ret));
	ret->is_added = i >= n->config->bootstrap_count;
	ret->is_dns = e.entry->type == BOOTSTRAP_DNS;
	if (ret->is_dns)
		text_copy(ret->address, sizeof(ret->address), bytes_str(e.entry->name));
	else
		maddr_text(&e.entry->maddr, ret->address);
	for (; ret->count < e.count && ret->count < CONTROL_SEED_ADDRS_MAX; ret->count++)
		ret->addrs[ret->count] = e.addrs[ret->count];
	ret->asked_at = e.asked_at;
	ret->err = e.err;
	ret->was_host = e.was_host;
	ret->doh_fault = dns_doh_error(n->dns);
	return true;
}

static bool face_seed_off_at(void *arg, size_t i, struct control_seed *ret)
{
	const struct node *n = arg;
	const struct config_bootstrap *e = extra_bootstrap_at(&n->extra_bootstrap, false, i);

	if (!e)
		return false;
	*ret = (struct control_seed){.is_dns = e->type == BOOTSTRAP_DNS, .is_added = true, .asked_at = WALL_ZERO};
	if (ret->is_dns)
		text_copy(ret->address, sizeof(ret->address), bytes_str(e->name));
	else
		maddr_text(&e->maddr, ret->address);
	return true;
}

static int face_seed_change(void *arg, struct bytes address, bool on, bool *ret_changed)
{
	return node_set_bootstrap_entry(arg, address, on, ret_changed);
}

struct lookup_call {
	struct node *n;
	void (*on_done)(void *arg, int err, const struct control_lookup *r);
	void *arg;
};

static void on_looked_up(void *arg, const struct resolved *r)
{
	struct lookup_call *call = arg;
	const struct control_lookup out = {.text_count = r->text_count, .texts = r->texts, .addrs = r->text_addrs,
		.errs = r->text_errs, .found_count = r->addr_count, .found = r->addrs,
		.doh_fault = dns_doh_error(call->n->dns), .was_host = r->was_host};

	call->on_done(call->arg, r->err, &out);
	free(call);
}

static void face_lookup(void *arg, const char *name,
	void (*on_done)(void *arg, int err, const struct control_lookup *r), void *done_arg)
{
	struct node *n = arg;
	struct lookup_call *call = xcalloc(1, sizeof(*call));
	struct resolution *unused;
	struct maddr m;
	int err;

	call->n = n;
	call->on_done = on_done;
	call->arg = done_arg;
	if (name[0] == '/')
		err = maddr_parse(bytes_str(name), &m);
	else
		err = 0;
	if (!err)
		err = name[0] == '/' ? resolve_maddr(n->loop, n->dns, &m, on_looked_up, call, &unused)
				     : resolve_name(n->loop, n->dns, name, on_looked_up, call, &unused);
	if (err) {
		free(call);
		on_done(done_arg, err, NULL);
	}
}

static unsigned face_bootstrap(void *arg)
{
	struct node *n = arg;
	unsigned count = bootstrap_run(n->bootstrap, true);

	drive_bootstrap_now(n->drive);
	return count;
}

static bool face_timer_at(void *arg, size_t i, struct control_timer *ret)
{
	struct node *n = arg;
	const struct control_timer all[] = {
		{"cluster", core_deadline(n->core), "probes, heartbeats, dials, snapshot pulls, liveness timeouts"},
		{"minute", timer_when(&n->chores.minute), "log, interfaces, proof expiry, retention"},
		{"watchdog", timer_when(&n->chores.watchdog), "sends the systemd watchdog notification"},
	};

	if (i >= sizeof(all) / sizeof(all[0]))
		return false;
	*ret = all[i];
	return true;
}

static void face_measure(void *arg)
{
	chores_measure(arg);
}

static const char *name_of(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;
	const char *name = core_name(n->core, peer);

	return name || !n->contacts ? name : contacts_name(n->contacts, peer);
}

void wiring_log(struct node *n)
{
	log_set_names(n->core ? name_of : NULL, n);
}

void wiring_face(struct node *n)
{
	struct maddr_ip ips[INTERFACE_IPS_MAX];
	size_t count = interface_ips(ips, INTERFACE_IPS_MAX);

	n->face = (struct control_node){.loop = n->loop, .core = n->core, .store = n->store, .swarm = n->swarm,
		.streams = n->streams, .dialer = n->dialer, .pings = n->pings, .perfs = n->perfs, .reach = n->reach, .router = n->router, .identify = n->identify,
		.check_clock = face_check_clock, .describe = face_describe, .drive = n->drive, .start = &n->start,
		.proxy = n->proxy,
		.self = n->self, .invites = n->invites, .messenger = n->messenger, .files = n->files, .contacts = n->contacts, .groups = n->groups, .listener = n->listener, .config = n->config,
		.relay_server = n->relays.server, .relay_client = n->relays.client, .punches = n->relays.punches,
		.named_relays = n->relays.named, .invitations = n->invitations,
		.http = n->http, .paths = n->routes, .networks = n->networks, .admins = n->admins,
		.identity = n->key.pair, .config_path = n->paths.config, .version = P2POS_VERSION,
		.name = n->name, .started = n->started,
		.under_systemd = getenv("INVOCATION_ID") != NULL && n->paths.is_system,
		.network_mode = config_network_mode(n->config->network_mode, ips, count), .arg = n,
		.stop = face_stop, .restarting = face_restarting, .leave = face_leave, .drain = face_drain,
		.drained_at = face_drained_at, .wss = face_wss, .autotls = face_autotls,
		.autotls_renew = face_autotls_renew, .autotls_probe = face_autotls_probe,
		.reload = face_reload, .publish = face_publish, .sync = face_sync, .catch_up = face_catch_up,
		.status_local = face_status_local, .status_cluster = face_status_cluster, .history = face_history,
		.add_revocations = face_add_revocations,
		.refresh_inventory = face_refresh_inventory, .request_conn = face_request_conn,
		.accept_name = face_accept_name, .seed_at = face_seed_at, .seed_off_at = face_seed_off_at,
		.seed_change = face_seed_change, .lookup = face_lookup, .bootstrap = face_bootstrap,
		.set_claims = face_set_claims, .timer_at = face_timer_at, .measure = face_measure};
}
