/* SPDX-License-Identifier: Apache-2.0 */
/* The terminal layouts of `status` and `explain`. Both open with the verdict. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/reply.h"
#include "cli/ui/authorship.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "cli/ui/overview.h"
#include "cli/ui/risks.h"
#include "cli/ui/roles.h"
#include "cli/ui/wrap.h"
#include "proto/diagnose/causes.h"
#include "proto/diagnose/verdict.h"

#define SERVERS_SHOWN_MAX 12 /* further ones are counted, so that the verdict stays on the screen */
#define ROWS_SHOWN_MAX    20 /* of services, and of leases; likewise */
#define OFFLINE_SHOWN_MAX 8  /* in `explain`; likewise */
#define RISKS_SHOWN_MAX   8  /* in `status`; likewise */
#define EVENTS_SHOWN      4
#define OFFLINE_BYTES     160

/* Returns NULL if the call fails. */
/* Prints and empties `text`. */
static void print_text(const char *lead, struct buf *text)
{
	wrap_print(lead, buf_cstr(text));
	buf_deinit(text);
}

static void print_verdict(struct cli *c, const struct top *t)
{
	const json_t *cluster = json_object_get(t->status, "cluster");
	const json_t *verdict = json_object_get(t->status, "verdict");
	json_t *forecast = risks_describe_forecast(t->status);
	struct buf text = BUF_INIT;
	char online[ROLES_TEXT_SIZE];

	overview_print_verdict(c, verdict);
	if (json_is_string(json_object_get(verdict, "tolerance_text"))) {
		(void)buf_printf(&text, "%s, need %lld: %s.", roles_describe_online(cluster, "servers", online),
			out_number(cluster, "quorum"), out_text(verdict, "tolerance_text"));
		print_text("", &text);
		if (roles_are_used(cluster))
			printf("%s.\n", roles_describe_non_voting(cluster, online));
	}
	for (size_t i = 0; i < json_array_size(forecast); i++) {
		(void)buf_printf(&text, "%s.", json_string_value(json_array_get(forecast, i)));
		print_text("", &text);
	}
	json_decref(forecast);
}

static void print_reasons(const json_t *rows)
{
	const json_t *row;
	size_t i;

	json_array_foreach(rows, i, row) {
		struct buf text = BUF_INIT;

		if (i >= ROWS_SHOWN_MAX || !json_is_string(json_object_get(row, "reason")))
			continue;
		(void)buf_printf(&text, "%s: %s", out_text(row, "name"), out_text(row, "reason"));
		print_text("! ", &text);
	}
}

/* ---- status ---- */

static void print_risks(const struct top *t, const struct risks *list, bool are_notes)
{
	struct buf text = BUF_INIT;
	size_t count = 0;

	for (const struct risk *r = list->at; r < list->at + list->count; r++) {
		if (r->is_note != are_notes || ++count > RISKS_SHOWN_MAX)
			continue;
		if (!r->is_in_verdict) {
			top_put_sentence(t, r->text, &text);
			print_text(are_notes ? "Note: " : "! ", &text);
		}
		if (r->remedy)
			wrap_print_advice("Fix: ", r->remedy);
	}
	if (count > RISKS_SHOWN_MAX)
		printf("and %zu more\n", count - RISKS_SHOWN_MAX);
}

static void print_problems(const struct top *t)
{
	const char *witness = overview_find_witness_problem(t), *advice = overview_find_advice(t);
	struct risks list = risks_list(t);
	struct buf text = BUF_INIT;
	bool lists_cause = false;

	for (const struct risk *r = list.at; r < list.at + list.count; r++) {
		lists_cause |= r->is_cause;
		if (r->is_in_remedies)
			advice = NULL;
	}
	print_risks(t, &list, false);
	if (!lists_cause && overview_put_cause(t, &text))
		print_text("! ", &text);
	if (advice)
		wrap_print_advice("Fix: ", advice);
	if (witness) {
		wrap_print("! ", witness);
		wrap_print_advice("Fix: ", VERDICT_WITNESS_ADVICE);
	}
	if (overview_put_offline(t, OFFLINE_BYTES, &text))
		print_text("! ", &text);
	print_risks(t, &list, true);
	risks_deinit(&list);
}

static void print_rows(struct cli *c, const char *heading, const json_t *rows)
{
	const char *const headings[] = {heading, "STATE", "HOLDER", "STANDBYS", "?SINCE", NULL};
	size_t count = json_array_size(rows);
	struct out_table *table = count ? out_table_new(c, headings) : NULL;

	for (size_t i = 0; i < count && i < ROWS_SHOWN_MAX; i++) {
		const json_t *row = json_array_get(rows, i);

		out_table_row(table, (const char *const[]){out_text(row, "name"), out_text(row, "state"),
					     out_text(row, "holder"), out_text(row, "standbys"), out_text(row, "since")});
	}
	if (table) {
		putchar('\n');
		out_table_print(table);
	}
	if (count > ROWS_SHOWN_MAX)
		printf("and %zu more\n", count - ROWS_SHOWN_MAX);
}

static void print_servers(struct cli *c, const struct top *t)
{
	const json_t *members = json_object_get(t->status, "members");
	json_t *shown = json_array();

	for (size_t i = 0; i < t->members && i < SERVERS_SHOWN_MAX; i++)
		json_array_append(shown, json_array_get(members, t->order[i]));
	status_print_members(c, shown);
	if (t->members > SERVERS_SHOWN_MAX)
		hint_printf("and %zu more; to list all: p2posctl member list\n", t->members - SERVERS_SHOWN_MAX);
	out_contested(members);
	json_decref(shown);
}

static void print_events(const struct top *t)
{
	json_t *events = top_select_events(t, NULL, EVENTS_SHOWN, SIZE_MAX);
	const json_t *e;
	size_t i;

	json_array_foreach (events, i, e) {
		struct buf text = BUF_INIT;
		char at[TOP_EVENT_TIME_SIZE], lead[TOP_EVENT_TIME_SIZE + 2];

		if (i == 0)
			printf("\nRECENT EVENTS\n");
		(void)top_put_event(t, e, &text);
		(void)snprintf(lead, sizeof(lead), "%-10s", top_format_event_time(t, e, at));
		print_text(lead, &text);
	}
	json_decref(events);
}

void status_print_terminal(struct cli *c, json_t *status)
{
	json_t *services, *leases;
	struct top t;

	top_init(&t);
	top_take_status(&t, json_incref(status), 0);
	t.services = reply_try(c, "service.list", NULL);
	t.leases = reply_try(c, "lease.list", NULL);
	t.explain = reply_try(c, "node.explain", NULL);
	top_take_timeline(&t, 
		reply_try(c, "timeline.get", json_pack("{s:i, s:i}", "limit", TOP_EVENTS_MAX, "max_routine", TOP_ROUTINE_MAX)));
	t.now = cli_now();
	print_verdict(c, &t);
	print_problems(&t);
	authorship_print_cluster(c, status, t.services);
	status_print_pending(status, "");
	services = overview_list_services(&t);
	leases = overview_list_leases(&t);
	print_rows(c, "SERVICE", services);
	print_reasons(services);
	print_rows(c, "LEASE", leases); /* their reasons are among the problems */
	print_servers(c, &t);
	print_events(&t);
	putchar('\n');
	status_print_node(c, status);
	json_decref(services);
	json_decref(leases);
	top_deinit(&t);
}

/* ---- explain ---- */

static void print_offline(const struct top *t, const json_t *m)
{
	const char *since = json_string_value(json_object_get(m, "since"));
	const char *seen = json_string_value(json_object_get(m, "last_seen_at"));
	struct buf text = BUF_INIT;
	char age[32];

	top_put_sentence(t, out_text(m, "peer_id"), &text);
	if (!roles_is_voting(m))
		(void)buf_put_str(&text, " (non-voting)");
	if (json_is_string(json_object_get(m, "drained_at"))) {
		(void)buf_printf(&text, " was drained by an operator %s.", out_age(out_text(m, "drained_at"), age));
		print_text("- ", &text);
		return;
	}
	(void)buf_printf(&text, " %s offline%s%s: %s.", since ? "went" : "is", since ? " " : "",
		since ? out_age(since, age) : "", cause_describe_loss_code(out_text(m, "why")));
	if (seen)
		(void)buf_printf(&text, " It was last seen %s.", out_age(seen, age));
	if (json_is_string(json_object_get(m, "dial_error")))
		(void)buf_printf(&text, " The last dial failed %s (%s).", out_age(out_text(m, "dial_at"), age),
			out_text(m, "dial_error"));
	if (json_is_integer(json_object_get(m, "next_dial_in_s")))
		(void)buf_printf(&text, " The next dial is in %lld s.", out_number(m, "next_dial_in_s"));
	else if (out_number(m, "addresses") == 0)
		(void)buf_put_str(&text, " No address is known for it.");
	print_text("- ", &text);
}

static void print_section(const struct top *t, const char *heading, const json_t *lines)
{
	struct buf text = BUF_INIT;
	const json_t *line;
	size_t i;

	json_array_foreach (lines, i, line) {
		if (i == 0)
			printf("\n%s:\n", heading);
		top_put_sentence(t, json_string_value(line), &text);
		print_text("- ", &text);
	}
}

static void print_causes(const struct top *t, const json_t *problems)
{
	const json_t *missing = json_object_get(t->explain, "missing");
	size_t count = json_array_size(missing);
	struct buf text = BUF_INIT;

	print_section(t, "Services", json_object_get(t->explain, "service_problems"));
	print_section(t, "Problems", problems);
	if (overview_put_cause(t, &text)) {
		printf("\nMost likely cause:\n");
		print_text("- ", &text);
	}
	if (count)
		printf("\nOffline servers:\n");
	for (size_t i = 0; i < count && i < OFFLINE_SHOWN_MAX; i++)
		print_offline(t, json_array_get(missing, i));
	if (count > OFFLINE_SHOWN_MAX)
		printf("- and %zu more\n", count - OFFLINE_SHOWN_MAX);
}

static void print_peer(const json_t *peer)
{
	const json_t *line;
	size_t i;

	json_array_foreach(json_object_get(peer, "lines"), i, line) {
		const char *text = json_is_string(line) ? json_string_value(line) : "";

		wrap_print_advice(text[0] == ' ' ? "- " : "", text + strspn(text, " "));
	}
}

static void print_cluster(struct cli *c, const struct top *t)
{
	json_t *sections = risks_list_sections(t);
	struct buf text = BUF_INIT;
	const json_t *line;
	size_t i, shown = 0;
	char age[32];

	print_verdict(c, t);
	print_causes(t, json_object_get(sections, "problems"));
	json_array_foreach (json_object_get(sections, "remedies"), i, line) {
		if (!overview_is_advice(t, line))
			continue;
		if (shown++ == 0)
			printf("\nWhat to do:\n");
		wrap_print_advice("- ", json_string_value(line));
	}
	printf("\nDetails:\n");
	json_array_foreach (json_object_get(sections, "notes"), i, line) {
		top_put_sentence(t, json_string_value(line), &text);
		print_text("- ", &text);
	}
	top_put_sentence(t, out_text(json_object_get(t->status, "node"), "peer_id"), &text);
	(void)buf_printf(&text, " has been in the state '%s' for %s: %s", out_text(t->explain, "state"),
		top_age(t, out_text(t->explain, "since"), age), out_text(t->explain, "rule"));
	print_text("- ", &text);
	json_decref(sections);
}

void explain_print_terminal(struct cli *c, json_t *explain)
{
	const json_t *peer = json_object_get(explain, "peer");
	struct top t;

	top_init(&t);
	t.explain = json_incref(explain);
	t.now = cli_now();
	if (json_is_object(peer)) {
		print_peer(peer);
	} else {
		t.status = reply_try(c, "node.status", NULL);
		if (t.status)
			print_cluster(c, &t);
		else /* the daemon has stopped meanwhile */
			wrap_print("", out_text(explain, "reason"));
	}
	top_deinit(&t);
}
