/* SPDX-License-Identifier: Apache-2.0 */
/* node.* and status.*: this node, its state and why. */
#include <stdlib.h>
#include <string.h>

#include "daemon/api/cluster/drain_run.h"
#include "daemon/control/scripts.h"
#include "daemon/api/cluster/entry_facts.h"
#include "daemon/api/cluster/join_string.h"
#include "daemon/api/cluster/node_status.h"
#include "daemon/api/cluster/plain_drain.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/client.h"
#include "daemon/control/facts.h"
#include "daemon/control/known.h"
#include "daemon/control/operation.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/io/interfaces.h"
#include "daemon/lease/api/restart_turn.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/cluster/trust.h"
#include "proto/diagnose/explain.h"
#include "proto/diagnose/remedy.h"
#include "proto/diagnose/verdict.h"
#include "proto/messages/contact.h"

static struct core_view view_of(const struct control_node *n)
{
	struct core_view view;

	core_view(n->core, loop_wall(n->loop), loop_now(n->loop), &view);
	return view;
}

/* As bound: "any" stays 0.0.0.0. */
static json_t *bound(const struct control_node *n)
{
	struct listen_door doors[LISTEN_DOORS_MAX];
	size_t count = n->listener ? listener_doors(n->listener, doors, LISTEN_DOORS_MAX) : 0;
	json_t *list = json_array();

	for (size_t i = 0; i < count; i++) {
		struct maddr a;

		maddr_from_ip_quic(&doors[i].ip, &a);
		if (doors[i].has_quic)
			json_array_append_new(list, shape_addr(&a));
		maddr_from_ip_tcp(&doors[i].ip, &a);
		if (doors[i].has_tcp)
			json_array_append_new(list, shape_addr(&a));
		if (doors[i].has_wss && maddr_from_ip_wss(&doors[i].ip, BYTES_NONE, &a) == 0)
			json_array_append_new(list, shape_addr(&a));
	}
	return list;
}

struct answer *do_NODE_HEALTH(struct call *c)
{
	struct core_view view = view_of(call_node(c));

	return call_ok(c, shape_with_voters(&view,
		json_pack("{s:s, s:b, s:I, s:I, s:I, s:o, s:o}", "state", core_state_name(view.state),
			"healthy", view.state == CORE_HEALTHY ? 1 : 0, "members",
			(json_int_t)view.members, "online", (json_int_t)view.online, "quorum",
			(json_int_t)view.needed, "since", shape_time(view.state_since), "reason",
			shape_text(view.reason))));
}

/* What somebody outside types to reach this node, and compares. */
static void add_share(struct call *c, const struct peer_id *self, json_t *result)
{
	char groups[CONTACT_GROUPS_SIZE], words[CONTACT_WORDS_SIZE], id[PEER_ID_TEXT_SIZE], text[MADDR_TEXT_MAX + 1];
	struct maddr addr;
	const char *only_here;
	bool has_one = join_string_contact_address(c, &addr, &only_here);

	contact_fingerprint(self, groups, words);
	if (has_one)
		(void)maddr_text(&addr, text);
	json_object_set_new(result, "address", has_one ? json_sprintf("%s/p2p/%s", text, peer_id_text(self, id)) : json_null());
	json_object_set_new(result, "address_at", has_one ? json_sprintf("%s@%s", peer_id_text(self, id), text) : json_null());
	json_object_set_new(result, "only_here", shape_text(only_here));
	json_object_set_new(result, "fingerprint", json_string(groups));
	json_object_set_new(result, "words", json_string(words));
}

/* What people compare before they join by `join --local`. */
static json_t *system_fingerprint(const struct control_node *n)
{
	char groups[CONTACT_GROUPS_SIZE], words[CONTACT_WORDS_SIZE];
	struct peer_id id;

	if (!n->config->system_keys.count)
		return json_null();
	key_peer_id(n->core ? core_system_key(n->core) : &n->config->system_keys.at[0], &id);
	contact_fingerprint(&id, groups, words);
	return json_string(groups);
}

struct answer *do_NODE_ID(struct call *c)
{
	const struct control_node *n = call_node(c);
	char cid[PEER_ID_CID_SIZE], key[KEY_TEXT_SIZE];
	struct key_public public;
	struct peer_id self;
	json_t *result;

	key_public_of(n->identity, &public);
	key_peer_id(&public, &self);
	result = json_pack("{s:o, s:s, s:s, s:s, s:o}", "peer_id", shape_peer(&self), "peer_id_cid",
		peer_id_cid36(&self, cid), "public_key", key_public_text(&public, key),
		"cluster_id", n->config->cluster_id, "name", shape_text(n->name));
	json_object_set_new(result, "cluster_fingerprint", system_fingerprint(n));
	if (call_flag(c, "share"))
		add_share(c, &self, result);
	return call_ok(c, result);
}

/* Peers see this node at an address that the host does not have, so there is a NAT in between. */
static bool is_translated(const struct maddr *observed)
{
	struct maddr_ip ip;

	return maddr_reach(observed) != MADDR_REACH_LOOPBACK && maddr_to_ip(observed, &ip) == 0 && !interface_has(&ip);
}

struct answer *do_NODE_ADDRESSES(struct call *c)
{
	const struct observed *seen = &call_client(c)->control->observed;
	json_t *observed = json_array();
	struct maddr addr;
	unsigned peers;

	for (size_t i = 0; observed_at(seen, i, &addr, &peers); i++)
		json_array_append_new(observed, json_pack("{s:o, s:i, s:b}", "address", shape_addr(&addr), "peers",
							(int)peers, "translated", is_translated(&addr)));
	return call_ok(c,
		json_pack("{s:o, s:o, s:o, s:s, s:o}", "listen", bound(call_node(c)), "announce",
			shape_announced(call_node(c)), "observed", observed, "network_mode",
			network_mode_name(call_node(c)->network_mode), "stale_announce",
			entry_facts_list_stale_announce(call_client(c)->control)));
}

struct answer *do_NODE_STOP(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct answer *answer;
	json_t *warnings;

	if (n->under_systemd && !call_flag(c, "force"))
		return call_fail_with(c, RPC_ERR_UNSUPPORTED, NULL,
			"stop the service instead: systemctl stop p2posd; to stop the node anyway: --force",
			"this node is managed by systemd");
	/* The method is also available while the node is starting, and then knows nothing of the cluster. */
	warnings = n->core && call_client(c)->control->is_ready ? facts_warn_of_stop(n, OPERATION_STOP) : json_array();
	/* Answered first: from here on the loop is on its way out. */
	answer = call_ok(c, json_pack("{s:b, s:o}", "stopping", 1, "warnings", warnings));
	n->stop(n->arg);
	return answer;
}

static void on_restart_told(void *arg, size_t members, size_t told)
{
	ticket_ok(arg, json_pack("{s:I, s:I}", "members", (json_int_t)members, "told", (json_int_t)told));
}

struct answer *do_NODE_RESTARTING(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct ticket *t;
	struct answer *later = call_later(c, &t);

	restart_turn_save(n->control);
	if (n->restarting(n->arg, on_restart_told, t))
		ticket_fail(t, RPC_ERR_BUSY, "a restart announcement is already in progress");
	return later;
}

struct answer *do_NODE_CONFIRM(struct call *c)
{
	if (!drive_confirm_sole_voter(call_node(c)->drive))
		return call_fail_with(c, RPC_ERR_UNSUPPORTED, NULL, "find out why: p2posctl explain",
			"this node is not the only voter, or has seen a newer membership");
	return call_ok(c, json_pack("{s:b}", "confirmed", 1));
}

/* ---- drain ---- */

static bool is_drained(const struct control_node *n)
{
	return !wall_is_zero(n->drained_at(n->arg));
}

/* Returns false if the drain has no room for another user. */
static bool note_drain_user(struct call *c, bool *ret_is_new)
{
	struct control *control = call_client(c)->control;
	struct control_node *n = control->node;
	size_t had;

	*ret_is_new = false;
	if (!is_drained(n) && !control->plain_drain && !drain_run_is_running(control)) {
		n->drain_users.text[0] = n->undrained_by[0] = '\0';
		n->has_new_drain = true;
		scripts_forget(c, SCRIPT_DRAIN);
	} else if (call_flag(c, "borrow") || call_flag(c, "permanent")) { /* these callers will not undrain */
		return true;
	}
	if (is_drained(n) && !n->drain_users.text[0])
		n->drain_users = (struct author_list){AUTHOR_UNKNOWN};
	n->describe(n->arg);
	had = strlen(n->drain_users.text);
	if (!author_list_join(&n->drain_users, call_author(c), NULL))
		return false;
	*ret_is_new = strlen(n->drain_users.text) > had;
	return true;
}

static struct answer *drain_node(struct call *c)
{
	static const char *const needs_safe[] = {"timeout_ms", "background", "permanent"};
	const bool waits = call_flag(c, "safe");
	struct answer *refused;
	bool is_new_user;
	pid_t new_script;

	/* A caller that sets one of these expects the checks. */
	for (size_t i = 0; !waits && i < sizeof(needs_safe) / sizeof(needs_safe[0]); i++)
		if (call_param(c, needs_safe[i]))
			return call_refuse_param(c, needs_safe[i], "requires the parameter safe");
	refused = plain_drain_refuse_outage(c, waits);
	if (refused)
		return refused;
	if (!note_drain_user(c, &is_new_user))
		return call_fail(c, RPC_ERR_BUSY, "the drain of this node has no room for another user");
	new_script = scripts_join(c, SCRIPT_DRAIN);
	restart_turn_pass(c); /* a drain takes its own turn */
	if (waits || (!call_flag(c, "force") && drain_run_is_immediate(call_client(c)->control)))
		return drain_run_join(c, is_new_user, new_script);
	return plain_drain_set(c, true);
}

struct answer *do_NODE_DRAIN(struct call *c)
{
	if (call_flag(c, "force") && !call_flag(c, "safe"))
		return drain_node(c);
	return call_after_validation(c, &(struct validation_scope){.held_services = true}, drain_node);
}

/* Root without sudo, for a drain that has outlasted a start of p2posd. */
static bool may_be_boot_unit(const struct call *c)
{
	return call_is_from_system(c) && !call_node(c)->has_new_drain;
}

struct answer *do_NODE_UNDRAIN(struct call *c)
{
	struct control_node *n = call_client(c)->control->node;
	enum author_leave result = AUTHOR_LEAVE_ENDS;
	struct answer *refused = is_drained(n) ? scripts_leave(c, SCRIPT_DRAIN) : NULL;

	if (refused)
		return refused;
	if (is_drained(n) && !call_flag(c, "force"))
		result = author_list_leave(&n->drain_users, call_author(c), may_be_boot_unit(c));
	if (result != AUTHOR_LEAVE_ENDS) {
		n->describe(n->arg);
		return operation_refuse_end(c, result, &n->drain_users, "this node", "drained");
	}
	if (is_drained(n))
		(void)text_copy(n->undrained_by, sizeof(n->undrained_by), bytes_str(call_author(c)));
	if (is_drained(n))
		restart_turn_pass(c);
	else
		restart_turn_leave(c);
	return plain_drain_set(c, false);
}

/* ---- explain ---- */

static json_t *lines_of(const struct buf *text)
{
	json_t *list = json_array();
	struct bytes rest = buf_bytes(text);

	while (rest.len > 0) {
		const uint8_t *end = memchr(rest.at, '\n', rest.len);
		size_t len = end ? (size_t)(end - rest.at) : rest.len;

		if (len > 0)
			json_array_append_new(list, shape_bytes(bytes_head(rest, len)));
		rest = bytes_from(rest, len + 1);
	}
	return list;
}

/* Null if there is none. */
static json_t *first_line(struct buf *text)
{
	const char *lines = buf_cstr(text);

	return shape_bytes(bytes_of(lines, strcspn(lines, "\n")));
}

static json_t *rule_of(const struct core_view *view)
{
	char text[160];

	if (view->state == CORE_UNCONFIGURED)
		return json_string("a node is configured once it has a snapshot that includes it");
	(void)snprintf(text, sizeof(text),
		"quorum requires more than half of the %s: %zu of %zu; %zu are online",
		view->voters < view->members ? "voting members" : "members, including this node", view->needed,
		view->voters, view->voters_online);
	return json_string(text);
}

/* What keeps a member from counting. A dial that failed long ago says nothing while it is here. */
static json_t *away(const struct core_member *m)
{
	bool failed = m->dial_err != 0 && !m->conn;
	char error[128] = "";

	if (failed)
		(void)snprintf(error, sizeof(error), "%s: %s", core_stage_name(m->dial_stage),
			err_text(m->dial_err));
	return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:b, s:I, s:I, s:b, s:I, s:o, s:o, s:o, s:o, s:b}",
		"drained_at", shape_time(m->drained_at), "peer_id", peer_id_is_none(&m->peer) ? shape_text(m->text) : shape_peer(&m->peer),
		"why", shape_text(m->why), "evidence",
		wall_is_zero(m->last_seen) ? json_null()
					   : json_string(m->relayed ? "relayed" : "direct"),
		"since", shape_time(m->since), "last_seen_at", shape_time(m->last_seen), "connected",
		m->conn ? 1 : 0, "suspected", m->suspected ? 1 : 0, "witnesses",
		(json_int_t)m->witnesses, "addresses", (json_int_t)m->addr_count, "dialling",
		m->dialling ? 1 : 0, "dial_failures", (json_int_t)m->dial_failures, "dial_error",
		shape_text(error), "dial_address", failed ? shape_addr(&m->dial_addr) : json_null(),
		"dial_at", failed ? shape_time(m->dial_at) : json_null(), "next_dial_in_s",
		m->dial_in_ms >= 0 ? json_integer((m->dial_in_ms + 999) / 1000) : json_null(), "voting",
		m->text && !m->is_non_voting);
}

static json_t *serialize_missing(const struct control_node *n, const void *ref)
{
	struct core_member m;

	return shape_find_member(n, ref, &m) && !m.online ? away(&m) : NULL;
}

/* The voters come first. */
static struct long_list missing(const struct core_view *view)
{
	struct member_ref *refs = xcalloc(view->members + 1, sizeof(*refs));
	size_t count = 0;

	for (int non_voting = 0; non_voting <= 1; non_voting++)
		for (size_t i = 0; i < view->members; i++)
			if ((view->snapshot->members[i].is_non_voting &&
				    !peer_id_is_none(&view->snapshot->members[i].peer)) == non_voting)
				refs[count++] = (struct member_ref){view->snapshot->members[i].peer, i};
	return (struct long_list){"missing", count, sizeof(*refs), refs, serialize_missing, NULL};
}

/* What is not a member is a guest or nobody that this node knows. */
static const char *stranger_state(const struct control_node *n, const struct peer_id *peer)
{
	struct join_request k;

	if (n->swarm && swarm_find(n->swarm, peer))
		return "guest";
	for (size_t i = 0; core_pending_at(n->core, i, &k); i++)
		if (peer_id_eq(&k.peer, peer))
			return "guest";
	return "unknown";
}

static json_t *peer_part(const struct control_node *n, const struct peer_id *peer)
{
	struct core_member m = {.peer = *peer, .since = WALL_ZERO, .last_seen = WALL_ZERO, .drained_at = WALL_ZERO,
		.dial_in_ms = -1};
	struct explain e = {0};
	json_t *part, *lines;
	const char *state;

	if (core_member_get(n->core, peer, loop_wall(n->loop), loop_now(n->loop), &m))
		state = m.self ? "self" : m.online ? "online" : "offline";
	else
		state = stranger_state(n, peer);
	core_explain_peer(n->core, peer, loop_wall(n->loop), loop_now(n->loop), &e);
	lines = lines_of(&e.lines);
	part = away(&m);
	json_object_set_new(part, "state", json_string(state));
	json_object_set_new(part, "cause", shape_text(e.cause));
	json_object_set_new(part, "why", first_line(&e.lines));
	json_object_set_new(part, "lines", lines);
	explain_deinit(&e);
	return part;
}

static json_t *list_steps(const json_t *remedies)
{
	json_t *steps = json_array();

	for (size_t i = 0; i < json_array_size(remedies); i++)
		remedy_add_steps(steps, json_string_value(json_array_get(remedies, i)));
	return steps;
}

struct answer *do_NODE_EXPLAIN(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct core_view view = view_of(n);
	struct explain e = {0};
	struct node_status s;
	struct peer_id peer = PEER_ID_NONE;
	struct long_list offline;
	json_t *result, *lines, *remedies;

	if (call_text(c, "peer")) {
		struct answer *refused = call_peer(c, "peer", &peer);

		if (refused)
			return refused;
	}
	node_status_explain(call_client(c)->control, &s);
	core_explain(n->core, s.findings, loop_wall(n->loop), loop_now(n->loop), &e);
	lines = lines_of(&e.lines);
	remedies = lines_of(&e.remedies);
	result = json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:I, s:I, s:I, s:o}", "state",
		core_state_name(view.state), "since", shape_time(view.state_since), "reason",
		first_line(&e.lines), "cause", shape_text(e.cause), "finding", shape_text(e.finding), "rule", rule_of(&view), "notes",
		lines_of(&e.notes), "remedies", remedies, "lines", lines, "members",
		(json_int_t)view.members, "online", (json_int_t)view.online, "quorum",
		(json_int_t)view.needed, "missing", json_null());
	json_object_set_new(result, "findings", lines_of(&e.words));
	json_object_update_new(result, json_pack("{s:o, s:o, s:o}", "diagnosis", first_line(&e.diagnosis), "counts",
					       first_line(&e.counts), "remarks", lines_of(&e.remarks)));
	json_object_set(result, "outlook",
		e.has_outlook ? json_array_get(remedies, json_array_size(remedies) - 1) : json_null());
	explain_deinit(&e);
	json_array_extend(json_object_get(result, "notes"), s.notes);
	json_array_extend(json_object_get(result, "remarks"), s.remarks);
	json_object_set_new(result, "service_problems", verdict_explain_services(&s.problems, s.remedies));
	json_array_extend(remedies, s.remedies);
	json_array_extend(lines, s.remedies);
	node_status_deinit(&s);
	json_object_set_new(result, "steps", list_steps(remedies));
	if (call_text(c, "peer"))
		json_object_set_new(result, "peer", peer_part(n, &peer));
	offline = missing(&view);
	return call_ok_list(c, shape_with_voters(&view, result), &offline);
}

/* ---- status.* ---- */

struct answer *do_STATUS_LOCAL(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct status_answer a = {0};
	struct long_list peers;
	struct answer *answer;

	if (n->status_local(n->arg, &a) != 0)
		return call_fail(c, RPC_ERR_UNCONFIGURED, NULL);
	peers = shape_records(&a);
	answer = call_ok_list(c, json_pack("{s:o}", "generated_at", shape_time(a.generated_at)), &peers);
	status_answer_deinit(&a);
	return answer;
}

static void on_cluster_status(void *arg, int err, const struct status_answer *a)
{
	struct ticket *t = arg;
	struct long_list peers;
	json_t *failed;

	if (err) {
		ticket_fail(t, err == P2P_ERR_REFUSED ? RPC_ERR_UNCONFIGURED : RPC_ERR_BUSY, NULL);
		return;
	}
	failed = json_array();
	for (size_t i = 0; i < a->incomplete_count; i++)
		json_array_append_new(failed, shape_failed(&a->incomplete[i], P2P_ERR_TIMEOUT));
	peers = shape_records(a);
	ticket_ok_list(t,
		json_pack("{s:o, s:b, s:n, s:o}", "generated_at", shape_time(a->generated_at), "complete",
			a->incomplete_count == 0 && !a->truncated ? 1 : 0, "peers", "failed", failed),
		&peers);
}

struct answer *do_STATUS_CLUSTER(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct ticket *t;
	struct answer *answer;

	if (view_of(n).state == CORE_UNCONFIGURED)
		return call_fail(c, RPC_ERR_UNCONFIGURED, NULL);
	answer = call_later(c, &t);
	n->status_cluster(n->arg, on_cluster_status, t);
	return answer;
}
