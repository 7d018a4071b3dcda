/* SPDX-License-Identifier: Apache-2.0 */
/* The decoders of proto/view against the replies of the real handlers, on a cluster of one node.
 *
 * Each list names the fields that a decoder reads. A field must be in the real reply, and a wrong type must be
 * refused by name, so a name that is misspelt on either side fails. A leading '?' marks a field that may be
 * absent: the decoder must accept its absence, and refuse the absence of any other. */
#include "cli/supervisor/postgres/replication/node.h"
#include "daemon/lease/api/lease_clients.h"
#include "daemon/lease/feature.h"
#include "daemon/service/feature.h"
#include "proto/base/jsontext.h"
#include "proto/diagnose/verdict.h"
#include "proto/service/definition/definition.h"
#include "proto/service/registry/outage.h"
#include "proto/service/policy/policy.h"
#include "proto/view/lease.h"
#include "proto/view/membership.h"
#include "proto/view/message.h"
#include "proto/view/node.h"
#include "proto/view/operation.h"
#include "proto/view/peer.h"
#include "tests/unit/daemon/control/whole.h"

#define STEPS_MAX 10000

struct fixture {
	struct whole *w;
	struct lease_feature leases; /* its own start needs the driver of the core */
	struct service_feature services;
	struct rig_client client;
	char self[PEER_ID_TEXT_SIZE];
};

/* ---- the node ---- */

static void on_news(void *arg, const struct leases_decision *d)
{
	struct fixture *f = arg;

	if (f->w->rig.control)
		control_send_lease_event(f->w->rig.control, d);
}

static void on_renewal(void *arg)
{
	features_notify(&((struct fixture *)arg)->w->rig.node, ON_LEASES_CHANGED);
}

#define IGNORE(name, type)                                                                                             \
	static void name(void *arg, type value)                                                                        \
	{                                                                                                              \
		(void)arg;                                                                                             \
		(void)value;                                                                                           \
	}
IGNORE(on_problem, const struct lease_problem_event *)
IGNORE(on_change, const struct holder_change *)
IGNORE(on_value, const char *)
IGNORE(on_voter, const struct peer_id *)

/* Only under the first membership of a cluster does a new voter grant a lease at once. */
static int start_node(void **state, bool is_first_membership)
{
	struct fixture *f = xcalloc(1, sizeof(*f));
	struct snapshot s;
	struct whole *w;

	(void)whole_setup(state);
	w = f->w = *state;
	s = whole_snapshot(w, WHOLE_SELF, 1, 100);
	core_load(w->core, &(struct core_memory){.snapshot = buf_bytes(&s.raw)}, whole_wall(w), whole_now(w));
	whole_pump(w);
	f->leases.drive = lease_drive_new(&(struct lease_opts){.loop = w->rig.loop, .swarm = w->self.swarm,
		.streams = w->self.streams, .store = w->store, .core = w->core, .identity = &w->self.key,
		.origin = LEASES_ORIGIN_NEW_KEY, .arg = f, .on_news = on_news, .on_renewal = on_renewal,
		.on_problem = on_problem, .on_change = on_change, .on_value = on_value, .on_voter = on_voter});
	s.chain.is_given = s.chain.is_first = is_first_membership;
	lease_drive_set_membership(f->leases.drive, &s);
	snapshot_deinit(&s);
	f->leases.node = &w->rig.node;
	f->leases.jobs = job_drive_new(&(struct job_opts){.loop = w->rig.loop, .leases = f->leases.drive});
	list_init(&f->leases.clients);
	w->rig.node.features[FEATURE_LEASES] = (struct feature_slot){&lease_feature_table, &f->leases};
	w->rig.node.start = &(struct store_start){0};
	service_feature_table.start(&f->services, &w->rig.node);
	w->rig.node.features[FEATURE_SERVICES] = (struct feature_slot){&service_feature_table, &f->services};
	f->client = rig_connect(&w->rig);
	(void)peer_id_text(&w->self.id, f->self);
	*state = f;
	return 0;
}

static int set_up(void **state)
{
	return start_node(state, true);
}

static int set_up_waiting(void **state)
{
	return start_node(state, false);
}

static int tear_down(void **state)
{
	struct fixture *f = *state;

	rig_disconnect(&f->client);
	control_close(f->w->rig.control);
	f->w->rig.control = f->w->rig.node.control = NULL;
	f->w->rig.node.features[FEATURE_SERVICES].table = NULL;
	service_feature_table.stop(&f->services);
	lease_feature_table.stop(&f->leases);
	*state = f->w;
	free(f);
	return whole_teardown(state);
}

/* Returns the result, which the caller owns. */
static json_t *call(struct fixture *f, const char *method, json_t *take_params)
{
	char *params = take_params ? json_dumps(take_params, JSON_COMPACT) : NULL;
	json_t *doc = rig_call(&f->client, method, params), *result = json_incref(json_object_get(doc, "result"));

	if (!result)
		fail_msg("%s failed: %s", method, json_dumps(doc, JSON_COMPACT));
	free(params);
	json_decref(take_params);
	json_decref(doc);
	return result;
}

static json_t *name_lease(void)
{
	return json_pack("{s:s}", "lease", "db");
}

/* Returns the fencing token. */
static uint64_t take_lease(struct fixture *f)
{
	struct leases_view v = {0};

	json_decref(call(f, "lease.take", name_lease()));
	for (int i = 0; i < STEPS_MAX && v.state != LEASES_HELD; i++) {
		rig_turn(&f->w->rig);
		(void)lease_drive_get(f->leases.drive, "db", &v);
	}
	assert_int_equal(v.state, LEASES_HELD);
	return v.token;
}

/* ---- changing a reply ---- */

typedef int decoder(const json_t *reply, struct view_error *error);

static int decode_service(const json_t *reply, struct view_error *error)
{
	struct view_service s = {0};
	int err = view_decode_service(reply, &s, error);

	view_service_deinit(&s);
	return err;
}

static int decode_status(const json_t *reply, struct view_error *error)
{
	struct view_status s = {0};
	int err = view_decode_status(reply, &s, error);

	view_status_deinit(&s);
	return err;
}

static int decode_member(const json_t *reply, struct view_error *error)
{
	struct view_member_details d = {0};
	int err = view_decode_member_details(reply, &d, error);

	view_member_details_deinit(&d);
	return err;
}

static int decode_health(const json_t *reply, struct view_error *error)
{
	return view_decode_health(reply, &(struct view_health){0}, error);
}

static int decode_lease(const json_t *reply, struct view_error *error)
{
	return view_decode_lease(reply, &(struct view_lease){0}, error);
}

static int decode_renewal(const json_t *reply, struct view_error *error)
{
	return view_decode_lease_renewal(reply, &(struct view_lease){0}, error);
}

static int decode_value(const json_t *reply, struct view_error *error)
{
	return view_decode_lease_value(reply, &(struct view_lease_value){0}, error);
}

static int decode_lease_event(const json_t *event, struct view_error *error)
{
	return view_decode_lease_event(event, &(struct view_lease_event){0}, error);
}

static int decode_service_event(const json_t *event, struct view_error *error)
{
	return view_decode_service_event(event, &(struct view_service_event){0}, error);
}

/* Replaces the field at a path such as "candidates[0].state", which must exist. NULL deletes it. */
static void replace(json_t *object, const char *path, json_t *take_value)
{
	for (const char *dot; (dot = strchr(path, '.')); path = dot + 1) {
		object = jsontext_get(object, bytes_of(path, strcspn(path, "[.")));
		if (json_is_array(object))
			object = json_array_get(object, 0);
	}
	if (!json_object_get(object, path))
		fail_msg("the reply has no field '%s'", path);
	if (take_value)
		json_object_set_new(object, path, take_value);
	else
		json_object_del(object, path);
}

static void check_change(const json_t *reply, decoder *decode, const char *path, json_t *take_value, bool is_valid)
{
	json_t *changed = json_deep_copy(reply);
	struct view_error error;
	char quoted[128];

	replace(changed, path, take_value);
	(void)snprintf(quoted, sizeof(quoted), "'%s'", path);
	if (is_valid != (decode(changed, &error) == 0))
		fail_msg("%s %s: %s", take_value ? "a wrong type of" : "no", quoted,
			is_valid ? error.text : "accepted");
	if (!is_valid && !strstr(error.text, quoted))
		fail_msg("the error does not name %s: %s", quoted, error.text);
	json_decref(changed);
}

/* `fields` is separated by spaces. */
static void check_fields(const json_t *reply, decoder *decode, const char *fields)
{
	char *copy = xstrdup(fields), *rest = copy;

	for (const char *field; (field = strsep(&rest, " "));) {
		bool is_optional = field[0] == '?';

		check_change(reply, decode, field + is_optional, json_real(0.5), false);
		check_change(reply, decode, field + is_optional, NULL, is_optional);
	}
	free(copy);
}

/* ---- services ---- */

static json_t *report_primary(struct fixture *f, uint64_t token)
{
	return call(f, "service.report",
		json_pack("{s:s, s:s, s:s, s:s, s:s, s:i, s:I, s:i, s:i, s:i, s:s, s:{s:s}}", "service", "db", "state",
			"running", "reason", "why", "definition", "hash", "summary", "postgres /srv", "priority", 7,
			"token", (json_int_t)token, "rank", -3, "rank_token", 11, "order", 0, "reload_key", "key",
			"details", PG_STATUS_KEY, "primary t=3 p=1"));
}

static void a_service_has_the_reported_values(void **state)
{
	struct fixture *f = *state;
	uint64_t token = take_lease(f);
	json_t *reply = report_primary(f, token);
	struct view_error error;
	struct view_service s;

	assert_ok(view_decode_service(reply, &s, &error));
	json_decref(reply); /* the struct keeps it */
	assert_string_equal(s.name, "db");
	assert_int_equal(s.state, REGISTRY_STATE_RUNNING);
	assert_int_equal(s.token, token);
	assert_string_equal(s.holder_id, f->self);
	assert_true(!s.is_paused && !s.is_stopped);
	assert_true(s.candidate_count == 1 && s.self == s.candidates && s.holder == s.self);
	assert_true(s.self->is_online && s.self->is_holder && !s.self->is_drained);
	assert_int_equal(s.self->state, REPORT_RUNNING);
	assert_true(s.self->priority == 7 && s.self->token == token);
	assert_true(s.self->has_rank && s.self->rank == -3 && s.self->rank_token == 11);
	assert_string_equal(s.self->definition, "hash");
	assert_string_equal(s.self->reload_key, "key");
	assert_string_equal(view_find_detail(s.self, PG_STATUS_KEY), "primary t=3 p=1");
	assert_int_equal(s.self->copy.role, PG_STATUS_PRIMARY);
	assert_true(s.self->copy.problem_count == 1 && s.self->copy.has_problem[PG_PROBLEM_COMMITS_BLOCKED]);
	view_service_deinit(&s);
}

static void every_field_of_a_service_is_checked(void **state)
{
	json_t *reply = report_primary(*state, take_lease(*state));

	check_fields(reply, decode_service,
		"service state level reason summary holder holder_name token paused definitions_differ standbys "
		"candidates order restart_token stopped without_quorum catching_up outage "
		"candidates[0].peer_id candidates[0].name candidates[0].address candidates[0].reason "
		"candidates[0].definition candidates[0].summary candidates[0].self candidates[0].online "
		"candidates[0].state candidates[0].priority candidates[0].ready_ms candidates[0].token "
		"candidates[0].rank candidates[0].rank_token candidates[0].details candidates[0].drained "
		"candidates[0].backoff_ms candidates[0].order candidates[0].reload_key candidates[0].postgres "
		"candidates[0].postgres.role candidates[0].postgres.problems candidates[0].postgres.local_slots "
		"candidates[0].postgres.problems[0].code");
	json_decref(reply);
}

/* Reports the virtual IPs 10.0.0.0 to 10.0.0.255. */
static json_t *report_most_addresses(struct fixture *f)
{
	struct buf text = BUF_INIT;
	struct resource_list list;
	json_t *reply;

	for (int i = 0; i < DEFINITION_ADDRESSES_MAX; i++)
		assert_ok(buf_printf(&text, "%saddress 10.0.0.%d/16", i ? ", " : "", i));
	list = resource_list_parse(buf_cstr(&text), NULL);
	buf_reset(&text);
	resource_list_encode(&text, &list);
	reply = call(f, "service.report",
		json_pack("{s:s, s:s, s:s, s:s}", "service", "db", "state", "standby", "summary",
			"address 10.0.0.0/16, addr...", "resources", buf_cstr(&text)));
	resource_list_deinit(&list);
	buf_deinit(&text);
	return reply;
}

/* Would another PostgreSQL copy connect to the candidate at this IP? */
static bool replicates_from(const json_t *reply, const char *ip)
{
	struct pg_node n = {0};
	struct view_error error;
	struct pg_name name;
	bool is_used;

	assert_ok(view_decode_service(reply, &n.view, &error));
	n.view.candidates[0].is_self = false;
	n.view.candidates[0].address = ip;
	name = pg_name_of_peer(n.view.candidates[0].peer_id);
	is_used = pg_find_address(&n, &name) != NULL;
	view_service_deinit(&n.view);
	return is_used;
}

static void a_virtual_ip_behind_the_cut_is_no_replication_address(void **state)
{
	json_t *reply = report_most_addresses(*state);

	assert_false(replicates_from(reply, "10.0.0.255"));
	assert_true(replicates_from(reply, "10.0.1.0"));
	check_fields(reply, decode_service, "?candidates[0].resources");
	/* A summary that is not cut comes without the keys. */
	json_object_del(json_array_get(json_object_get(reply, "candidates"), 0), "resources");
	assert_false(replicates_from(reply, "10.0.0.0"));
	json_decref(reply);
}

static void an_outage_is_decoded(void **state)
{
	struct fixture *f = *state;
	struct view_service s = {0};
	struct view_error error;

	json_decref(call(f, "service.report",
		json_pack("{s:s, s:s, s:I}", "service", "db", "state", "running", "token", (json_int_t)take_lease(f))));
	rig_turn(&f->w->rig);
	json_decref(call(f, "lease.leave", name_lease()));
	for (int i = 0; i < STEPS_MAX && !s.outage.is_down; i++) {
		json_t *reply = call(f, "service.report", json_pack("{s:s, s:s}", "service", "db", "state", "backoff"));

		view_service_deinit(&s);
		assert_ok(view_decode_service(reply, &s, &error));
		json_decref(reply);
		loop_skip_ms(f->w->rig.loop, 1000);
	}
	assert_true(s.outage.is_down && s.outage.down_ms >= OUTAGE_AFTER_MS);
	assert_int_equal(s.level, REGISTRY_LEVEL_CRITICAL);
	check_fields(s.json, decode_service, "outage.since outage.down_ms outage.cause outage.reason outage.attempts");
	view_service_deinit(&s);
}

static void a_ready_candidate_of_a_stopped_service_is_recognized(void **state)
{
	/* The first is what the supervisors of earlier releases report. */
	static const char *const reasons[] = {"an operator stopped the service", "the disk is full"};

	for (size_t i = 0; i < 2; i++) {
		json_t *reply = call(*state, "service.report",
			json_pack("{s:s, s:s, s:s}", "service", "db", "state", "not_ready", "reason", reasons[i]));
		struct view_error error;
		struct view_service s;

		assert_ok(view_decode_service(reply, &s, &error));
		assert_int_equal(s.self->is_ready_but_stopped, i == 0);
		view_service_deinit(&s);
		json_decref(reply);
	}
}

static void values_of_a_later_release_read_as_the_cautious_ones(void **state)
{
	json_t *service = report_primary(*state, take_lease(*state));
	json_t *lease = call(*state, "lease.get", name_lease()), *status = call(*state, "node.status", NULL);
	struct view_error error;
	struct view_service s;
	struct view_status n;
	struct view_lease l;

	json_object_set_new(service, "later", json_true());
	replace(service, "state", json_string("later"));
	replace(service, "level", json_string("later"));
	replace(service, "candidates[0].state", json_string("later"));
	replace(service, "candidates[0].postgres.problems[0].code", json_string("later"));
	assert_ok(view_decode_service(service, &s, &error));
	assert_true(s.state == REGISTRY_STATE_STARTING && s.level == REGISTRY_LEVEL_CRITICAL);
	assert_true(s.self->state == REPORT_NOT_READY && s.self->has_unknown_state);
	assert_int_equal(s.self->copy.problem_count, 1);

	replace(lease, "here", json_string("later"));
	replace(lease, "reason_code", json_string("later"));
	assert_ok(view_decode_lease(lease, &l, &error));
	assert_true(l.here == LEASES_WAITING && l.why == LEASES_WHY_NONE);

	replace(status, "node.state", json_string("later"));
	replace(status, "members[0].state", json_string("later"));
	assert_ok(view_decode_status(status, &n, &error));
	assert_true(n.state == VIEW_NODE_DEGRADED && !n.members.at[0].is_online && !n.members.at[0].is_offline);
	view_service_deinit(&s);
	view_status_deinit(&n);
	json_decref(service);
	json_decref(lease);
	json_decref(status);
}

/* ---- leases ---- */

static void every_field_of_a_lease_is_checked(void **state)
{
	struct fixture *f = *state;
	uint64_t token = take_lease(f);
	struct view_error error;
	struct view_lease l;
	json_t *reply;

	f->w->rig.node.is_stopping = true;
	reply = call(f, "lease.get", name_lease());
	assert_ok(view_decode_lease(reply, &l, &error));
	assert_true(l.here == LEASES_HELD && l.token == token && l.member_count == 1);
	assert_true(l.left_ms > 0 && l.hard_ms > l.left_ms);
	assert_true(!l.is_disowned && l.is_daemon_stopping);
	assert_string_equal(l.holder_id, f->self);
	check_fields(reply, decode_lease,
		"lease here holder reason promise token left_ms hard_ms members waiting reason_code pinned service "
		"last_holder ?mine ?unconfirmed ?stopping ?waited_ms");
	check_change(reply, decode_lease, "token", json_null(), false);
	/* An entry of lease.list does not say whose lease it is, which must not read as a loss. */
	replace(reply, "mine", NULL);
	assert_ok(view_decode_lease(reply, &l, &error));
	assert_false(l.is_disowned);
	json_decref(reply);

	reply = call(f, "lease.get", json_pack("{s:s}", "lease", "other"));
	assert_ok(view_decode_lease(reply, &l, &error));
	assert_true(l.here == LEASES_NOT_WANTED && l.is_disowned && !l.holder_id);
	json_decref(reply);
}

static void a_renewal_has_deadlines_only_for_the_holder(void **state)
{
	struct fixture *f = *state;
	uint64_t token = take_lease(f);
	json_t *params = name_lease(), *reply;
	struct view_error error;
	struct view_lease l;

	json_object_set_new(params, "wait_ms", json_integer(0));
	reply = call(f, "lease.renewal", params);
	assert_ok(view_decode_lease_renewal(reply, &l, &error));
	assert_true(l.here == LEASES_HELD && l.token == token);
	assert_true(l.left_ms > 0 && l.hard_ms > l.left_ms);
	check_fields(reply, decode_renewal, "token left_ms hard_ms waited_ms pinned promise");
	json_decref(reply);

	reply = call(f, "lease.renewal", json_pack("{s:s, s:i}", "lease", "other", "wait_ms", 30000));
	assert_ok(view_decode_lease_renewal(reply, &l, &error));
	assert_true(l.here != LEASES_HELD && l.token == 0 && l.hard_ms == 0);
	json_decref(reply);
}

static void a_stored_value_is_decoded(void **state)
{
	uint64_t token = take_lease(*state);
	struct view_lease_value v;
	struct view_error error;
	json_t *reply;

	json_decref(call(*state, "lease.store", json_pack("{s:s, s:s}", "lease", "db", "value", "text")));
	reply = call(*state, "lease.value", name_lease());
	assert_ok(view_decode_lease_value(reply, &v, &error));
	assert_string_equal(v.value, "text");
	assert_int_equal(v.token, token);
	check_fields(reply, decode_value, "value token");
	json_decref(reply);
}

static void events_are_decoded(void **state)
{
	struct fixture *f = *state;
	struct rig_client listener = rig_connect(&f->w->rig);
	struct view_service_event service;
	struct view_lease_event lease;
	struct view_error error;
	json_t *doc, *event;

	json_decref(report_primary(f, take_lease(f)));
	json_decref(rig_call(&listener, "events.subscribe", "{\"types\":[\"lease\",\"service\"]}"));
	json_decref(call(f, "service.reload", json_pack("{s:s}", "service", "db")));
	doc = rig_hear(&listener);
	event = json_object_get(doc, "params");
	assert_ok(view_decode_service_event(event, &service, &error));
	assert_true(service.is_reload && view_is_same(service.service, "db"));
	assert_ok(view_decode_lease_event(event, &lease, &error));
	assert_null(lease.lease);
	check_fields(event, decode_service_event, "type service action");
	json_decref(doc);

	lease_drive_drain(f->leases.drive, true);
	doc = rig_hear(&listener);
	event = json_object_get(doc, "params");
	assert_ok(view_decode_lease_event(event, &lease, &error));
	assert_true(view_is_same(lease.lease, "db") && lease.is_wanted && lease.is_drained && !lease.successor_id);
	check_fields(event, decode_lease_event, "type lease action peer_id reason");
	json_decref(doc);
	rig_disconnect(&listener);
}

/* ---- the node ---- */

static void every_field_of_the_status_is_checked(void **state)
{
	struct fixture *f = *state;
	struct view_error error;
	struct view_status s = {0};

	/* The lease stays vacant while the new voter waits. */
	json_decref(call(f, "lease.take", name_lease()));
	for (int i = 0; i < STEPS_MAX && s.leases.vacant_count == 0; i++) {
		json_t *reply = call(f, "node.status", NULL);

		view_status_deinit(&s);
		assert_ok(view_decode_status(reply, &s, &error));
		json_decref(reply);
		loop_skip_ms(f->w->rig.loop, 500);
	}
	assert_string_equal(s.leases.vacant[0], "db");
	assert_string_equal(s.peer_id, f->self);
	assert_int_equal(s.state, VIEW_NODE_HEALTHY);
	assert_true(s.member_count == 1 && s.online_count == 1 && s.quorum == 1);
	assert_true(s.members.count == 1 && s.members.at[0].is_self && s.members.at[0].is_online);
	assert_ptr_equal(view_find_member(&s.members, f->self), s.members.at);
	assert_true(s.leases.is_used && s.leases.voter_count == 1 && s.leases.online_voter_count == 1);
	assert_string_equal(s.verdict.code, "lease_vacant");
	assert_int_equal(s.verdict.level, REGISTRY_LEVEL_CRITICAL);
	check_fields(s.json, decode_status,
		"node node.peer_id node.state node.drained_at node.state_reason "
		"cluster cluster.members cluster.online cluster.quorum "
		"members members[0].peer_id members[0].name members[0].state members[0].version members[0].drained_at "
		"members[0].restarting lease_status lease_status.used lease_status.quorum lease_status.problem "
		"lease_status.voters lease_status.voters[0].online lease_status.without_holder failed_jobs verdict "
		"verdict.code verdict.level lease_status.without_holder[0].lease");
	view_status_deinit(&s);
}

static void every_field_of_a_member_and_of_the_health_is_checked(void **state)
{
	struct fixture *f = *state;
	json_t *member = call(f, "member.get", json_pack("{s:s}", "peer", f->self));
	json_t *health = call(f, "node.health", NULL);

	check_fields(member, decode_member, "member member.has_snapshot member.has_other_snapshot member.skew_ms");
	check_fields(health, decode_health, "state reason members online");
	json_decref(member);
	json_decref(health);
}

static void a_change_of_the_state_is_decoded(void **state)
{
	struct whole *w = *state;
	struct rig_client client = rig_connect(&w->rig);
	struct view_health health;
	struct view_error error;
	json_t *doc;

	json_decref(rig_call(&client, "events.subscribe", "{\"types\":[\"state\"]}"));
	whole_connect(w);
	doc = rig_hear(&client);
	assert_ok(view_decode_state_event(json_object_get(doc, "params"), &health, &error));
	assert_true(health.state == VIEW_NODE_HEALTHY && health.online_count == 2 && health.member_count == 3);
	json_decref(doc);
	rig_disconnect(&client);
}

static void members_differ_by_liveness(void **state)
{
	struct whole *w = *state;
	struct rig_client client = rig_connect(&w->rig);
	struct peer_id gone = person_id(WHOLE_GONE);
	char id[PEER_ID_TEXT_SIZE];
	struct view_members list;
	struct view_error error;
	json_t *doc;

	whole_connect(w);
	doc = rig_call(&client, "member.list", NULL);
	assert_ok(view_decode_members(json_object_get(doc, "result"), &list, &error));
	assert_int_equal(list.count, 3);
	assert_true(view_find_member(&list, peer_id_text(&w->other.id, id))->is_online);
	assert_false(view_find_member(&list, peer_id_text(&w->other.id, id))->is_self);
	assert_true(view_find_member(&list, peer_id_text(&gone, id))->is_offline);
	view_members_deinit(&list);
	json_decref(doc);
	rig_disconnect(&client);
}

/* ---- operations ---- */

static int decode_safety(const json_t *reply, struct view_error *error)
{
	return view_decode_safety(reply, &(struct view_safety){0}, error);
}

static int decode_vote_delay(const json_t *reply, struct view_error *error)
{
	return view_decode_vote_delay(reply, &(bool){false}, error);
}

static int decode_leave(const json_t *reply, struct view_error *error)
{
	return view_decode_leave(reply, &(struct view_leave){0}, error);
}

static void every_field_that_permits_a_reboot_is_checked(void **state)
{
	json_t *reply = call(*state, "node.check", json_pack("{s:s}", "operation", "stop"));
	struct view_error error;
	bool is_delayed = false;

	check_fields(reply, decode_safety, "safe reason consequences");
	json_decref(reply);
	json_decref(call(*state, "lease.take", name_lease()));
	reply = call(*state, "lease.list", NULL);
	check_fields(reply, decode_vote_delay, "leases leases[0].fresh_ms");
	assert_ok(view_decode_vote_delay(reply, &is_delayed, &error));
	assert_true(is_delayed);
	json_decref(reply);
}

static void an_unknown_handover_is_awaited(void **state)
{
	json_t *reply = call(*state, "member.leave", json_pack("{s:b}", "check", 1));
	struct view_error error;
	struct view_leave leave;

	check_fields(reply, decode_leave, "leaving removed handover");
	replace(reply, "handover", json_string("later"));
	assert_ok(view_decode_leave(reply, &leave, &error));
	assert_false(leave.is_handover_done || leave.is_handover_optional);
	assert_int_equal(view_read_change(reply), VIEW_UNCHANGED);
	replace(reply, "changed", NULL);
	assert_int_equal(view_read_change(reply), VIEW_CHANGE_UNKNOWN);
	json_decref(reply);
}

/* ---- signing and messages ---- */

#define DECODER(name)                                                                                                  \
	static int decode_##name(const json_t *reply, struct view_error *error)                                        \
	{                                                                                                              \
		struct view_##name view;                                                                               \
		return view_decode_##name(reply, &view, error);                                                        \
	}
DECODER(trust)
DECODER(export)
DECODER(history)
DECODER(requests)
DECODER(sent)
DECODER(message)
DECODER(delivery_event)
DECODER(start)
DECODER(plan)
DECODER(receivers)

static int decode_invite(const json_t *reply, struct view_error *error)
{
	return view_decode_invite((json_t *)reply, "", &(struct view_invite){0}, error);
}

static void check_reply(json_t *take_reply, decoder *decode, const char *fields)
{
	check_fields(take_reply, decode, fields);
	json_decref(take_reply);
}

static void every_field_that_precedes_a_signature_is_checked(void **state)
{
	struct fixture *f = *state;
	json_t *history = call(f, "member.history", NULL);
	json_t *status = call(f, "node.status", NULL);

	check_fields(status, decode_status, "trust cluster.snapshot");
	check_fields(json_object_get(status, "trust"), decode_trust,
		"old_revocations system_keys system_keys[0].public_key system_keys[0].local system_keys[0].state");
	/* This node has stored no snapshot. */
	replace(history, "snapshots",
		json_pack("[{s:s, s:s, s:s, s:n, s:b}]", "issuer_peer_id", "a", "hash", "b", "accepted_at", "c",
			"source", "revoked", 0));
	json_decref(status);
	check_reply(call(f, "member.export", NULL), decode_export, "snapshot hash");
	check_reply(history, decode_history,
		"snapshots snapshots[0].issuer_peer_id snapshots[0].hash revoked_admins "
		"admins lost dated_ahead");
	check_reply(call(f, "member.plan", NULL), decode_plan,
		"draft ?draft.base_hash added removed added_non_voting promoted demoted warnings state_after");
	json_decref(call(f, "invite.make", NULL));
	check_reply(call(f, "invite.list", NULL), decode_invite,
		"syncing invites invites[0].id invites[0].uses invites[0].used invites[0].state invites[0].pending "
		"invites[0].members invites[0].voting");
	check_reply(call(f, "member.pending", NULL), decode_requests, "pending leaving");
}

static void every_field_of_a_message_is_checked(void **state)
{
	json_t *message = json_pack("{s:s, s:s, s:s, s:s, s:n, s:n, s:n, s:n, s:i, s:i, s:s, s:{s:s, s:i}}", "id", "a", "peer_id",
		"b", "state", "read", "type", "text/plain", "topic", "in_reply_to", "reason", "signed_by", "number", 1,
		"tries", 0, "direction", "in", "command", "state", "done", "attempts", 1);

	(void)state;
	check_fields(message, decode_delivery_event, "type ?id ?peer_id ?topic ?in_reply_to ?reason");
	check_reply(message, decode_message,
		"id peer_id state type topic in_reply_to reason ?signed_by number tries direction ?command "
		"command.state command.attempts");
	check_reply(json_pack("{s:[], s:[]}", "messages", "failed"), decode_sent, "messages failed");
	check_reply(json_pack("{s:s, s:n, s:[{s:s}], s:[]}", "from", "a", "group", "peers", "peer_id", "b", "left_out"),
		decode_receivers, "from group peers peers[0].peer_id left_out");
	check_reply(json_pack("{s:i, s:s, s:b, s:{s:s, s:s, s:s, s:s, s:n, s:i}}", "attempt", 0, "waits_for", "file",
			    "late", 1, "file", "state", "pending", "name", "a", "root", "b", "kind", "file", "inbox",
			    "size", 1),
		decode_start,
		"attempt ?waits_for ?late file file.state file.name file.root file.kind file.inbox file.size");
}

static void the_identity_is_decoded(void **state)
{
	struct fixture *f = *state;
	json_t *id = call(f, "node.id", NULL);

	assert_string_equal(view_read_identity(id).peer_id, f->self);
	json_decref(id);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(a_service_has_the_reported_values),
		TEST(every_field_of_a_service_is_checked),
		TEST(a_virtual_ip_behind_the_cut_is_no_replication_address),
		TEST(an_outage_is_decoded),
		TEST(a_ready_candidate_of_a_stopped_service_is_recognized),
		TEST(values_of_a_later_release_read_as_the_cautious_ones),
		TEST(every_field_of_a_lease_is_checked),
		TEST(a_renewal_has_deadlines_only_for_the_holder),
		TEST(a_stored_value_is_decoded),
		TEST(events_are_decoded),
		TEST(the_identity_is_decoded),
		TEST(every_field_that_precedes_a_signature_is_checked),
		cmocka_unit_test(every_field_of_a_message_is_checked),
		TEST(an_unknown_handover_is_awaited),
		cmocka_unit_test_setup_teardown(
			every_field_that_permits_a_reboot_is_checked, set_up_waiting, tear_down),
		cmocka_unit_test_setup_teardown(every_field_of_the_status_is_checked, set_up_waiting, tear_down),
		TEST(every_field_of_a_member_and_of_the_health_is_checked),
		cmocka_unit_test_setup_teardown(
			a_change_of_the_state_is_decoded, whole_setup_configured, whole_teardown),
		cmocka_unit_test_setup_teardown(members_differ_by_liveness, whole_setup_configured, whole_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
