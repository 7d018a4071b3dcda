/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/verdict.h"

#include <stdbool.h>
#include <string.h>

#include "proto/base/buf.h"
#include "proto/base/quantity.h"
#include "proto/diagnose/verdict_tolerance.h"
#include "proto/service/definition.h"
#include "proto/service/postgres/status.h"
#include "proto/service/report.h"
#include "proto/view/alert.h"

/* The most serious comes first and becomes the verdict. `one` follows a name, `many` a name and "and N more". */
enum code {
	UNCONFIGURED,
	NO_QUORUM,
	LEASES_UNAVAILABLE,
	NO_HOLDER,
	FAILING,
	COMMITS_BLOCKED,
	DOWN,
	STUCK,
	LEASE_VACANT,
	HOLDER_UNKNOWN,
	HOLDER_UNREACHABLE,
	WITHOUT_QUORUM,
	STARTING,
	TIEBREAKER_SILENT,
	UNFENCED,
	NO_STANDBY,
	STOPPED,
	PAUSED,
	DEFINITIONS_DIFFER,
	COPY_PROBLEM,
	HOOK_FAILED,
	FAILED_JOB,
	NETWORK_DOWN,
	LEASE_LOSSES,
	LEASE_SLOW,
	NO_TOLERANCE,
	HOOK_PENDING,
	ALL_WELL,
	CODE_COUNT
};

static const struct {
	const char *word, *level, *one, *many;
} codes[CODE_COUNT] = {
	[UNCONFIGURED] = {"unconfigured", "warning", NULL, NULL},
	[NO_QUORUM] = {"no_quorum", "critical", NULL, NULL},
	[LEASES_UNAVAILABLE] = {"leases_unavailable", "critical", NULL, NULL},
	[NO_HOLDER] = {"no_holder", "critical", "has no holder", "have no holder"},
	[FAILING] = {"service_failing", "critical", "is failing", "are failing"},
	[COMMITS_BLOCKED] = {"commits_blocked", "critical", "cannot commit", "cannot commit"},
	[DOWN] = {"service_down", "critical", "is down", "are down"},
	[STUCK] = {"service_stuck", "critical", "may still run on a former holder", "may still run on a former holder"},
	[LEASE_VACANT] = {"lease_vacant", "critical", "has no holder", "have no holder"},
	[HOLDER_UNKNOWN] = {"holder_unknown", "warning", "has no known holder yet", "have no known holder yet"},
	[HOLDER_UNREACHABLE] = {"holder_unreachable", "warning", "runs on a server that only other members see online",
		"run on servers that only other members see online"},
	[WITHOUT_QUORUM] = {"without_quorum", "warning", "is running without quorum", "are running without quorum"},
	[STARTING] = {"service_starting", "warning", "is starting", "are starting"},
	[TIEBREAKER_SILENT] = {"tiebreaker_silent", "warning", "has a tiebreaker that does not answer every server",
		"have a tiebreaker that does not answer every server"},
	[UNFENCED] = {"service_unfenced", "warning", "is not fenced, and could run on two servers after a failover",
		"are not fenced, and could run on two servers after a failover"},
	[NO_STANDBY] = {"no_standby", "warning", "has no ready standby", "have no ready standby"},
	[STOPPED] = {"service_stopped", "warning", "was stopped by an operator", "were stopped by an operator"},
	[PAUSED] = {"service_paused", "warning", "is paused", "are paused"},
	[DEFINITIONS_DIFFER] = {"definitions_differ", "warning", "is not defined identically on all servers",
		"are not defined identically on all servers"},
	[COPY_PROBLEM] = {"copy_problem", "warning", "has a replication problem", "have replication problems"},
	[HOOK_FAILED] = {"hook_failed", "warning", "has a failing --on-change command",
		"have failing --on-change commands"},
	[FAILED_JOB] = {"job_failed", "warning", "has failed", "have failed"},
	[NETWORK_DOWN] = {"network_down", "warning", "does not reach every server", "do not reach every server"},
	[LEASE_LOSSES] = {"lease_lost_repeatedly", "warning", "was lost repeatedly on this server",
		"were lost repeatedly on this server"},
	[LEASE_SLOW] = {"lease_network_slow", "warning", "has a term that is too short for the network",
		"have terms that are too short for the network"},
	[NO_TOLERANCE] = {"no_tolerance", "warning", NULL, NULL},
	[HOOK_PENDING] = {"hook_pending", "warning", "has an unfinished --on-change command",
		"have unfinished --on-change commands"},
	[ALL_WELL] = {"ok", "ok", NULL, NULL},
};

/* What the subject is, unless it is a service. */
static const char *const nouns[CODE_COUNT] = {[LEASE_VACANT] = "lease",
	[FAILED_JOB] = "job",
	[NETWORK_DOWN] = "network",
	[LEASE_LOSSES] = "lease",
	[LEASE_SLOW] = "lease"};

/* These apply while the status has an alert of the same name. */
static const enum code alert_codes[] = {LEASE_LOSSES, LEASE_SLOW};

struct facts {
	bool has_roles;
	size_t services;
	const char *outage;
	json_int_t down_ms; /* of subject[DOWN] */
	size_t count[CODE_COUNT];        /* how often each code applies */
	const char *subject[CODE_COUNT]; /* the first service or lease that it applies to */
};

static void note_code(struct facts *f, enum code code, const char *subject)
{
	if (f->count[code]++ == 0)
		f->subject[code] = subject;
}

static void read_leases(struct facts *f, const struct view_lease_status *leases, const struct view_services *services)
{
	if (!leases->is_used)
		return;
	if (leases->problem) {
		f->outage = leases->problem;
		note_code(f, LEASES_UNAVAILABLE, NULL);
	}
	for (size_t i = 0; i < leases->vacant_count; i++)
		if (!view_find_service(services, leases->vacant[i]))
			note_code(f, LEASE_VACANT, leases->vacant[i]);
}

static void read_alerts(struct facts *f, const struct view_status *status)
{
	struct view_error error; /* view_decode_status() has validated the alerts */
	struct view_reader reader = view_open(status->json, &error);

	for (size_t i = 0; i < sizeof(alert_codes) / sizeof(alert_codes[0]); i++) {
		enum code code = alert_codes[i];
		struct view_alerts alerts = view_read_alerts(&reader, codes[code].word);

		if (!alerts.subject) /* there is none, or it comes from an earlier release, which has its own verdict */
			continue;
		f->count[code] = alerts.count;
		f->subject[code] = alerts.subject;
	}
}

static void read_copies(struct facts *f, const struct view_service *service)
{
	bool is_blocked = false, has_problem = false;

	view_each_candidate (service, c) {
		is_blocked |= c->state == REPORT_RUNNING && c->copy.has_problem[PG_PROBLEM_COMMITS_BLOCKED];
		has_problem |= c->copy.problem_count > 0;
	}
	if (has_problem)
		note_code(f, is_blocked ? COMMITS_BLOCKED : COPY_PROBLEM, service->name);
}

/* The longest outage is the subject. */
static void read_outage(struct facts *f, const char *name, const struct view_outage *outage)
{
	if (!outage->is_down)
		return;
	note_code(f, DOWN, name);
	if (outage->down_ms > f->down_ms) {
		f->down_ms = outage->down_ms;
		f->subject[DOWN] = name;
	}
}

static bool has_detail(const struct view_service *service, const char *key)
{
	view_each_candidate (service, c)
		if (c->state != REPORT_STOPPED && view_find_detail(c, key))
			return true;
	return false;
}

static bool has_stuck_candidate(const struct view_service *service)
{
	view_each_candidate (service, c)
		if (c->state == REPORT_STUCK || view_find_detail(c, REPORT_STUCK_KEY))
			return true;
	return false;
}

static bool has_hook(const struct view_service *service, enum report_hook hook)
{
	view_each_candidate (service, c)
		if (report_read_hook(c->details, c->state) == hook)
			return true;
	return false;
}

static void read_service(struct facts *f, const struct view_service *s)
{
	f->services++;
	if (s->is_stopped && s->level == REGISTRY_LEVEL_WARNING) {
		note_code(f, STOPPED, s->name);
		return;
	}
	/* A missing holder is only a warning on a node that has just started, and has not heard from it yet. */
	if (s->state == REGISTRY_STATE_NO_HOLDER)
		note_code(f, s->level == REGISTRY_LEVEL_WARNING ? HOLDER_UNKNOWN : NO_HOLDER, s->name);
	if (s->state == REGISTRY_STATE_FAILING)
		note_code(f, FAILING, s->name);
	if (s->state == REGISTRY_STATE_RUNNING && s->holder && !s->holder->is_online)
		note_code(f, HOLDER_UNREACHABLE, s->name);
	if (has_stuck_candidate(s))
		note_code(f, STUCK, s->name);
	if (s->is_without_quorum)
		note_code(f, WITHOUT_QUORUM, s->name);
	if (s->state == REGISTRY_STATE_STARTING)
		note_code(f, STARTING, s->name);
	if (has_detail(s, REPORT_TIEBREAKER_SILENT_KEY))
		note_code(f, TIEBREAKER_SILENT, s->name);
	if (has_detail(s, REPORT_UNFENCED_KEY))
		note_code(f, UNFENCED, s->name);
	if (s->standby_count == 0)
		note_code(f, NO_STANDBY, s->name);
	if (s->is_paused)
		note_code(f, PAUSED, s->name);
	if (s->definitions_differ)
		note_code(f, DEFINITIONS_DIFFER, s->name);
	if (has_hook(s, REPORT_HOOK_FAILED))
		note_code(f, HOOK_FAILED, s->name);
	if (has_hook(s, REPORT_HOOK_PENDING))
		note_code(f, HOOK_PENDING, s->name);
	read_outage(f, s->name, &s->outage);
	read_copies(f, s);
}

static void put_running(const struct facts *f, const struct view_services *services, struct buf *out)
{
	if (f->services == 1)
		(void)buf_printf(out, "service %s is running", services->at[0].name);
	else if (f->services > 1)
		(void)buf_printf(out, "%s %zu services are running", f->services == 2 ? "the" : "all", f->services);
	else
		(void)buf_put_str(out, "the cluster has quorum");
}

static void put_subject(const struct facts *f, enum code code, struct buf *out)
{
	(void)buf_printf(out, "%s %s ", nouns[code] ? nouns[code] : "service", f->subject[code]);
	if (f->count[code] > 1)
		(void)buf_printf(out, "and %zu more ", f->count[code] - 1);
	(void)buf_put_str(out, f->count[code] > 1 ? codes[code].many : codes[code].one);
}

/* The released codes take precedence over DOWN, so their text names the outage too. */
static void put_outage(const struct facts *f, enum code code, struct buf *out)
{
	char span[QUANTITY_SPAN_SIZE];

	if (f->count[DOWN] == 0)
		return;
	(void)quantity_format_span(f->down_ms / 1000, span);
	if (f->count[code] == 1 && strcmp(f->subject[code], f->subject[DOWN]) == 0)
		(void)buf_printf(out, " and has been down for %s", span);
	else
		(void)buf_printf(out, "; %s has been down for %s", f->subject[DOWN], span);
}

static json_t *write_headline(const struct facts *f, enum code code, const struct view_services *services)
{
	struct buf out = BUF_INIT;
	json_t *text;

	if (code == DOWN && f->count[DOWN] == 1) {
		char span[QUANTITY_SPAN_SIZE];

		(void)buf_printf(&out, "service %s has been down for %s", f->subject[DOWN],
			quantity_format_span(f->down_ms / 1000, span));
	} else if (codes[code].one) {
		put_subject(f, code, &out);
		put_outage(f, code, &out);
	} else if (code == UNCONFIGURED) {
		(void)buf_put_str(&out, "this server is not a member of a cluster");
	} else if ((code == NO_QUORUM || code == LEASES_UNAVAILABLE) && f->count[WITHOUT_QUORUM]) {
		(void)buf_put_str(&out, code == NO_QUORUM ? "this server has no quorum; " : "leases are unavailable; ");
		put_subject(f, WITHOUT_QUORUM, &out);
	} else if (code == NO_QUORUM) {
		(void)buf_printf(&out, "this server has no quorum%s", f->services ? " and can run no service" : "");
	} else if (code == LEASES_UNAVAILABLE) {
		(void)buf_printf(&out, "leases are unavailable, because %s", f->outage);
	} else {
		put_running(f, services, &out);
		if (code == NO_TOLERANCE)
			(void)buf_printf(&out, ", but no %s may fail", f->has_roles ? "voter" : "server");
	}
	text = json_string(buf_cstr(&out));
	buf_deinit(&out);
	return text;
}

static json_t *decide(const struct view_status *status, const struct view_services *services)
{
	const struct verdict_tolerance tolerance = verdict_tolerance_read(status, services);
	struct facts f = {.has_roles = status->voter_count < status->member_count};
	enum code code = UNCONFIGURED;

	switch (status->state) {
	case VIEW_NODE_HEALTHY: break;
	case VIEW_NODE_DEGRADED: note_code(&f, NO_QUORUM, NULL); break;
	case VIEW_NODE_UNCONFIGURED: note_code(&f, UNCONFIGURED, NULL); break;
	}
	read_alerts(&f, status);
	read_leases(&f, &status->leases, services);
	for (size_t i = 0; i < services->count; i++)
		read_service(&f, &services->at[i]);
	f.subject[FAILED_JOB] = status->first_failed_job;
	f.count[FAILED_JOB] = status->failed_job_count;
	f.subject[NETWORK_DOWN] = status->first_failed_network;
	f.count[NETWORK_DOWN] = status->failed_network_count;
	if (tolerance.count == 0)
		note_code(&f, NO_TOLERANCE, NULL);
	while (code < ALL_WELL && f.count[code] == 0)
		code++;
	return json_pack("{s:s, s:s, s:s?, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "level", codes[code].level, "code",
		codes[code].word, "subject", f.subject[code], "count",
		(json_int_t)(f.subject[code] ? f.count[code] : 0), "services", (json_int_t)f.services, "without_quorum",
		(json_int_t)f.count[WITHOUT_QUORUM], "down", (json_int_t)f.count[DOWN], "tolerates",
		(json_int_t)tolerance.count, "text", write_headline(&f, code, services), "tolerance_text",
		tolerance.text);
}

static json_t *describe_invalid_reply(const struct view_error *error)
{
	return json_pack("{s:s, s:s, s:s+}", "level", "critical", "code", "invalid_reply", "text",
		"invalid reply from p2posd: ", error->text);
}

json_t *verdict_decide(const json_t *status, const json_t *services)
{
	struct view_services list = {0};
	struct view_status node = {0};
	struct view_error error;
	json_t *verdict;
	int err = view_decode_status(status, &node, &error);

	if (!err && services)
		err = view_decode_services(services, &list, &error);
	verdict = err ? describe_invalid_reply(&error) : decide(&node, &list);
	view_services_deinit(&list);
	view_status_deinit(&node);
	return verdict;
}

bool verdict_needs_witness(const struct view_status *status)
{
	int64_t voters = status->leases.voter_count;

	/* A new member does not help until it votes. Earlier releases do not list the voters. */
	return voters ? voters == 2 : status->voter_count == 2;
}

static bool has_tiebreaker(const struct view_service *service)
{
	bool is_found = false;

	view_each_candidate (service, c) {
		if (view_find_detail(c, REPORT_TIEBREAKER_KEY))
			is_found = true;
		else if (c->state != REPORT_STOPPED)
			return false;
	}
	return is_found;
}

static bool begins_with_kind(const char *text, enum definition_kind kind)
{
	return strncmp(text, definition_kind_name(kind), strlen(definition_kind_name(kind))) == 0;
}

const char *verdict_find_witness_problem(const struct view_status *status, const struct view_services *services)
{
	const char *problem = NULL;

	if (!verdict_needs_witness(status))
		return NULL;
	for (size_t i = 0; i < services->count; i++) {
		const struct view_service *s = &services->at[i];

		if (has_tiebreaker(s))
			continue;
		if (view_has_only_addresses(&s->resources))
			return VERDICT_TIEBREAKER_PROBLEM;
		problem = VERDICT_WITNESS_PROBLEM;
	}
	return problem;
}

/* The name of a unit comes from a peer and goes into a command, so it must mean nothing to a shell. */
#define UNIT_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.@"

static bool is_plain_unit_name(const char *word, size_t len)
{
	static const char *const types[] = {".service", ".target", ".mount", ".socket", ".timer", ".path", ".swap"};

	if (strspn(word, UNIT_CHARACTERS) < len)
		return false;
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		if (len > strlen(types[i]) && strncmp(word + len - strlen(types[i]), types[i], strlen(types[i])) == 0)
			return true;
	return false;
}

/* The reason of a failed unit begins with that unit, and may name one of its parts. */
static void put_failed_units(struct buf *out, const char *reason)
{
	struct bytes last = bytes_str("");

	for (const char *at = reason; *at; at += strspn(at, " ")) {
		struct bytes word = bytes_of(at, strcspn(at, " "));

		if (is_plain_unit_name(at, word.len) && !bytes_eq(word, last)) {
			(void)buf_printf(out, " -u %.*s", (int)word.len, at);
			last = word;
		}
		at += word.len;
	}
}

/* A failed check names no unit, so any unit of the service may be the cause. */
static void put_defined_units(struct buf *out, const struct view_resources *resources)
{
	view_each_resource (resources, r) {
		const size_t len = strlen(r->argument);

		if (r->kind != DEFINITION_UNIT)
			continue;
		if (len > 0 && strspn(r->argument, UNIT_CHARACTERS) == len)
			(void)buf_printf(out, " -u %s", r->argument);
	}
}

static json_t *advise_journal(const char *service, const struct view_candidate *c)
{
	struct buf units = BUF_INIT;
	json_t *advice;

	(void)buf_put_str(&units, service);
	if (c->reason && begins_with_kind(c->reason, DEFINITION_UNIT))
		put_failed_units(&units, c->reason);
	else
		put_defined_units(&units, &c->resources);
	advice = json_sprintf("on %s, find out what is wrong with %s: journalctl -u p2pos-service@%s -n 30",
		view_name_candidate(c), service, buf_cstr(&units));
	buf_deinit(&units);
	return advice;
}

/* Returns NULL if the candidate needs no advice. */
static json_t *advise_candidate(const char *service, const struct view_candidate *c)
{
	const char *server = view_name_candidate(c);

	if (!c->is_online || c->has_unknown_state)
		return NULL;
	if (c->state == REPORT_STOPPED)
		return json_sprintf("on %s, start the supervisor of %s: systemctl start p2pos-service@%s", server,
			service, service);
	if (c->state == REPORT_NOT_READY && c->is_drained)
		return json_sprintf("on %s, when its maintenance is over: p2posctl node undrain", server);
	if (c->state == REPORT_FAILING || c->state == REPORT_STUCK || c->state == REPORT_BACKOFF ||
		c->state == REPORT_NOT_READY)
		return advise_journal(service, c);
	if (report_read_hook(c->details, c->state) == REPORT_HOOK_FAILED)
		return advise_journal(service, c);
	return NULL;
}

void verdict_advise(const struct view_service *service, json_t *advice)
{
	size_t most = json_array_size(advice) + VERDICT_ADVICE_MAX;

	if (service->state == REGISTRY_STATE_STOPPED) {
		json_array_append_new(
			advice, json_sprintf("start the service again: p2posctl service start %s", service->name));
		return;
	}
	for (size_t i = 0; i < service->candidate_count && json_array_size(advice) < most; i++) {
		json_t *piece = advise_candidate(service->name, &service->candidates[i]);

		if (piece)
			json_array_append_new(advice, piece);
	}
}
