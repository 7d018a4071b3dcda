/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/postgres.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/postgres/adopt.h"
#include "cli/supervisor/postgres/monitor.h"
#include "cli/supervisor/postgres/node.h"
#include "cli/supervisor/postgres/rebuild.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"

#define SETTINGS_VARIABLE "P2POS_POSTGRES"

void postgres_export_settings(const struct definition *d)
{
	char text[160];

	(void)snprintf(text, sizeof(text),
		"{\"check_ms\":%" PRId64 ",\"start_ms\":%" PRId64 ",\"fallback\":%d,\"no_promote\":%d,\"no_sync\":%d}",
		d->check_timeout_ms, d->start_timeout_ms, d->async_fallback, d->no_promote, d->no_sync);
	(void)setenv(SETTINGS_VARIABLE, text, 1);
}

/* A supervisor of an earlier release runs this program after a package upgrade, and exports nothing. */
static void import_settings(struct pg_node *n)
{
	const char *text = getenv(SETTINGS_VARIABLE);
	json_t *settings = json_loads(text ? text : "{\"check_ms\":2000,\"start_ms\":60000}", 0, NULL);

	n->check_timeout_ms = out_number(settings, "check_ms");
	n->start_timeout_ms = out_number(settings, "start_ms");
	n->async_fallback = out_number(settings, "fallback") > 0;
	n->no_promote = out_number(settings, "no_promote") > 0;
	n->no_sync = out_number(settings, "no_sync") > 0;
	json_decref(settings);
}

static bool check_datadir(const char *datadir, struct resource_error *ret)
{
	char path[DEFINITION_TEXT_MAX + 16];

	(void)snprintf(path, sizeof(path), "%s/PG_VERSION", datadir);
	if (datadir[0] == '/' && access(path, R_OK) == 0)
		return true;
	*ret = (struct resource_error){.code = datadir[0] == '/' && errno == EACCES ? CLI_NOPERM : CLI_USAGE};
	(void)snprintf(ret->message, sizeof(ret->message), "--postgres %.150s: %s", datadir,
		ret->code == CLI_NOPERM ? "permission denied; run this as root or as the owner of the directory"
					: "not the absolute path of a PostgreSQL data directory");
	return false;
}

static void fill_command(struct postgres_commands *p, char *argv[POSTGRES_WORDS], const char *action)
{
	char *const words[] = {
		p->program, "service", "postgres", (char *)action, p->datadir, p->synchronous, p->max_lag};

	memcpy(argv, words, sizeof(words));
}

struct postgres_commands *postgres_expand(const struct definition *d, const char *datadir, struct resource_error *ret)
{
	struct postgres_commands *p;

	if (!check_datadir(datadir, ret))
		return NULL;
	p = xcalloc(1, sizeof(*p));
	/* The path, and not /proc/self/exe itself, which would give the processes the name "exe". */
	if (readlink("/proc/self/exe", p->program, sizeof(p->program) - 1) < 0)
		(void)snprintf(p->program, sizeof(p->program), "p2pos-supervisor");
	(void)snprintf(p->datadir, sizeof(p->datadir), "%s", datadir);
	(void)snprintf(p->synchronous, sizeof(p->synchronous), "--synchronous=%" PRId64, d->synchronous);
	(void)snprintf(p->max_lag, sizeof(p->max_lag), "--max-lag=%" PRId64, d->max_lag);
	postgres_export_settings(d);
	fill_command(p, p->ready, "ready");
	fill_command(p, p->rank, "rank");
	fill_command(p, p->follow, "follow");
	fill_command(p, p->check, "check");
	fill_command(p, p->primary, "primary");
	fill_command(p, p->monitor, "monitor");
	return p;
}

/* ---- p2posctl service postgres ---- */

static bool allow_promotion(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (!pg_create_statedir(s) || !pg_write_file(s, s->statedir, "force", bytes_str("")))
		return false;
	out_note(n->c, "for the next %d minutes, %s is promoted if the service has no primary, even if it lacks data",
		PG_FORCE_SEC / 60, s->datadir);
	return true;
}

static const struct action {
	const char *name;
	bool (*run)(struct pg_node *n);
	bool needs_service, needs_token;
} actions[] = {
	{"ready", pg_do_ready, true, false},
	{"rank", pg_do_rank, true, true},
	{"follow", pg_do_follow, true, false},
	{"check", pg_do_check, true, true},
	{"primary", pg_do_primary, true, true},
	{"monitor", pg_do_monitor, true, false},
	{"force", allow_promotion, false, false},
};

static int read_options(struct cli *c, struct pg_node *n)
{
	const char *quorum = cli_value(c, "synchronous"), *max_lag = cli_value(c, "max-lag");
	const char *token = getenv("P2POS_LEASE_TOKEN");
	int64_t bytes = 1 << 20;

	if (quorum && quorum[0] && (quorum[0] < '0' || quorum[0] > '8' || quorum[1]))
		return out_fail(c, CLI_USAGE, NULL, "--synchronous must be between 0 and 8");
	if (max_lag && cli_bytes(max_lag, &bytes))
		return out_fail(c, CLI_USAGE, NULL, "--max-lag must be a size such as 1MiB, not '%s'", max_lag);
	n->quorum = !quorum ? 0 : quorum[0] ? (uint32_t)(quorum[0] - '0') : 1;
	n->max_lag = (uint64_t)bytes;
	import_settings(n);
	n->service = getenv("P2POS_SERVICE");
	n->token = token ? strtoull(token, NULL, 10) : 0;
	return 0;
}

int cmd_service_postgres(struct cli *c)
{
	const struct action *action = NULL;
	struct pg_node n = {.c = c};
	int code = read_options(c, &n);
	bool asked, ok;

	if (code)
		return code;
	if (strcmp(c->argv[0], "rebuild") == 0)
		return postgres_rebuild(c, c->argv[1]);
	if (strcmp(c->argv[0], "adopt") == 0)
		return postgres_adopt(c, c->argv[1]);
	if (strcmp(c->argv[0], "verify") == 0) {
		code = postgres_verify(c, c->argv[1], n.quorum);
		if (code == 0)
			out_note(c, "%s meets the prerequisites of --postgres", c->argv[1]);
		return code;
	}
	for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++)
		if (strcmp(c->argv[0], actions[i].name) == 0)
			action = &actions[i];
	if (!action)
		return out_fail(c, CLI_USAGE, NULL, "unknown action '%s'; use verify, rebuild, adopt or force",
			c->argv[0]);
	if ((action->needs_service && !n.service) || (action->needs_token && !n.token))
		return out_fail(c, CLI_USAGE, NULL, "only a service with --postgres can run '%s': %s is not set",
			action->name, n.service ? "P2POS_LEASE_TOKEN" : "P2POS_SERVICE");
	if (action->run == allow_promotion && !c->yes &&
		!out_confirm(c, "Commits that this copy lacks will be lost on every server. Continue?", &asked))
		return out_fail(c, asked ? CLI_FAILED : CLI_USAGE, NULL,
			asked ? "cancelled"
			      : "commits that this copy lacks would be lost on every server; confirm with --yes");
	ok = pg_server_open(&n.server, c->argv[1]) && action->run(&n);
	pg_server_close(&n.server);
	json_decref(n.view);
	if (ok)
		return CLI_OK;
	if (!action->needs_service)
		return out_fail(c, CLI_FAILED, NULL, "%s", n.server.error);
	/* The supervisor shows the last line as the reason, so no hint may follow it. */
	fprintf(stderr, "%s\n", n.server.error);
	return CLI_FAILED;
}
