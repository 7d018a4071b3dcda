/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/postgres.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/out.h"
#include "proto/base/mem.h"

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
	char *const words[] = {p->program, "service", "postgres", (char *)action, p->datadir, p->synchronous, p->max_lag};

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
		(void)snprintf(p->program, sizeof(p->program), "p2posctl");
	(void)snprintf(p->datadir, sizeof(p->datadir), "%s", datadir);
	(void)snprintf(p->synchronous, sizeof(p->synchronous), "--synchronous=%" PRId64, d->synchronous);
	(void)snprintf(p->max_lag, sizeof(p->max_lag), "--max-lag=%" PRId64, d->max_lag);
	fill_command(p, p->ready, "ready");
	fill_command(p, p->rank, "rank");
	fill_command(p, p->follow, "follow");
	fill_command(p, p->check, "check");
	fill_command(p, p->primary, "primary");
	return p;
}

int postgres_verify(struct cli *c, const char *datadir, int64_t synchronous)
{
	struct resource_error error;

	(void)synchronous;
	return check_datadir(datadir, &error) ? 0 : out_fail(c, (int)error.code, NULL, "%s", error.message);
}
