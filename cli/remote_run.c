/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a command that needs the server's own files on that server. */
#include <stdio.h>
#include <string.h>

#include "cli/commands.h"
#include "cli/local/secret.h"
#include "cli/remote.h"
#include "cli/ssh.h"
#include "cli/ui/escape.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "config/config.h"
#include "proto/service/definition/definition.h"

#define NO_INPUT (-1)

/* A file of this machine, which the server gets on standard input. */
struct input {
	int argument; /* the index of the one that names it, or NO_INPUT */
	struct buf text;
};

static bool is_command(const struct cli *c, const char *words)
{
	return strcmp(c->command->words, words) == 0;
}

/* ---- input ---- */

/* These two validate the text, so that a mistyped file name does not send a private key. */

static int read_definition(struct cli *c, const char *where, struct buf *text)
{
	struct definition_error error;
	struct definition d = {0};
	int code = secret_read(c, "the definition", where, SECRET_MARKED, text);

	if (!code && definition_parse(buf_bytes(text), &d, &error))
		code = out_fail(c, CLI_DATAERR, NULL, "%s: %s", where[0] == '@' ? where + 1 : "standard input", error.text);
	definition_deinit(&d);
	return code;
}

static int read_configuration(struct cli *c, const char *where, struct buf *text)
{
	int code = secret_read(c, "the configuration", where, SECRET_PLAIN, text);
	char flaw[JSON_FLAW_SIZE];

	if (!code && secret_json_flaw(buf_bytes(text), flaw)[0])
		code = out_fail(c, CLI_CONFIG, NULL, "the new configuration is not valid JSON%s", flaw);
	return code;
}

static int read_input(struct cli *c, struct input *in)
{
	const char *second = c->argc > 1 ? c->argv[1] : "";

	if (is_command(c, "config apply")) {
		in->argument = 0;
		return read_configuration(c, c->argv[0], &in->text);
	}
	if (is_command(c, "config set") && config_is_secret(c->argv[0]) && second[0]) {
		in->argument = 1;
		return secret_read(c, c->argv[0], second, SECRET_MARKED, &in->text);
	}
	if (is_command(c, "service add") && (second[0] == '@' || strcmp(second, "-") == 0)) {
		in->argument = 1;
		return read_definition(c, second, &in->text);
	}
	return 0;
}

/* ---- the command line ---- */

/* One word, so that no value can be taken for an option. `value` may be NULL. */
static void put_option(struct buf *out, const char *name, const char *value)
{
	struct buf word = BUF_INIT;

	(void)buf_printf(&word, "--%s%s%s", name, value ? "=" : "", value ? value : "");
	ssh_put_word(out, buf_cstr(&word));
	buf_deinit(&word);
}

static void put_global_options(struct buf *out, const struct cli *c)
{
	if (c->json)
		put_option(out, "json", NULL);
	if (c->quiet)
		put_option(out, "quiet", NULL);
	if (c->verbose)
		put_option(out, "verbose", NULL);
	if (c->yes)
		put_option(out, "yes", NULL);
	if (c->field)
		put_option(out, "field", c->field);
	if (c->reason)
		put_option(out, "reason", c->reason);
	if (c->socket)
		put_option(out, "socket", c->socket);
	if (c->has_timeout)
		(void)buf_printf(out, " --timeout=%lldms", (long long)c->timeout_ms);
	if (c->wait_ms)
		(void)buf_printf(out, " --wait-daemon=%lldms", (long long)c->wait_ms);
}

/* In the order of the command line, which is the order in which resources start. */
static void put_own_options(struct buf *out, const struct cli *c)
{
	const struct cli_option *options = c->command->options;

	for (int position = 1; c->command_line[position]; position++)
		for (const struct cli_option *o = options; o < options + CLI_OPTIONS_MAX && o->name; o++)
			for (int n = 0; cli_value_at(c, o->name, n); n++)
				if (cli_position_at(c, o->name, n) == position)
					put_option(out, o->name, o->value ? cli_value_at(c, o->name, n) : NULL);
}

/* ---- output ---- */

static void print_text(FILE *to, const char *text, bool has_hints)
{
	struct buf adapted = BUF_INIT, extended = BUF_INIT, safe = BUF_INIT;

	escape_text(&safe, bytes_str(has_hints ? hint_put(&extended, hint_adapt_sudo(&adapted, text)) : text), true);
	(void)fputs(buf_cstr(&safe), to);
	buf_deinit(&safe);
	buf_deinit(&extended);
	buf_deinit(&adapted);
}

/* Prints the error again, so that its hint gets --host. Returns false if the output is no error. */
static bool print_json_error(struct cli *c, struct ssh_result *r)
{
	json_t *document = json_loads(buf_cstr(&r->out), 0, NULL), *e = json_object_get(document, "error");
	bool is_error = json_is_object(e);
	struct buf adapted = BUF_INIT;

	if (is_error)
		(void)out_fail_reason(c, r->code, (long)out_number(e, "code"), out_text(e, "reason"), hint_adapt_sudo(&adapted, out_text(e, "hint")),
			json_incref(json_object_get(e, "data")), "%s", out_text(e, "message"));
	buf_deinit(&adapted);
	json_decref(document);
	return is_error;
}

/* Data in a pipe stays as it is. */
static void print_output(struct cli *c, struct ssh_result *r)
{
	bool has_hints = is_command(c, "doctor") && !c->json && !c->field;

	if (c->json && r->code && print_json_error(c, r))
		return;
	if (c->tty || has_hints)
		print_text(stdout, buf_cstr(&r->out), has_hints);
	else
		(void)fputs(buf_cstr(&r->out), stdout);
	(void)fflush(stdout);
}

/* `flag` is a further option, or NULL. */
static int run_on_server(struct cli *c, const struct input *in, const char *flag)
{
	struct buf arguments = BUF_INIT;
	struct ssh_result result;
	int code;

	(void)buf_printf(&arguments, " %s", c->command->words);
	put_global_options(&arguments, c);
	put_own_options(&arguments, c);
	if (flag)
		put_option(&arguments, flag, NULL);
	ssh_put_word(&arguments, "--");
	for (int i = 0; i < c->argc; i++)
		ssh_put_word(&arguments, i == in->argument ? "-" : c->argv[i]);
	code = ssh_run(c, buf_cstr(&arguments), buf_bytes(&in->text), &result);
	buf_deinit(&arguments);
	if (code)
		return code;
	print_output(c, &result);
	print_text(stderr, buf_cstr(&result.errors), true);
	buf_deinit(&result.out);
	buf_deinit(&result.errors);
	return result.code;
}

static int confirm_and_apply(struct cli *c, const struct input *in)
{
	int code = run_on_server(c, in, "dry-run");

	if (code)
		return code;
	if (!out_confirm(c, "Write the configuration? [y/N]", &(bool){false}))
		return out_fail(c, CLI_FAILED, NULL, "nothing was changed");
	return run_on_server(c, in, "yes");
}

/* The server has no terminal, so this side does what depends on one. */
static int run_command(struct cli *c, const struct input *in)
{
	if (is_command(c, "config apply") && !c->no_input && !c->yes && !cli_given(c, "dry-run"))
		return confirm_and_apply(c, in);
	if (cli_given(c, "show-secrets"))
		secret_protect_stdout();
	if (cli_given(c, "show-secrets") && c->tty && !cli_given(c, "force"))
		return run_on_server(c, in, "force");
	return run_on_server(c, in, NULL);
}

int remote_run(struct cli *c)
{
	struct input in = {NO_INPUT, BUF_SECRET(CONFIG_BYTES_MAX)};
	int code = read_input(c, &in);

	if (!code)
		code = run_command(c, &in);
	buf_deinit(&in.text);
	return code;
}
