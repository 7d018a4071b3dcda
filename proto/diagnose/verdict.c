/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/verdict.h"

#include <stdbool.h>
#include <string.h>

#include "proto/base/quantity.h"
#include "proto/service/definition/definition.h"
#include "proto/service/report.h"

/* NULL if no service is down. */
static const struct view_service *find_longest_outage(const struct problem_scan *scan)
{
	const struct view_service *longest = NULL;

	for (size_t i = 0; i < scan->count; i++) {
		const struct view_service *s;

		if (scan->at[i].id != PROBLEM_SERVICE_DOWN)
			continue;
		s = view_find_service(scan->services, scan->at[i].subject);
		if (s && (!longest || s->outage.down_ms > longest->outage.down_ms))
			longest = s;
	}
	return longest;
}

static const char *choose_subject(const struct problem_scan *scan, const struct problem_entry *e)
{
	const struct view_service *down = e->id == PROBLEM_SERVICE_DOWN ? find_longest_outage(scan) : NULL;

	return down ? down->name : e->subject;
}

static void put_running(const struct view_services *services, struct buf *out)
{
	if (services->count == 1)
		(void)buf_printf(out, "service %s is running", services->at[0].name);
	else if (services->count > 1)
		(void)buf_printf(
			out, "%s %zu services are running", services->count == 2 ? "the" : "all", services->count);
	else
		(void)buf_put_str(out, "the cluster has quorum");
}

static void put_subject(const struct problem_scan *scan, const struct problem_entry *e, struct buf *out)
{
	const size_t count = problem_scan_count(scan, e->id);

	(void)buf_printf(out, "%s %s ", problem_get_noun(e->id), choose_subject(scan, e));
	if (count > 1)
		(void)buf_printf(out, "and %zu more ", count - 1);
	(void)buf_put_str(out, count > 1 ? problem_get(e->id)->many : problem_get(e->id)->one);
}

/* Some codes take precedence over service_down, so their text names the outage too. */
static void put_outage(const struct problem_scan *scan, const struct problem_entry *e, const struct view_service *down,
	struct buf *out)
{
	const bool is_only = problem_scan_count(scan, e->id) == 1 && view_is_same(e->subject, down->name);
	char span[QUANTITY_SPAN_SIZE];

	if (is_only && e->id == PROBLEM_SERVICE_DOWN) {
		(void)buf_printf(out, "service %s", down->name);
	} else {
		put_subject(scan, e, out);
		(void)buf_printf(out, "%s%s", is_only ? " and" : "; ", is_only ? "" : down->name);
	}
	(void)buf_printf(out, " has been down for %s", quantity_format_span(down->outage.down_ms / 1000, span));
}

static bool names_cause(const struct problem_entry *e)
{
	return e->id == PROBLEM_LAST_CHOICE || e->id == PROBLEM_SERVICE_UNREACHABLE ||
	       e->id == PROBLEM_PRECONDITION_UNMET;
}

/* An older code comes first, but it does not say that clients are affected, or that a standby remains. */
static void put_evidence(const struct problem_scan *scan, const struct problem_entry *e, struct buf *out)
{
	const struct problem_entry *unreachable = problem_scan_find(scan, PROBLEM_SERVICE_UNREACHABLE);
	const struct problem_entry *last = problem_scan_find(scan, PROBLEM_LAST_CHOICE);

	if (unreachable && e->id < PROBLEM_SERVICE_UNREACHABLE)
		(void)buf_printf(out, "; %s", json_string_value(unreachable->text));
	else if (e->id == PROBLEM_NO_STANDBY && last && view_is_same(last->subject, e->subject))
		(void)buf_printf(out, "; %s", json_string_value(last->text));
}

static void put_headline(const struct problem_scan *scan, const struct problem_entry *e, struct buf *out)
{
	const struct problem_entry *tiebreak = problem_scan_find(scan, PROBLEM_WITHOUT_QUORUM);
	const struct view_service *down = find_longest_outage(scan);
	const struct problem *row = problem_get(e->id);

	if (row->one && e->subject && down) {
		put_outage(scan, e, down, out);
	} else if (names_cause(e) && problem_scan_count(scan, e->id) == 1) {
		(void)buf_put_str(out, json_string_value(e->text));
	} else if (row->one && e->subject) {
		put_subject(scan, e, out);
		put_evidence(scan, e, out);
	} else if ((e->id == PROBLEM_NO_QUORUM || e->id == PROBLEM_LEASES_UNAVAILABLE) && tiebreak) {
		(void)buf_printf(out, "%s; ", row->summary);
		put_subject(scan, tiebreak, out);
	} else if (e->id == PROBLEM_NO_QUORUM && scan->status->online_voter_count >= scan->status->quorum) {
		(void)buf_put_str(out, json_string_value(e->text));
	} else if (e->id == PROBLEM_NO_QUORUM) {
		(void)buf_printf(out, "%s%s", row->summary, scan->services->count ? " and can run no service" : "");
	} else if (e->id == PROBLEM_LEASES_UNAVAILABLE) {
		(void)buf_printf(out, "%s, because %s", row->summary, scan->status->leases.problem);
	} else if (e->id == PROBLEM_NO_TOLERANCE || e->id == PROBLEM_TOLERANCE_UNKNOWN) {
		put_running(scan->services, out);
		(void)buf_printf(out, ", but %s", json_string_value(e->text));
	} else {
		(void)buf_put_str(out, row->summary ? row->summary : json_string_value(e->text));
	}
}

const struct problem_entry *verdict_find_problem(const struct problem_scan *scan)
{
	return scan->count && scan->at[0].level != PROBLEM_LEVEL_NOTE ? &scan->at[0] : NULL;
}

void verdict_put_text(const struct problem_scan *scan, struct buf *out)
{
	const struct problem_entry *e = verdict_find_problem(scan);

	if (e)
		put_headline(scan, e, out);
	else
		put_running(scan->services, out);
}

json_t *verdict_describe(const struct problem_scan *scan)
{
	const struct problem_entry *e = verdict_find_problem(scan);
	const char *subject = e ? choose_subject(scan, e) : NULL;
	struct buf text = BUF_INIT;
	json_t *verdict;

	verdict_put_text(scan, &text);
	verdict = json_pack("{s:s, s:s, s:s?, s:I, s:I, s:I, s:I, s:I, s:s, s:O}", "level",
		e ? problem_level_name(e->level) : "ok", "code", e ? problem_get(e->id)->code : "ok", "subject",
		subject, "count", (json_int_t)(subject ? problem_scan_count(scan, e->id) : 0), "services",
		(json_int_t)scan->services->count, "without_quorum",
		(json_int_t)problem_scan_count(scan, PROBLEM_WITHOUT_QUORUM), "down",
		(json_int_t)problem_scan_count(scan, PROBLEM_SERVICE_DOWN), "tolerates",
		(json_int_t)scan->tolerance->count, "text", buf_cstr(&text), "tolerance_text", scan->tolerance->text);
	buf_deinit(&text);
	return verdict;
}

/* The verdict quotes the problems that it states, except that it adds the duration to an outage. */
static bool is_stated(const struct problem_scan *scan, const struct problem_entry *e, const char *verdict)
{
	const struct problem_entry *first = verdict_find_problem(scan);

	if (first && e->id == PROBLEM_SERVICE_DOWN && view_is_same(e->subject, choose_subject(scan, first)))
		return problem_scan_count(scan, e->id) == 1;
	return strstr(verdict, json_string_value(e->text)) != NULL;
}

json_t *verdict_describe_problems(const struct problem_scan *scan)
{
	json_t *list = problem_scan_describe(scan);
	struct buf text = BUF_INIT;

	verdict_put_text(scan, &text);
	for (size_t i = 0; i < scan->count; i++)
		json_object_set_new(json_array_get(list, i), "in_verdict",
			json_boolean(is_stated(scan, &scan->at[i], buf_cstr(&text))));
	buf_deinit(&text);
	return list;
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
	if (c->failed_start_reason)
		return json_sprintf("on %s, repair what failed, then show that %s starts: p2posctl service test %s",
			server, service, service);
	if (c->unreachable)
		return json_sprintf(
			"on %s, check the firewall, the routes and the listen address of %s", server, service);
	if (c->restart_error || c->warning)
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

json_t *verdict_explain_services(const struct problem_scan *scan, json_t *advice)
{
	json_t *lines = json_array();

	for (size_t i = 0; i < scan->services->count; i++) {
		const struct view_service *s = &scan->services->at[i];

		if (!problem_scan_find_of_service(scan, s->name))
			continue;
		if (s->reason)
			json_array_append_new(lines, json_sprintf("%s: %s", s->name, s->reason));
		verdict_advise(s, advice);
	}
	return lines;
}
