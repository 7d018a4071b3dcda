/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/service_evidence.h"

#include <stdio.h>
#include <string.h>

#include "cli/cmd/service/service_text.h"
#include "cli/reply.h"
#include "cli/ui/wrap.h"

static const char *describe_last_run(const struct cli *c, const struct view_candidate *x, char to[32])
{
	if (x->state == REPORT_RUNNING)
		return "now";
	if (!x->has_evidence)
		return "unknown";
	if (!x->last_ran_at)
		return "never";
	return c->tty ? out_age(x->last_ran_at, to) : x->last_ran_at;
}

static void print_last_runs(struct cli *c, const struct view_service *s)
{
	struct buf text = BUF_INIT;
	bool has_evidence = false, needs_drill = false;

	view_each_candidate (s, x) {
		char node[OUT_WHO_SIZE], age[32];
		const char *when = describe_last_run(c, x, age);

		(void)buf_printf(
			&text, "%s%s %s", text.len ? ", " : "", service_format_node(c, x->json, "peer_id", node), when);
		has_evidence |= x->has_evidence;
		/* The fix of a failed start already names the drill. */
		if (x->has_evidence && !x->is_holder && !x->is_never_promoted && !x->failed_start_reason)
			needs_drill |= !x->last_ran_at;
	}
	if (has_evidence) {
		putchar('\n');
		wrap_print("Last ran: ", buf_cstr(&text));
	}
	if (needs_drill)
		service_print_advice("  note: ",
			"to show that every server can run this definition: p2posctl service test %s", s->name);
	buf_deinit(&text);
}

/* Appends the ports of one kind and result, as in "proven as holder for 192.0.2.10:80, 192.0.2.10:443". */
static void describe_ports(
	const struct view_candidate *x, const char *kind, const char *role, const char *result, struct buf *text)
{
	const size_t start = text->len;

	for (size_t i = 0; i < x->proof_count; i++) {
		const char *ip = x->proofs[i].address;
		const long long port = x->proofs[i].port;

		if (!view_is_same(x->proofs[i].kind, kind) || !view_is_same(x->proofs[i].result, result))
			continue;
		if (text->len == start)
			(void)buf_printf(text, "%s%s as %s for", start ? "; " : "", result, role);
		else
			(void)buf_put_str(text, ",");
		if (ip)
			(void)buf_printf(text, strchr(ip, ':') ? " [%s]:%lld" : " %s:%lld", ip, port);
		else
			(void)buf_printf(text, " port %lld", port);
	}
}

void service_print_proofs(struct cli *c, const struct view_service *s)
{
	bool has_ports = false, has_proofs = false;

	view_each_candidate (s, x) {
		char node[OUT_WHO_SIZE];
		struct buf text = BUF_INIT;

		for (enum proof_result r = PROOF_PROVEN; r <= PROOF_FAILED + 1; r++) {
			const char *result = proof_result_name(r % (PROOF_FAILED + 1)); /* "untested" comes last */

			describe_ports(x, "service_port", "holder", result, &text);
			describe_ports(x, "standby_port", "standby", result, &text);
		}
		if (text.len)
			service_print_line(has_ports ? "          " : "Probes:   ", "%s: %s",
				service_format_node(c, x->json, "peer_id", node), buf_cstr(&text));
		has_ports |= text.len > 0;
		has_proofs |= x->proof_count > 0;
		buf_deinit(&text);
	}
	if (has_proofs && !has_ports)
		service_print_line("Probes:   ", "none, so it is untested whether clients reach the service");
}

static bool has_failed(const struct view_candidate *x, const char *kind)
{
	for (size_t i = 0; i < x->proof_count; i++)
		if (view_is_same(x->proofs[i].kind, kind) && view_is_same(x->proofs[i].result, "failed"))
			return true;
	return false;
}

static void print_findings(struct cli *c, const char *service, const struct view_candidate *x)
{
	char id[OUT_WHO_SIZE], time[32];
	const char *node = service_format_node(c, x->json, "peer_id", id);

	if (x->failed_start_reason) {
		service_print_line("! ", "%s failed to start it (%s): %s", node,
			c->tty ? out_age(x->failed_start_at, time) : out_time(c, x->failed_start_at, time),
			x->failed_start_reason);
	}
	if (x->unreachable) {
		service_print_line("! ", "%s may be unreachable for clients: %s", node, x->unreachable);
		service_print_line("  fix: ", "check its firewall, its routes and the application's listen address");
	}
	if (x->failed_start_reason || (!x->is_holder && has_failed(x, "service_port")))
		service_print_advice("  fix: ", "repair the cause, and run a drill: p2posctl service test %s", service);
	if (x->failed_start_reason || has_failed(x, "service_port") || has_failed(x, "standby_port"))
		service_print_advice("  or:  ", "on %s, forget the failure: p2posctl service clear %s", node, service);
	if (x->restart_error) {
		service_print_line("! ", "%s would not run it after a restart: %s", node, x->restart_error);
		service_print_line("  fix: ", "correct that on %s before its supervisor or the server restarts", node);
	}
	if (x->warning) {
		service_print_line("! ", "%s has a warning: %s", node, x->warning);
		service_print_line("  fix: ", "correct that on %s; the service can still run there", node);
	}
}

void service_print_evidence(struct cli *c, const json_t *service)
{
	struct view_service s;
	struct view_error error;

	if (view_decode_service(service, &s, &error)) {
		out_note(c, "warning: " REPLY_INVALID_FORMAT, "service.get", error.text);
		return;
	}
	print_last_runs(c, &s);
	service_print_proofs(c, &s);
	view_each_candidate (&s, x)
		print_findings(c, s.name, x);
	view_service_deinit(&s);
}
