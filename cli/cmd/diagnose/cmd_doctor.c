/* SPDX-License-Identifier: Apache-2.0 */
/* doctor: ok, WARN or FAIL, and what to do about it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/absent.h"
#include "cli/cmd.h"
#include "cli/diag/doctor.h"
#include "cli/local/secret.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "cli/ui/wrap.h"
#include "proto/base/mem.h"

static void print_checks(struct cli *c, json_t *r)
{
	const json_t *checks = json_object_get(r, "checks"), *x;
	size_t i;

	json_array_foreach(checks, i, x) {
		const char *result = out_text(x, "result"), *fix = json_string_value(json_object_get(x, "fix"));
		char lead[64];

		(void)snprintf(lead, sizeof(lead), "%-5s %-14s ",
			strcmp(result, "ok") == 0 ? "ok" : strcmp(result, "warn") == 0 ? "WARN" : "FAIL", out_text(x, "name"));
		if (c->tty)
			wrap_print(lead, out_text(x, "text"));
		else
			printf("%s%s\n", lead, out_text(x, "text"));
		if (!fix || doctor_is_repeated(checks, i, NULL, "fix", fix))
			continue;
		if (c->tty)
			wrap_print_advice("      fix: ", fix);
		else
			printf("%-20s fix: %s\n", "", fix);
	}
	printf("%lld failure%s, %lld warning%s\n", (long long)json_integer_value(json_object_get(r, "failures")),
		json_integer_value(json_object_get(r, "failures")) == 1 ? "" : "s",
		(long long)json_integer_value(json_object_get(r, "warnings")),
		json_integer_value(json_object_get(r, "warnings")) == 1 ? "" : "s");
}

static void print_with_verdict(struct cli *c, json_t *r)
{
	status_print_verdict(c);
	print_checks(c, r);
}

/* A node of its own has its files beside its socket; else they are the system's. */
static void locate(struct doctor *d)
{
	const char *path = rpc_socket_path(d->c), *slash = strrchr(path, '/');
	char *dir = xstrndup(path, slash ? (size_t)(slash - path) : 0), *config = secret_path(dir, "config.json");
	bool own = slash && (access(config, F_OK) == 0 || errno == EACCES);

	d->data_dir = own ? xstrdup(dir) : xstrdup(CLI_STATE_DEFAULT);
	d->config_path = own ? xstrdup(config) : xstrdup(CLI_CONFIG_DEFAULT);
	free(dir);
	free(config);
}

static void find_daemon(struct doctor *d)
{
	char reason[32], cause[ABSENT_CAUSE_SIZE];
	const char *word, *hint;
	json_t *r = NULL;
	int code = rpc_try(d->c, "rpc.hello", NULL, 0, &r, reason);

	d->has_daemon = code == 0;
	if (code == 0) {
		doctor_say(d, DOCTOR_OK, "daemon", NULL, "p2posd %s is running, pid %lld", out_text(r, "version"),
			(long long)json_integer_value(json_object_get(r, "pid")));
		doctor_check_daemon_version(d, r);
	} else if (code == CLI_UNAVAILABLE) {
		absent_find(d->c, cause, &word, &hint);
		doctor_say(d, DOCTOR_FAIL, "daemon", hint, "p2posd is not running: %s", cause);
	} else if (strcmp(reason, "busy") == 0) {
		doctor_say(d, DOCTOR_FAIL, "daemon", NULL, "too many clients are connected to p2posd");
	} else if (code == CLI_NOPERM) {
		doctor_say(d, DOCTOR_FAIL, "daemon",
			"use sudo, or add your user to the p2pos group: usermod -aG p2pos YOU",
			"permission denied: cannot open %s", rpc_socket_path(d->c));
	} else {
		doctor_say(d, DOCTOR_FAIL, "daemon", "check the service: systemctl status p2posd",
			"p2posd does not respond (%s)",
			reason[0] ? reason : "timeout");
	}
	json_decref(r);
}

int cmd_doctor(struct cli *c)
{
	struct doctor d = {.c = c, .is_first = cli_given(c, "first-node"), .checks = json_array(),
		.config = xcalloc(1, sizeof(*d.config))};
	const char *peer = cli_value(c, "peer");
	json_t *r;

	config_init(d.config);
	locate(&d);
	find_daemon(&d);
	doctor_look_at_machine(&d);
	if (d.has_daemon)
		doctor_ask_node(&d);
	doctor_check_services(&d);
	doctor_check_programs(&d);
	doctor_check_handlers(&d);
	doctor_check_alert_rules(&d);
	if (d.has_daemon && peer)
		doctor_try_peer(&d, peer);
	r = json_pack("{s:b,s:i,s:i,s:o}", "ok", d.failures == 0, "failures", (int)d.failures, "warnings",
		(int)d.warnings, "checks", d.checks);
	config_deinit(d.config);
	free(d.config);
	free(d.config_path);
	free(d.data_dir);
	return out_result(c, r, d.failures ? CLI_FAILED : CLI_OK, d.has_daemon ? print_with_verdict : print_checks);
}
