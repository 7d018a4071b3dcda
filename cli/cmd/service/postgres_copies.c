/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/postgres_copies.h"

#include <stdio.h>
#include <string.h>

#include "cli/reply.h"
#include "cli/ui/out.h"
#include "cli/ui/progress.h"
#include "cli/ui/wrap.h"
#include "proto/view/node.h"

static const char *name_candidate(const struct cli *c, const json_t *candidate, char to[OUT_WHO_SIZE])
{
	const char *name = out_name(candidate, "peer_id");

	return name ? name : out_peer(c, out_text(candidate, "peer_id"), to);
}

static const char *format_number(const json_t *copy, const char *key, bool has_unit, char to[32])
{
	if (!json_is_integer(json_object_get(copy, key)))
		return "-";
	if (has_unit)
		return progress_format_bytes((uint64_t)out_number(copy, key), to);
	(void)snprintf(to, 32, "%lld", out_number(copy, key));
	return to;
}

static void print_problems(struct cli *c, const json_t *candidate)
{
	const json_t *problem;
	size_t i;

	json_array_foreach (json_object_get(json_object_get(candidate, "postgres"), "problems"), i, problem) {
		struct buf text = BUF_INIT;
		char node[OUT_WHO_SIZE];

		(void)buf_printf(&text, "%s %s", name_candidate(c, candidate, node), out_text(problem, "text"));
		wrap_print("! ", buf_cstr(&text));
		wrap_print("  fix: ", out_text(problem, "fix"));
		buf_deinit(&text);
	}
}

static void print_loss(struct cli *c, const json_t *candidate)
{
	const json_t *loss = json_object_get(json_object_get(candidate, "postgres"), "discarded");
	struct buf text = BUF_INIT;
	char node[OUT_WHO_SIZE];

	if (!loss)
		return;
	(void)buf_printf(&text, "at %s, %s %s", out_text(loss, "time"), name_candidate(c, candidate, node),
		out_text(loss, "text"));
	wrap_print("Note: ", buf_cstr(&text));
	buf_deinit(&text);
}

void postgres_print_copies(struct cli *c, const json_t *service)
{
	static const char *const headings[] = {"COPY", "ROLE", "TIMELINE", "LAG", "SYNCHRONOUS", NULL};
	const json_t *candidates = json_object_get(service, "candidates"), *candidate;
	struct out_table *t = NULL;
	size_t i;

	json_array_foreach (candidates, i, candidate) {
		const json_t *copy = json_object_get(candidate, "postgres");
		char node[OUT_WHO_SIZE], timeline[32], lag[32];

		if (!json_is_object(copy))
			continue;
		t = t ? t : out_table_new(c, headings);
		out_table_row(t, (const char *const[]){name_candidate(c, candidate, node), out_text(copy, "role"),
					 format_number(copy, "timeline", false, timeline),
					 format_number(copy, "lag_bytes", c->tty, lag),
					 json_is_true(json_object_get(copy, "synchronous")) ? "yes" : "no"});
	}
	if (!t)
		return;
	putchar('\n');
	out_table_print(t);
	json_array_foreach (candidates, i, candidate) {
		print_problems(c, candidate);
		print_loss(c, candidate);
	}
}

void postgres_await_slots(const struct view_candidate *holder)
{
	struct pg_status status;

	if (holder && pg_status_decode(view_find_detail(holder, PG_STATUS_KEY), &status) && status.syncs_slots)
		cli_pause_ms(PG_STATUS_SLOTS_MS);
}

void postgres_await_checks(struct cli *c, const char *name)
{
	struct view_service service = {0};
	struct view_error error;
	json_t *reply = reply_try(c, "service.get", json_pack("{s:s}", "service", name));

	if (!reply)
		return; /* the restart reports it */
	if (view_decode_service(reply, &service, &error) == 0 && service.holder &&
		service.holder->state == REPORT_RUNNING && view_find_detail(service.holder, PG_STATUS_KEY)) {
		out_note(c, "waiting %d s for the next check of PostgreSQL's configuration", PG_CHECKED_MS / 1000);
		cli_pause_ms(PG_CHECKED_MS);
	}
	view_service_deinit(&service);
	json_decref(reply);
}

void postgres_warn_of_move(struct cli *c, const char *name)
{
	struct view_service service = {0};
	struct view_error error;
	char node[OUT_WHO_SIZE];
	json_t *reply = reply_try(c, "service.get", json_pack("{s:s}", "service", name));

	if (!reply)
		return; /* the move reports it */
	if (view_decode_service(reply, &service, &error))
		out_note(c, "warning: " REPLY_INVALID_FORMAT, "service.get", error.text);
	view_each_candidate (&service, candidate)
		if (candidate->copy.has_local_slots)
			out_note(c,
				"warning: the logical replication slots on %s do not move, so their subscribers will "
				"stop",
				name_candidate(c, candidate->json, node));
	postgres_await_slots(service.holder);
	view_service_deinit(&service);
	json_decref(reply);
}
