/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/reporter.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "cli/reply.h"
#include "cli/supervisor/hooks.h"
#include "cli/supervisor/routing.h"
#include "proto/base/evidence.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/service/postgres/host.h"

#define RETRY_NS (500 * NS_PER_MS) /* after the daemon refused a request, as it does while it starts */

static void add_detail(json_t *report, const char *key, const char *value)
{
	if (!json_object_get(report, "details"))
		json_object_set_new(report, "details", json_object());
	json_object_set_new(json_object_get(report, "details"), key, json_string(value));
}

static bool add_status(json_t *report, const struct pg_status *status)
{
	char line[PG_STATUS_SIZE];

	pg_status_encode(status, line);
	return report_add_optional_detail(report, PG_STATUS_KEY, json_string(line));
}

/* If the report is full, the names for people go first, then what the other copies compare, and then the loss. */
static void add_postgres(json_t *report, const struct pg_status *status)
{
	struct pg_status shorter = *status;

	if (add_status(report, status))
		return;
	shorter.software.differences[0] = shorter.software.collations[0] = shorter.error_at[0] = '\0';
	if (add_status(report, &shorter))
		return;
	shorter.software = (struct pg_software){0};
	if (add_status(report, &shorter))
		return;
	shorter.loss = (struct pg_loss){0};
	(void)add_status(report, &shorter);
}

static void add_risk(json_t *report, const struct resource *r)
{
	if (!report_add_optional_detail(report, REPORT_UNFENCED_KEY, json_sprintf("%s: %s", r->label, r->risk)))
		(void)report_add_optional_detail(report, REPORT_UNFENCED_KEY, json_string("see its log"));
}

static const char *find_reason(const struct reporter *r, const struct policy_status *s)
{
	bool seems_well = s->state == REPORT_STANDBY || s->state == REPORT_RUNNING;

	return seems_well && !s->reason[0] ? r->hook_reason : s->reason;
}

static json_t *make_report(const struct reporter *r, const struct policy_status *s)
{
	const struct plan *plan = r->plan;
	json_t *p = json_pack("{s:s, s:s, s:s, s:s, s:i, s:I}", "service", plan->name, "state",
		report_state_name(s->state), "definition", plan->hash, "summary", plan->summary, "priority",
		plan->policy.priority, "term_ms", (json_int_t)plan->context.term_ms);
	struct buf reason = BUF_INIT;

	(void)text_escape(&reason, bytes_str(find_reason(r, s)), POLICY_TEXT_SIZE);
	if (reason.len)
		json_object_set_new(p, "reason",
			json_stringn(
				(const char *)reason.data, bytes_head(buf_bytes(&reason), REPORT_TEXT_SIZE - 1).len));
	buf_deinit(&reason);
	if (s->token)
		json_object_set_new(p, "token", json_integer((json_int_t)s->token));
	json_object_set_new(p, "order", json_integer((json_int_t)s->order));
	if (plan->reload_key[0])
		json_object_set_new(p, "reload_key", json_string(plan->reload_key));
	report_add_exclusion(p, &r->exclusion);
	if (r->resources)
		json_object_set(p, "resources", r->resources);
	if (s->rank_token) {
		json_object_set_new(p, "rank", json_integer(s->rank));
		json_object_set_new(p, "rank_token", json_integer((json_int_t)s->rank_token));
	}
	if (s->cause_token) {
		json_object_set_new(p, "cause", json_string(report_cause_name(s->cause)));
		json_object_set_new(p, "cause_token", json_integer((json_int_t)s->cause_token));
	}
	if (s->backoff_until.ns) {
		int64_t left_ms = mono_since_ms(s->backoff_until, (mono_t){process_now()});

		json_object_set_new(p, "details", report_encode_backoff(wall_add_ns(cli_now(), left_ms * NS_PER_MS)));
	}
	if (plan->definition.tiebreaker)
		add_detail(p, REPORT_TIEBREAKER_KEY, plan->definition.tiebreaker);
	if (r->is_tiebreaker_silent)
		add_detail(p, REPORT_TIEBREAKER_SILENT_KEY, "true");
	if (r->claim[0])
		add_detail(p, REPORT_CLAIM_KEY, r->claim);
	else if (r->served_by[0])
		add_detail(p, REPORT_SERVED_BY_KEY, r->served_by);
	if (r->details && json_object_update(json_object_get(p, "details"), r->details) != 0)
		json_object_set_new(p, "details", json_copy(r->details));
	if ((s->state == REPORT_NOT_READY || s->state == REPORT_STOPPED) && plan_is_stuck(plan))
		(void)report_add_optional_detail(p, REPORT_STUCK_KEY, json_string("true"));
	if (s->state == REPORT_RUNNING && plan_is_interrupted(plan))
		(void)report_add_optional_detail(p, REPORT_INTERRUPTED_KEY, json_string("true"));
	if (s->is_unproven)
		(void)report_add_optional_detail(p, REPORT_UNPROVEN_KEY, json_string("true"));
	report_add_hook(p, r->hook);
	if (r->hook != REPORT_HOOK_CURRENT && plan->definition.repeat_hook_ms)
		(void)report_add_optional_detail(p, REPORT_ROLE_KEY, json_string("true"));
	if (r->is_sound)
		(void)report_add_optional_detail(p, REPORT_SOUND_KEY, json_string("true"));
	if (r->lacks_data)
		(void)report_add_optional_detail(p, REPORT_LACKS_DATA_KEY, json_string("true"));
	if (r->request)
		(void)report_add_optional_detail(p, REPORT_LEAVING_KEY, json_sprintf("%" PRIu64, r->request));
	if (r->verified_token)
		(void)report_add_optional_detail(p, REPORT_VERIFIED_KEY, json_sprintf("%" PRIu64, r->verified_token));
	if (plan->definition.replication_address)
		(void)report_add_optional_detail(p, PG_HOST_KEY, json_string(plan->definition.replication_address));
	report_add_detection(p, s->detection_ms);
	if (r->has_postgres)
		add_postgres(p, &r->postgres);
	if (r->at_risk)
		add_risk(p, r->at_risk);
	if (r->forwarding)
		(void)report_add_optional_detail(p, ROUTING_FORWARDING_KEY, json_sprintf("%" PRIu64, r->forwarding));
	if (s->listen_ms)
		(void)report_add_optional_detail(p, REPORT_LISTEN_KEY, json_sprintf("%" PRId64, s->listen_ms));
	return p;
}

static bool is_same_status(const struct policy_status *a, const struct policy_status *b)
{
	return a->state == b->state && a->token == b->token && a->rank == b->rank && a->rank_token == b->rank_token &&
	       a->cause_token == b->cause_token && a->backoff_until.ns == b->backoff_until.ns &&
	       a->order == b->order && a->is_unproven == b->is_unproven && strcmp(a->reason, b->reason) == 0;
}

static json_t *encode_resources(const struct definition *d)
{
	struct buf text = BUF_INIT;
	json_t *keys = NULL;

	definition_put_summary(&text, d);
	if (text.len >= DEFINITION_SUMMARY_SIZE) {
		struct resource_list list = resource_list_parse(buf_cstr(&text), NULL);

		buf_reset(&text);
		resource_list_encode(&text, &list);
		keys = json_string(buf_cstr(&text));
		resource_list_deinit(&list);
	}
	buf_deinit(&text);
	return keys;
}

json_t *reporter_make_hello(void)
{
	return json_pack("{s:s}", "version", P2POS_VERSION);
}

int reporter_init(struct reporter *r, struct cli *c, const struct plan *plan)
{
	static const struct policy_status first = {.state = REPORT_NOT_READY, .reason = "readiness is not known yet"};
	json_t *reply = NULL;
	int code;

	*r = (struct reporter){.c = c, .plan = plan, .resources = encode_resources(&plan->definition)};
	code = rpc_call(c, "service.report", make_report(r, &first), 0, &reply);
	if (!code && view_decode_service(reply, &r->view, &r->error))
		code = reply_fail(c, "service.report", &r->error);
	json_decref(reply);
	return code;
}

void reporter_deinit(struct reporter *r)
{
	view_service_deinit(&r->view);
	json_decref(r->details);
	json_decref(r->resources);
	r->details = r->resources = NULL;
}

void reporter_set_details(struct reporter *r, json_t *take_details)
{
	if (take_details != r->details && !json_equal(take_details, r->details))
		r->has_sent = false;
	json_decref(r->details);
	r->details = take_details;
}

void reporter_note_reload(struct reporter *r)
{
	r->has_sent = false;
	r->evidence = (struct report_evidence){0}; /* it is about the former definition */
}

void reporter_set_evidence(struct reporter *r, const struct report_evidence *evidence)
{
	struct report_evidence next = *evidence;

	next.failed_ms = r->evidence.failed_ms;
	memcpy(next.failure, r->evidence.failure, sizeof(next.failure));
	if (!report_evidence_is_same(&next, &r->evidence))
		r->evidence_at = 0;
	r->evidence = next;
}

void reporter_set_postgres(struct reporter *r, const struct pg_status *status)
{
	r->has_sent &= r->has_postgres;
	r->has_postgres = true;
	r->postgres = *status;
}

static int64_t find_postgres_due(const struct reporter *r)
{
	return r->has_postgres && r->is_connected ? pg_status_due(&r->sent_postgres, r->sent_at, &r->postgres).ns
						  : INT64_MAX;
}

void reporter_set_connected(struct reporter *r, bool is_connected)
{
	r->is_connected = is_connected;
	r->must_say_hello = true;
	r->has_sent = false;
	r->request_id = 0;
	r->retry_at = r->evidence_at = 0;
}

void reporter_set_tiebreaker_silent(struct reporter *r, bool is_silent)
{
	r->has_sent &= is_silent == r->is_tiebreaker_silent;
	r->is_tiebreaker_silent = is_silent;
}

void reporter_set_forwarding(struct reporter *r, uint64_t families)
{
	r->has_sent &= families == r->forwarding;
	r->forwarding = families;
}

void reporter_set_validated(struct reporter *r, int64_t request)
{
	if (request != r->validated)
		r->evidence_at = 0;
	r->validated = request;
}

void reporter_set_hook(struct reporter *r, const struct candidate_status *s)
{
	char reason[sizeof(r->hook_reason)] = "";

	if (s->hook == REPORT_HOOK_PENDING)
		(void)snprintf(reason, sizeof(reason), "the --on-change command has not finished");
	if (s->hook == REPORT_HOOK_FAILED)
		(void)snprintf(reason, sizeof(reason), "the --on-change command failed: %.200s", s->hook_error);
	r->has_sent &= strcmp(reason, r->hook_reason) == 0;
	memcpy(r->hook_reason, reason, sizeof(reason));
	r->has_sent &= s->request == r->request && s->verified_token == r->verified_token;
	r->has_sent &= s->lacks_data == r->lacks_data;
	r->has_sent &= s->is_sound == r->is_sound;
	r->hook = s->hook;
	r->is_sound = s->is_sound;
	r->request = s->request;
	r->verified_token = s->verified_token;
	r->lacks_data = s->lacks_data;
}

void reporter_set_exclusion(struct reporter *r, const struct report_exclusion *x)
{
	r->has_sent &= x->announcement == r->exclusion.announcement && x->has_conflict == r->exclusion.has_conflict;
	r->exclusion = *x;
}

void reporter_refresh(struct reporter *r, int64_t age_ms)
{
	if (!r->request_id && mono_since_ms((mono_t){process_now()}, r->viewed_at) >= age_ms)
		r->is_outdated = true;
}

void reporter_set_risk(struct reporter *r, const struct resource *at_risk)
{
	r->has_sent &= at_risk == r->at_risk;
	r->at_risk = at_risk;
}

void reporter_set_served_by(struct reporter *r, const uint8_t *mac)
{
	char text[sizeof(r->served_by)] = "";

	if (mac)
		(void)snprintf(text, sizeof(text), "%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3],
			mac[4], mac[5]);
	r->has_sent &= strcmp(text, r->served_by) == 0;
	memcpy(r->served_by, text, sizeof(text));
}

void reporter_send_claim(struct reporter *r, const char *claim, const struct policy_status *status)
{
	r->has_sent &= strcmp(claim, r->claim) == 0;
	(void)text_copy(r->claim, sizeof(r->claim), bytes_str(claim));
	if (claim[0])
		reporter_send(r, status);
}

static void receive_event(struct reporter *r, const json_t *params)
{
	struct view_service_event event;
	struct view_error error;

	if (view_decode_service_event(params, &event, &error)) {
		r->is_outdated = true; /* it may have been about this service */
		return;
	}
	if (!view_is_same(event.service, r->plan->name))
		return;
	r->is_outdated = true;
	r->must_reload |= event.is_reload;
	if (event.validation)
		r->validation_request = event.validation;
}

static void retry_later(struct reporter *r)
{
	r->has_sent = false;
	r->retry_at = process_now() + RETRY_NS;
}

/* An invalid reply leaves the last view in force, as a refused request does, so it ends no pause and no stop. */
static bool receive_view(struct reporter *r, const json_t *result)
{
	bool was_valid = !r->error.text[0];
	struct view_service view;

	if (view_decode_service(result, &view, &r->error)) {
		retry_later(r);
		return was_valid;
	}
	view_service_deinit(&r->view);
	r->view = view;
	r->viewed_at = (mono_t){process_now()};
	return true;
}

bool reporter_receive(struct reporter *r, const struct rpc_reply *reply)
{
	if (reply->kind == RPC_REPLY_NOTIFICATION) {
		receive_event(r, reply->params);
		return false;
	}
	if (reply->id != r->request_id)
		return false;
	r->request_id = 0;
	if (reply->kind == RPC_REPLY_ERROR) {
		retry_later(r);
		return false;
	}
	return receive_view(r, reply->result);
}

/* Requests must not fill the socket of a frozen daemon, or sending would block. */
static bool can_send(struct reporter *r)
{
	if (poll(&(struct pollfd){rpc_fd(r->c), POLLOUT, 0}, 1, 0) != 0)
		return true;
	r->retry_at = process_now() + RETRY_NS;
	return false;
}

static void note_failed_start(struct reporter *r, const struct policy_status *s)
{
	struct buf reason = BUF_INIT;

	if (s->failed_start == r->failed_start)
		return;
	r->failed_start = s->failed_start;
	if (s->failed_start) {
		(void)text_escape(&reason, bytes_str(s->start_failure), POLICY_TEXT_SIZE);
		r->evidence.failed_ms = wall_to_unsigned_ms(cli_now());
		r->evidence_at = 0;
	}
	(void)text_copy(r->evidence.failure, sizeof(r->evidence.failure), buf_bytes(&reason));
	buf_deinit(&reason);
}

/* The daemon accepts evidence only after a report on this connection. */
static int64_t find_evidence_due(const struct reporter *r)
{
	if (!r->is_connected || r->must_say_hello || !r->evidence.is_present)
		return INT64_MAX;
	return r->view.self ? r->evidence_at : INT64_MAX;
}

static void send_evidence(struct reporter *r)
{
	json_t *evidence;

	if (rpc_fd(r->c) < 0 || process_now() < find_evidence_due(r) || !can_send(r))
		return;
	r->evidence_at = process_now() + EVIDENCE_SUPERVISOR_INTERVAL_MS * NS_PER_MS;
	evidence = report_evidence_encode(&r->evidence);
	json_object_set_new(evidence, "validated", json_integer(r->validated));
	if (rpc_ask(r->c, "service.evidence", json_pack("{s:s, s:o}", "service", r->plan->name, "evidence", evidence),
		    &(long long){0}))
		rpc_close(r->c);
}

static void send_report(struct reporter *r, const struct policy_status *status)
{
	bool is_new = !r->has_sent || !is_same_status(&r->sent, status) || find_postgres_due(r) <= process_now();

	/* A new state does not wait for the previous reply, so that the cause of a handover precedes the release. */
	if (!is_new && (!r->is_outdated || r->request_id))
		return;
	if (rpc_fd(r->c) < 0 || !can_send(r))
		return;
	if (r->must_say_hello && rpc_ask(r->c, "rpc.hello", reporter_make_hello(), &(long long){0})) {
		rpc_close(r->c);
		return;
	}
	r->must_say_hello = false;
	if (is_new) {
		r->sent_postgres = r->postgres;
		r->sent_at = (mono_t){process_now()};
	}
	r->sent = *status;
	r->has_sent = true;
	r->is_outdated = false;
	if (is_new ? rpc_ask(r->c, "service.report", make_report(r, status), &r->request_id)
		   : rpc_ask(r->c, "service.get", json_pack("{s:s}", "service", r->plan->name), &r->request_id))
		rpc_close(r->c); /* the lease link notices this, and reconnects */
}

/* A failed start goes first, so that the daemon does not take the end of `running` for the end of a run. */
void reporter_send(struct reporter *r, const struct policy_status *status)
{
	note_failed_start(r, status);
	if (!r->is_connected || r->retry_at > process_now())
		return;
	r->retry_at = 0;
	if (status->failed_start)
		send_evidence(r);
	send_report(r, status);
	send_evidence(r);
}

int64_t reporter_wakeup(const struct reporter *r)
{
	const int64_t postgres_at = find_postgres_due(r), evidence_at = find_evidence_due(r);

	if (r->is_connected && rpc_fd(r->c) < 0)
		return 0;
	if (r->retry_at)
		return r->retry_at;
	return postgres_at < evidence_at ? postgres_at : evidence_at;
}

static void read_peers(
	const struct reporter *r, mono_t now, struct policy_view *ret, const char *ret_claims[POLICY_PEERS_MAX])
{
	const struct view_service *v = &r->view;
	/* Only this node's definition is then known to be the one in use. */
	const bool is_serving = v->self && v->self->state == REPORT_RUNNING;

	ret->is_paused = v->is_paused;
	ret->is_catching_up = v->is_catching_up || r->error.text[0]; /* an invalid reply may have held an order */
	ret->order = (struct policy_order){
		.number = v->order, .restart_token = v->restart_token, .is_stopped = v->is_stopped};
	ret->lacks_resources = v->self && v->self->lacks;
	ret->is_last_choice = v->self && v->self->is_last_choice;
	ret->count = 0;
	for (size_t i = 0; i < v->candidate_count && ret->count < POLICY_PEERS_MAX; i++) {
		const struct view_candidate *c = &v->candidates[i];
		const char *verified = view_find_detail(c, REPORT_VERIFIED_KEY);
		struct policy_peer *to = &ret->peers[ret->count];

		if (c->is_self || !c->is_online || c->has_unknown_state)
			continue;
		*to = (struct policy_peer){.state = c->state,
			.priority = (int)c->priority,
			.ready_since = mono_add_ms(now, -c->ready_ms),
			.is_holder = c->is_holder,
			.lacks_order = c->order < v->order,
			.lacks_resources = c->lacks != NULL,
			.is_hook_behind = report_read_hook(c->details, c->state) != REPORT_HOOK_CURRENT,
			.has_failed_hook = report_read_hook(c->details, c->state) == REPORT_HOOK_FAILED,
			.is_sound = view_find_detail(c, REPORT_SOUND_KEY) != NULL,
			.is_last_choice = c->is_last_choice,
			.can_confirm = c->definition && c->summary, /* other programs need not report these */
			.has_other_definition = is_serving && !view_is_same(c->definition, r->plan->hash),
			.verified_token = number_first_unsigned(verified, 10),
			.token = c->token,
			.rank = c->rank,
			.rank_token = c->rank_token};
		(void)text_copy(to->id, sizeof(to->id), bytes_str(c->peer_id));
		ret_claims[ret->count++] = view_find_detail(c, REPORT_CLAIM_KEY);
	}
}

void reporter_read_view(const struct reporter *r, mono_t now, struct candidate_view *ret)
{
	const struct view_candidate *holder = reporter_find_holder(r);
	const char *leaving = holder ? view_find_detail(holder, REPORT_LEAVING_KEY) : NULL;

	read_peers(r, now, &ret->policy, ret->claims);
	ret->exclusion = r->view.exclusion;
	ret->self = hooks_describe_node(r->view.self);
	ret->holder = hooks_describe_node(holder);
	ret->is_drained = r->view.self && r->view.self->is_drained;
	ret->has_other_last_holder = false;
	view_each_candidate (&r->view, c)
		ret->has_other_last_holder |= c->has_run_last && !c->is_self;
	ret->holder_request = number_first_unsigned(leaving, 10);
	if (leaving && !ret->holder_request)
		ret->holder_request = holder->token;
}

const struct view_candidate *reporter_find_holder(const struct reporter *r)
{
	const struct view_candidate *holder = r->view.holder;

	if (!holder || holder->is_self)
		return NULL;
	/* An elector may still pass the lease on, so it does not count yet. */
	return holder->state == REPORT_ELECTING ? NULL : holder;
}
