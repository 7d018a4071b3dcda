/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/verdict.h"

#include <stdbool.h>
#include <string.h>

#include "proto/base/buf.h"
#include "proto/base/quantity.h"
#include "proto/service/definition.h"
#include "proto/service/postgres/status.h"
#include "proto/service/report.h"

/* The most serious comes first and becomes the verdict. `one` follows a name, `many` a name and "and N more". */
enum code {
	UNCONFIGURED,
	NO_QUORUM,
	LEASES_UNAVAILABLE,
	NO_HOLDER,
	FAILING,
	COMMITS_BLOCKED,
	DOWN,
	LEASE_VACANT,
	HOLDER_UNKNOWN,
	WITHOUT_QUORUM,
	STARTING,
	NO_STANDBY,
	STOPPED,
	PAUSED,
	DEFINITIONS_DIFFER,
	COPY_PROBLEM,
	FAILED_JOB,
	NO_TOLERANCE,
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
	[LEASE_VACANT] = {"lease_vacant", "critical", "has no holder", "have no holder"},
	[HOLDER_UNKNOWN] = {"holder_unknown", "warning", "has no known holder yet", "have no known holder yet"},
	[WITHOUT_QUORUM] = {"without_quorum", "warning", "is running without quorum", "are running without quorum"},
	[STARTING] = {"service_starting", "warning", "is starting", "are starting"},
	[NO_STANDBY] = {"no_standby", "warning", "has no ready standby", "have no ready standby"},
	[STOPPED] = {"service_stopped", "warning", "was stopped by an operator", "were stopped by an operator"},
	[PAUSED] = {"service_paused", "warning", "is paused", "are paused"},
	[DEFINITIONS_DIFFER] = {"definitions_differ", "warning", "is not defined identically on all servers",
		"are not defined identically on all servers"},
	[COPY_PROBLEM] = {"copy_problem", "warning", "has a replication problem", "have replication problems"},
	[FAILED_JOB] = {"job_failed", "warning", "has failed", "have failed"},
	[NO_TOLERANCE] = {"no_tolerance", "warning", NULL, NULL},
	[ALL_WELL] = {"ok", "ok", NULL, NULL},
};

struct facts {
	json_int_t members, online, quorum;
	json_int_t tolerates; /* failures of any server that leave the quorum and every service intact */
	size_t services;
	const char *outage;
	json_int_t down_ms; /* of subject[DOWN] */
	size_t count[CODE_COUNT];        /* how often each code applies */
	const char *subject[CODE_COUNT]; /* the first service or lease that it applies to */
};

static const char *get_text(const json_t *o, const char *key)
{
	const char *text = json_string_value(json_object_get(o, key));

	return text ? text : "";
}

static bool has_text(const json_t *o, const char *key, const char *text)
{
	return strcmp(get_text(o, key), text) == 0;
}

static json_int_t get_number(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

static void note_code(struct facts *f, enum code code, const char *subject)
{
	if (f->count[code]++ == 0)
		f->subject[code] = subject;
}

static void limit_tolerance(struct facts *f, json_int_t most)
{
	if (most < f->tolerates)
		f->tolerates = most > 0 ? most : 0;
}

static void read_jobs(struct facts *f, const json_t *failed)
{
	f->subject[FAILED_JOB] = json_string_value(json_array_get(failed, 0));
	f->count[FAILED_JOB] = f->subject[FAILED_JOB] ? json_array_size(failed) : 0;
}

static void read_leases(struct facts *f, const json_t *status, const json_t *services)
{
	const json_t *problem = json_object_get(status, "problem"), *x, *service;
	json_int_t online = 0;
	size_t i, k;

	if (!json_is_true(json_object_get(status, "used")))
		return;
	/* During a membership change the voters are not the members, and may have less to spare. */
	json_array_foreach(json_object_get(status, "voters"), i, x)
		online += json_is_true(json_object_get(x, "online"));
	limit_tolerance(f, online - get_number(status, "quorum"));
	if (json_is_object(problem)) {
		f->outage = get_text(problem, "reason");
		note_code(f, LEASES_UNAVAILABLE, NULL);
		limit_tolerance(f, 0);
	}
	json_array_foreach(json_object_get(status, "without_holder"), i, x) {
		bool is_service = false;

		json_array_foreach(services, k, service)
			is_service = is_service || has_text(service, "service", get_text(x, "lease"));
		if (!is_service)
			note_code(f, LEASE_VACANT, get_text(x, "lease"));
	}
}

static void read_copies(struct facts *f, const json_t *service)
{
	const json_t *candidate, *problem;
	enum code code = ALL_WELL;
	size_t i, k;

	json_array_foreach(json_object_get(service, "candidates"), i, candidate)
		json_array_foreach (json_object_get(json_object_get(candidate, "postgres"), "problems"), k, problem) {
			if (has_text(candidate, "state", "running") &&
				has_text(problem, "code", pg_problem_code(PG_PROBLEM_COMMITS_BLOCKED)))
				code = COMMITS_BLOCKED;
			else if (code == ALL_WELL)
				code = COPY_PROBLEM;
		}
	if (code != ALL_WELL)
		note_code(f, code, get_text(service, "service"));
}

/* The longest outage is the subject. */
static void read_outage(struct facts *f, const char *name, const json_t *outage)
{
	if (!json_is_object(outage))
		return;
	note_code(f, DOWN, name);
	limit_tolerance(f, 0);
	if (get_number(outage, "down_ms") > f->down_ms) {
		f->down_ms = get_number(outage, "down_ms");
		f->subject[DOWN] = name;
	}
}

static void read_service(struct facts *f, const json_t *service)
{
	const char *name = get_text(service, "service");

	f->services++;
	if (json_is_true(json_object_get(service, "stopped")) && has_text(service, "level", "warning")) {
		note_code(f, STOPPED, name);
		return;
	}
	/* A missing holder is only a warning on a node that has just started, and has not heard from it yet. */
	if (has_text(service, "state", "no_holder"))
		note_code(f, has_text(service, "level", "warning") ? HOLDER_UNKNOWN : NO_HOLDER, name);
	if (has_text(service, "state", "failing"))
		note_code(f, FAILING, name);
	if (json_is_true(json_object_get(service, "without_quorum")))
		note_code(f, WITHOUT_QUORUM, name);
	if (has_text(service, "state", "starting"))
		note_code(f, STARTING, name);
	if (get_number(service, "standbys") == 0)
		note_code(f, NO_STANDBY, name);
	if (json_is_true(json_object_get(service, "paused")))
		note_code(f, PAUSED, name);
	if (json_is_true(json_object_get(service, "definitions_differ")))
		note_code(f, DEFINITIONS_DIFFER, name);
	read_outage(f, name, json_object_get(service, "outage"));
	read_copies(f, service);
	limit_tolerance(f, get_number(service, "standbys"));
}

static void put_running(const struct facts *f, const json_t *services, struct buf *out)
{
	if (f->services == 1)
		(void)buf_printf(out, "service %s is running", get_text(json_array_get(services, 0), "service"));
	else if (f->services > 1)
		(void)buf_printf(out, "%s %zu services are running", f->services == 2 ? "the" : "all", f->services);
	else
		(void)buf_put_str(out, "the cluster has quorum");
}

static void put_subject(const struct facts *f, enum code code, struct buf *out)
{
	(void)buf_printf(out, "%s %s ",
		code == LEASE_VACANT ? "lease"
		: code == FAILED_JOB ? "job"
				     : "service",
		f->subject[code]);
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

static json_t *write_headline(const struct facts *f, enum code code, const json_t *services)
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
			(void)buf_put_str(&out, ", but no server may fail");
	}
	text = json_string(buf_cstr(&out));
	buf_deinit(&out);
	return text;
}

static json_t *write_tolerance(const struct facts *f, enum code code)
{
	json_int_t lacking = f->quorum - f->online;

	if (code == UNCONFIGURED)
		return json_null();
	if (code == NO_QUORUM && lacking > 0)
		return json_sprintf("%lld more server%s must come online", lacking, lacking == 1 ? "" : "s");
	if (f->tolerates > 0)
		return json_sprintf("tolerates %lld more failure%s", f->tolerates, f->tolerates == 1 ? "" : "s");
	if (lacking < 0 && f->count[NO_STANDBY])
		return json_sprintf("quorum tolerates %lld more failure%s, service %s none", -lacking,
			lacking == -1 ? "" : "s", f->subject[NO_STANDBY]);
	return json_string("tolerates no more failures");
}

json_t *verdict_decide(const json_t *status, const json_t *services)
{
	const json_t *node = json_object_get(status, "node"), *cluster = json_object_get(status, "cluster"), *service;
	struct facts f = {.members = get_number(cluster, "members"), .online = get_number(cluster, "online"),
		.quorum = get_number(cluster, "quorum")};
	enum code code = UNCONFIGURED;
	size_t i;

	if (has_text(node, "state", "healthy"))
		f.tolerates = f.online > f.quorum ? f.online - f.quorum : 0;
	else
		note_code(&f, has_text(node, "state", "degraded") ? NO_QUORUM : UNCONFIGURED, NULL);
	read_leases(&f, json_object_get(status, "lease_status"), services);
	json_array_foreach(services, i, service)
		read_service(&f, service);
	read_jobs(&f, json_object_get(status, "failed_jobs"));
	if (f.tolerates == 0)
		note_code(&f, NO_TOLERANCE, NULL);
	while (code < ALL_WELL && f.count[code] == 0)
		code++;
	return json_pack("{s:s, s:s, s:s?, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "level", codes[code].level, "code",
		codes[code].word, "subject", f.subject[code], "count",
		(json_int_t)(f.subject[code] ? f.count[code] : 0), "services", (json_int_t)f.services, "without_quorum",
		(json_int_t)f.count[WITHOUT_QUORUM], "down", (json_int_t)f.count[DOWN], "tolerates", f.tolerates,
		"text", write_headline(&f, code, services), "tolerance_text", write_tolerance(&f, code));
}

bool verdict_needs_witness(const json_t *status)
{
	size_t voters = json_array_size(json_object_get(json_object_get(status, "lease_status"), "voters"));

	/* A new member does not help until it votes. Earlier releases do not list the voters. */
	return voters ? voters == 2 : get_number(json_object_get(status, "cluster"), "members") == 2;
}

static bool has_tiebreaker(const json_t *service)
{
	const json_t *candidates = json_object_get(service, "candidates");
	bool is_found = false;

	for (size_t i = 0; i < json_array_size(candidates); i++) {
		const json_t *x = json_array_get(candidates, i);

		if (json_object_get(json_object_get(x, "details"), REPORT_TIEBREAKER_KEY))
			is_found = true;
		else if (!has_text(x, "state", "stopped"))
			return false;
	}
	return is_found;
}

static bool begins_with_kind(const char *text, enum definition_kind kind)
{
	return strncmp(text, definition_kind_name(kind), strlen(definition_kind_name(kind))) == 0;
}

/* Other nodes know only the summary of a definition. One that was cut may hide further resources. */
static bool has_only_addresses(const char *summary)
{
	for (const char *at = summary; at; at = strstr(at, ", ")) {
		at += strspn(at, ", ");
		if (!begins_with_kind(at, DEFINITION_ADDRESS) && !begins_with_kind(at, DEFINITION_ROUTE))
			return false;
	}
	return !strstr(summary, "...");
}

const char *verdict_find_witness_problem(const json_t *status, const json_t *services)
{
	const char *problem = NULL;
	const json_t *service;
	size_t i;

	if (!verdict_needs_witness(status))
		return NULL;
	json_array_foreach(services, i, service) {
		if (has_tiebreaker(service))
			continue;
		if (has_only_addresses(get_text(service, "summary")))
			return VERDICT_TIEBREAKER_PROBLEM;
		problem = VERDICT_WITNESS_PROBLEM;
	}
	return problem;
}

void verdict_advise(const json_t *service, json_t *advice)
{
	const json_t *candidates = json_object_get(service, "candidates"), *x;
	const char *name = get_text(service, "service");
	size_t i, most = json_array_size(advice) + VERDICT_ADVICE_MAX;

	if (has_text(service, "state", "stopped")) {
		json_array_append_new(advice, json_sprintf("start the service again: p2posctl service start %s", name));
		return;
	}
	json_array_foreach(candidates, i, x) {
		const char *server = *get_text(x, "name") ? get_text(x, "name") : get_text(x, "peer_id");

		if (!json_is_true(json_object_get(x, "online")) || json_array_size(advice) == most)
			continue;
		if (has_text(x, "state", "stopped"))
			json_array_append_new(advice,
				json_sprintf("on %s, start the supervisor of %s: systemctl start p2pos-service@%s", server,
					name, name));
		else if (has_text(x, "state", "not_ready") && json_is_true(json_object_get(x, "drained")))
			json_array_append_new(advice,
				json_sprintf("on %s, when its maintenance is over: p2posctl node undrain", server));
		else if (has_text(x, "state", "failing") || has_text(x, "state", "stuck") ||
			 has_text(x, "state", "backoff") || has_text(x, "state", "not_ready"))
			json_array_append_new(advice,
				json_sprintf("on %s, find out what is wrong with %s: journalctl -u p2pos-service@%s -n 30",
					server, name, name));
	}
}
