/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/postgres/command.h"

#include <string.h>

#include "cli/cmd/service/postgres/adopt.h"
#include "cli/ui/out.h"
#include "proto/service/postgres/host.h"

static int verify_or_set_up(struct cli *c, const char *datadir)
{
	const char *quorum = cli_value(c, "synchronous");
	const struct definition d = {
		.synchronous = !quorum || quorum[0] != '0', .replication_address = cli_value(c, "replication-address")};
	int code;

	if (quorum && quorum[0] && (quorum[0] < '0' || quorum[0] > '8' || quorum[1]))
		return out_fail(c, CLI_USAGE, NULL, "--synchronous must be between 0 and 8");
	if (d.replication_address && !pg_is_host(d.replication_address))
		return out_fail(c, CLI_USAGE, NULL, "--replication-address must be one host name or IP address");
	if (strcmp(c->argv[0], "setup") == 0)
		return postgres_setup(c, datadir, &d);
	code = postgres_verify(c, datadir, &d, POSTGRES_VERIFY);
	if (code == 0)
		out_note(c, "%s meets the prerequisites of --postgres", datadir);
	return code;
}

int cmd_service_postgres(struct cli *c)
{
	static const struct {
		const char *name;
		int (*run)(struct cli *c, const char *datadir);
	} actions[] = {
		{"setup", verify_or_set_up},
		{"verify", verify_or_set_up},
		{"rebuild", postgres_rebuild},
		{"adopt", postgres_adopt},
		{"force", postgres_force},
	};
	static const char *const setup_options[] = {
		"dry-run", "network", "address", "password", "user", "replace", NULL};

	for (const char *const *option = setup_options; *option; option++)
		if (cli_given(c, *option) && strcmp(c->argv[0], "setup") != 0)
			return out_fail(c, CLI_USAGE, NULL, "--%s applies only to setup", *option);
	for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++)
		if (strcmp(c->argv[0], actions[i].name) == 0)
			return actions[i].run(c, c->argv[1]);
	return out_fail(
		c, CLI_USAGE, NULL, "unknown action '%s'; use setup, verify, rebuild, adopt or force", c->argv[0]);
}
