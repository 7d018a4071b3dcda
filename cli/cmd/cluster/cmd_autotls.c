/* SPDX-License-Identifier: Apache-2.0 */
/* autotls: shows, renews and tests the TLS certificate that the node obtains automatically for browsers. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "proto/base/rfc3339.h"
#include "proto/view/operation.h"

#define RENEW_TIMEOUT_MS (13 * 60000) /* longer than the daemon's own timeout */

static bool field_equals(const json_t *o, const char *key, const char *value)
{
	return strcmp(out_text(o, key), value) == 0;
}

void autotls_print_line(const json_t *r)
{
	const json_t *error = json_object_get(r, "last_error");

	if (!json_is_object(r) || field_equals(r, "state", "off") || field_equals(r, "state", "own"))
		return;
	printf("AutoTLS   %s", out_text(r, "state"));
	if (json_is_string(json_object_get(r, "not_after")))
		printf(", expires %.10s, port %lld", out_text(r, "not_after"), out_number(r, "port"));
	if (json_is_string(error))
		printf(", last error: %s", json_string_value(error));
	putchar('\n');
}

/* Returns true if a step has failed, which explains the result of the last run. */
static bool print_steps(const json_t *steps)
{
	bool has_failed = false;
	const json_t *s;
	size_t i;

	printf("Steps     ");
	json_array_foreach(steps, i, s)
		printf("%s%s %s", i ? " -> " : "", out_text(s, "name"), field_equals(s, "state", "failed") ? "FAIL" : out_text(s, "state"));
	putchar('\n');
	json_array_foreach(steps, i, s) {
		has_failed |= field_equals(s, "state", "failed");
		if (json_is_string(json_object_get(s, "text")))
			printf("          %s: %s\n", out_text(s, "name"), out_text(s, "text"));
	}
	return has_failed;
}

static void print_next_try(const json_t *r)
{
	wall_t at;
	char span[32];

	if (rfc3339_parse(bytes_str(out_text(r, "next_try_at")), &at) != 0)
		return;
	hint_printf("Next try  in %s (attempt %lld)      Try now: p2posctl autotls renew\n",
		out_span(wall_diff_ms(at, cli_now()) / 1000, span), out_number(r, "failures") + 1);
}

static void print_status(struct cli *c, json_t *r)
{
	(void)c;
	if (field_equals(r, "state", "off")) {
		hint_printf("State     off; to get a certificate automatically: p2posctl config set auto_tls.mode on\n");
		return;
	}
	if (field_equals(r, "state", "own")) {
		printf("State     not needed: a certificate is configured in wss.cert\n");
		return;
	}
	printf("State     %s", out_text(r, "state"));
	if (json_is_string(json_object_get(r, "not_after")))
		printf(", expires %.10s, renewal starts %.10s", out_text(r, "not_after"), out_text(r, "renew_at"));
	printf("\nDomain    %s\n", out_text(r, "domain"));
	if (!print_steps(json_object_get(r, "steps")) && json_is_string(json_object_get(r, "last_error")))
		printf("Last run  %s\n", out_text(r, "last_error"));
	print_next_try(r);
}

int cmd_autotls_status(struct cli *c)
{
	return reply_print(c, "autotls.status", NULL, print_status);
}

int cmd_autotls_renew(struct cli *c)
{
	json_t *r;
	int code;

	c->verbose = c->verbose || c->tty; /* this can take minutes, so show each step */
	code = rpc_call(c, "autotls.renew", NULL, RENEW_TIMEOUT_MS, &r);

	return code ? code : out_result(c, r, CLI_OK, print_status);
}

static void print_checks(struct cli *c, json_t *r)
{
	const json_t *x;
	size_t i;

	(void)c;
	json_array_foreach(json_object_get(r, "checks"), i, x)
		printf("%-5s %-12s %s: %s\n", json_is_true(json_object_get(x, "ok")) ? "ok" : "FAIL", out_text(x, "name"),
			out_text(x, "subject"), out_text(x, "answer"));
}

static int run_checks(struct cli *c, const char *method)
{
	json_t *r;
	int code = rpc_call(c, method, NULL, 30000, &r);

	if (code)
		return code;
	return out_result(c, r, view_read_outcome(r) == VIEW_SUCCEEDED ? CLI_OK : CLI_FAILED, print_checks);
}

int cmd_autotls_dns(struct cli *c)
{
	return run_checks(c, "autotls.dns");
}

int cmd_autotls_test(struct cli *c)
{
	return run_checks(c, "autotls.test");
}
