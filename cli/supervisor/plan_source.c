/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/plan_source.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/commands.h"
#include "cli/local/edit.h"
#include "cli/local/secret.h"
#include "cli/local/service_file.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/multi/endpoint.h"

#define OPTIONS_MAX (CLI_OPTIONS_MAX * CLI_REPEATS_MAX + CLI_ADDRESSES_MAX)

_Static_assert(CLI_ADDRESSES_MAX == DEFINITION_ADDRESSES_MAX, "the command line allows what a service file does");

const char plan_hint[] = "see the options: p2posctl service add --help";

int plan_find_file(struct cli *c, char **ret_path)
{
	const char *flaw = definition_check_name(c->argv[0]), *dir = cli_value(c, "dir");
	struct buf path = BUF_INIT;

	if (flaw)
		return out_fail(c, CLI_USAGE, plan_hint, "invalid service name: %s", flaw);
	if (dir && !dir[0])
		return out_fail(c, CLI_USAGE, plan_hint, "--dir must not be empty");
	(void)buf_printf(&path, "%s/%s.json", dir ? dir : CLI_SERVICES_DEFAULT, c->argv[0]);
	*ret_path = xstrdup(buf_cstr(&path));
	buf_deinit(&path);
	return 0;
}

static bool is_in_definition(const char *option)
{
	return strcmp(option, "dir") != 0 && strcmp(option, "dry-run") != 0 && strcmp(option, "disable-units") != 0;
}

/* Returns the number of options, which are sorted by their position on the command line. */
static size_t collect_options(const struct cli *c, struct definition_option ret[OPTIONS_MAX])
{
	const struct cli_option *known = c->command->options;
	int positions[OPTIONS_MAX];
	size_t count = 0;

	for (const struct cli_option *o = known; o < known + CLI_OPTIONS_MAX && o->name; o++)
		for (int n = 0; is_in_definition(o->name) && cli_value_at(c, o->name, n); n++) {
			int position = cli_position_at(c, o->name, n);
			size_t at = count++;

			for (; at > 0 && positions[at - 1] > position; at--) {
				positions[at] = positions[at - 1];
				ret[at] = ret[at - 1];
			}
			positions[at] = position;
			ret[at] = (struct definition_option){o->name, cli_value_at(c, o->name, n)};
		}
	return count;
}

int plan_read_file(struct cli *c, const char *path, struct definition *ret)
{
	char error[SERVICE_FILE_ERROR_SIZE];
	enum cli_exit code;

	if (access(path, F_OK) != 0 && errno == ENOENT)
		return out_fail(c, CLI_NOINPUT, plan_hint,
			"the service '%s' is not defined on this server: %s does not exist", c->argv[0], path);
	code = service_file_read(path, ret, error);
	return code ? out_fail(c, (int)code, code == CLI_CONFIG ? plan_hint : NULL, "%s", error) : 0;
}

static int read_input(struct cli *c, const char *where, struct definition *ret)
{
	struct buf text = BUF_WITH_MAX(DEFINITION_BYTES_MAX);
	struct definition_error error;
	int code = secret_read(c, "the definition", where, SECRET_MARKED, &text);

	if (!code && definition_parse(buf_bytes(&text), ret, &error))
		code = out_fail(c, CLI_DATAERR, plan_hint, "%s: %s", where[0] == '@' ? where + 1 : "standard input",
			error.text);
	buf_deinit(&text);
	return code;
}

/* HOST:PORT would run as a shell command, and always fail. */
static int refuse_bare_address(struct cli *c, const struct definition_option *o)
{
	size_t len = strcspn(o->value, "/");
	struct endpoint e;

	if (strcmp(o->name, "check") != 0 && strcmp(o->name, "ready") != 0 && strcmp(o->name, "require") != 0)
		return 0;
	if (endpoint_parse(bytes_of(o->value, len), &e) || !e.has_port)
		return 0;
	return out_fail(c, CLI_USAGE, plan_hint, "--%s %s would run as a shell command; use %s://%s", o->name, o->value,
		o->value[len] ? "http" : "tcp", o->value);
}

int plan_read_definition(
	struct cli *c, enum plan_source source, const char *path, struct definition *ret, enum plan_origin *ret_origin)
{
	struct definition_option options[OPTIONS_MAX];
	struct definition_edit edit = {options, collect_options(c, options), c->argv + 1, (size_t)c->argc - 1};
	struct definition_error error;
	struct definition base = {0};
	int code = 0;

	*ret_origin = PLAN_FROM_OPTIONS;
	if (source == PLAN_RUN && edit.count == 0 && c->argc == 1) {
		*ret_origin = PLAN_FROM_FILE;
		return plan_read_file(c, path, ret);
	}
	if (source == PLAN_SET) {
		code = edit_lock(c, path);
		if (!code)
			code = plan_read_file(c, path, &base);
	} else if (source == PLAN_ADD && c->argc > 1 && (c->argv[1][0] == '@' || strcmp(c->argv[1], "-") == 0)) {
		*ret_origin = PLAN_FROM_IMPORT;
		code = read_input(c, c->argv[1], &base);
		edit.command++;
		edit.word_count--;
	}
	if (!code && source == PLAN_ADD) /* after standard input, which may come from `service export` */
		code = edit_lock(c, path);
	/* Existing files and units must still start. */
	for (size_t i = 0; i < edit.count && source != PLAN_RUN && !code; i++)
		code = refuse_bare_address(c, &options[i]);
	if (!code && definition_apply(base.json ? &base : NULL, &edit, ret, &error))
		code = out_fail(c, CLI_USAGE, plan_hint, "%s", error.text);
	definition_deinit(&base);
	return code;
}
