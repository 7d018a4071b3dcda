/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/remote.h"

#include <stdlib.h>
#include <string.h>

#include "cli/commands.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"

#define CLOCK_OFFSET_S_MAX 30 /* beyond it, commands that sign are refused */
#define LOCAL_OPTIONS_MAX  2

static const struct {
	const char *command, *options[LOCAL_OPTIONS_MAX], *reason;
} local_options[] = {
	{"health", {"lease"}, "the result is valid only on the node's own machine"},
	{"events", {"notify", "state"}, "the notifier depends on the node's clock"},
	{"node reboot", {"handler"}, "it reboots this machine"},
	{"service show", {"dir"}, "it reads a service file on this machine"},
	{"lease value", {"set", "delete"}, "only the holder may change the value"},
	{"msg send", {"file"}, "it writes into the node's data directory"},
	{"member verify", {"system-pubkey"}, "it does not use a control socket"},
	{"member publish", {"to"}, "it does not use a control socket"},
};

bool remote_accepts(const struct cli_command *command)
{
	return command->remote != REMOTE_REFUSED;
}

bool remote_runs_on_server(const struct cli *c)
{
	if (!c->host)
		return false;
	if (strcmp(c->command->words, "config show") == 0)
		return cli_given(c, "show-secrets");
	if (strcmp(c->command->words, "config get") == 0)
		return cli_given(c, "file");
	return c->command->remote == REMOTE_SERVER;
}

static int check_command(struct cli *c)
{
	const char *hint = "run it directly on the machine where it should take effect";
	const char *words = c->command->words;

	if (!remote_accepts(c->command))
		return out_fail(c, CLI_USAGE, hint,
			"%s does not accept --host: it uses the files, processes or clock of this machine", words);
	if (c->argc > 0 && c->command->args_are_files)
		return out_fail(c, CLI_USAGE, hint, "%s FILE does not accept --host: it reads only the files", words);
	for (size_t i = 0; i < sizeof(local_options) / sizeof(local_options[0]); i++) {
		const char *const *options = local_options[i].options;

		if (strcmp(local_options[i].command, words) != 0)
			continue;
		for (size_t k = 0; k < LOCAL_OPTIONS_MAX && options[k]; k++)
			if (cli_given(c, options[k]))
				return out_fail(c, CLI_USAGE, hint, "%s --%s does not accept --host: %s", words,
					options[k], local_options[i].reason);
	}
	return 0;
}

/* This machine's clock dates what is signed, and decides which snapshots a revocation voids. The members compare their
 * clocks with each other, but not with this one. */
static int check_clock(struct cli *c)
{
	bool signs = cli_given(c, "admin-key") || cli_given(c, "system-key") || cli_given(c, "signer");
	long long offset_s = rpc_clock_offset_s(c);

	if (!signs)
		return 0;
	if (llabs(offset_s) <= CLOCK_OFFSET_S_MAX)
		return 0;
	return out_fail(c, CLI_FAILED, "correct the clock that is wrong, or use another server",
		"cannot sign: this machine's clock is %lld s %s the clock of %s", llabs(offset_s),
		offset_s > 0 ? "behind" : "ahead of", c->host);
}

int remote_begin(struct cli *c)
{
	int code = check_command(c);

	if (code)
		return code;
	if (c->command->remote == REMOTE_OFFLINE || remote_runs_on_server(c))
		return 0;
	/* Some commands tolerate a missing daemon, and would hide a failed login. */
	code = rpc_connect(c);
	return code ? code : check_clock(c);
}
