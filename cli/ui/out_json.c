/* SPDX-License-Identifier: Apache-2.0 */
/* Documents and errors for programs, and the choice between the two kinds of reader. */
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/ui/document.h"
#include "cli/ui/escape.h"
#include "cli/ui/field.h"
#include "cli/ui/hint.h"
#include "cli/ui/journal.h"
#include "cli/ui/out.h"
#include "cli/ui/plugin.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

static bool is_output_broken(void)
{
	return fflush(stdout) != 0 || ferror(stdout);
}

/* errno is long gone when an earlier flush failed, but a pipe that nobody reads says so itself. */
static bool is_reader_gone(void)
{
	struct pollfd p = {.fd = STDOUT_FILENO};

	return poll(&p, 1, 0) == 1 && (p.revents & (POLLERR | POLLHUP));
}

static void print_document(const json_t *doc)
{
	(void)document_print(doc, JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(6)); /* see out_finish() */
}

/* A script gets the text unchanged. */
static void print_text(const char *text)
{
	struct buf safe = BUF_INIT;

	if (isatty(STDOUT_FILENO)) {
		escape_text(&safe, bytes_str(text), true);
		text = buf_cstr(&safe);
	}
	puts(text);
	buf_deinit(&safe);
}

/* "members.0.peer_id": names and array indexes, joined by dots. */
static const json_t *value_at(const json_t *v, const char *path)
{
	while (v && *path) {
		size_t len = strcspn(path, ".");
		char *key = xstrndup(path, len);
		uint64_t i;

		if (json_is_array(v))
			v = number_parse(bytes_str(key), SIZE_MAX, &i) ? json_array_get(v, (size_t)i) : NULL;
		else
			v = json_object_get(v, key);
		free(key);
		path += len + (path[len] == '.');
	}
	return v;
}

static int print_field(struct cli *c, const json_t *result, int code)
{
	const json_t *v = value_at(result, c->field);

	if (!v)
		return field_report_missing(c, result, code);
	if (json_is_string(v))
		print_text(json_string_value(v));
	else if (!json_is_null(v))
		print_document(v);
	return code;
}

int out_result(struct cli *c, json_t *take_result, int code, out_printer *print)
{
	if (!take_result) /* jansson makes nothing out of a text that is no UTF-8, such as a path */
		return out_fail(c, CLI_DATAERR, NULL, "the command completed, but its result contains a name that is "
			"not valid UTF-8 and cannot be printed");
	if (c->field) {
		code = print_field(c, take_result, code);
	} else if (c->json) {
		json_t *doc = json_object();

		json_object_set_new(doc, "api", json_integer(1));
		json_object_update(doc, take_result);
		print_document(doc);
		json_decref(doc);
	} else if (!c->quiet && print) {
		print(c, take_result);
	}
	json_decref(take_result);
	return code;
}

bool out_line(struct cli *c, json_t *doc, out_printer *print)
{
	if (c->json || !print)
		print_document(doc);
	else
		print(c, doc);
	return !is_output_broken();
}

/* For an error that has nothing more precise to say: none leaves without a hint. */
static const char *hint_of(int code)
{
	switch (code) {
	case CLI_USAGE: return
		"list the commands: p2posctl --help; or show the options of one: p2posctl COMMAND --help";
	case CLI_DATAERR: return "check the contents of the file or argument that you gave";
	case CLI_NOINPUT: return "check the path; @FILE names a file, - is standard input";
	case CLI_CANTCREAT:
	case CLI_IOERR: return "check that the directory exists, is writable and has free space";
	case CLI_TEMPFAIL: return "try again, or allow more time: --timeout 1m";
	case CLI_PROTOCOL: return "check that p2posd and this client have the same version: p2posctl version";
	case CLI_NOPERM: return "use sudo, or run this as a user with read access";
	case CLI_CONFIG: return "show the errors: p2posctl config check";
	case CLI_SOFTWARE: return "this is a bug; please report it and attach a support bundle: p2posctl debug bundle";
	default: return "check the state of the node: p2posctl explain";
	}
}

/* As it is, or what is no UTF-8 in it as \xNN. */
static json_t *any_text(const char *text)
{
	json_t *v = json_string(text);
	struct buf safe = BUF_INIT;

	if (v)
		return v;
	(void)text_escape(&safe, bytes_str(text), strlen(text));
	v = json_string(buf_cstr(&safe));
	buf_deinit(&safe);
	return v;
}

/* Every error, hint and note passes through here, because any of them may quote a peer or a file. */
static void print_escaped(const char *priority, const char *lead, const char *text, bool keeps_lines)
{
	struct buf line = BUF_INIT;

	escape_text(&line, bytes_str(text), keeps_lines);
	fprintf(stderr, "%s%s%s\n", priority, lead, buf_cstr(&line));
	buf_deinit(&line);
}

static void print_error(struct cli *c, int code, long number, const char *reason, const char *message,
	const char *hint, json_t *data)
{
	struct buf extended = BUF_INIT;
	json_t *e;

	if (c->is_plugin) {
		plugin_print(plugin_classify_error(code), message);
		return;
	}
	if (!hint || !*hint)
		hint = hint_of(code);
	hint = hint_put(&extended, hint);
	if (!c->json) {
		(void)fflush(stdout); /* a buffered sequence that clears the screen would erase the error */
		/* An RPC error has one line, so that a peer's text in it cannot pose as the hint. */
		print_escaped(journal_error(), "p2posctl: ", message, number == 0);
		print_escaped(journal_error(), "  ", hint, number == 0);
		buf_deinit(&extended);
		return;
	}
	e = json_pack("{s:i,s:s,s:o,s:o}", "code", (int)(number ? number : code), "reason", reason, "message",
		any_text(message), "hint", any_text(hint));
	buf_deinit(&extended);
	if (json_object_size(data))
		json_object_set(e, "data", data);
	e = json_pack("{s:o}", "error", e);
	print_document(e);
	json_decref(e);
	fflush(stdout);
}

static const char *reason_of(int code)
{
	switch (code) {
	case CLI_USAGE: return "usage";
	case CLI_DATAERR: return "data_invalid";
	case CLI_NOINPUT: return "no_input";
	case CLI_UNAVAILABLE: return "unavailable";
	case CLI_CANTCREAT: return "cannot_create";
	case CLI_IOERR: return "io";
	case CLI_TEMPFAIL: return "timeout";
	case CLI_PROTOCOL: return "protocol";
	case CLI_NOPERM: return "permission_denied";
	case CLI_CONFIG: return "config_invalid";
	default: return "failed";
	}
}

static char *format(const char *fmt, va_list ap)
{
	char *text;

	return vasprintf(&text, fmt, ap) < 0 ? xstrdup(fmt) : text;
}

int out_fail(struct cli *c, int code, const char *hint, const char *fmt, ...)
{
	va_list ap;
	char *message;

	va_start(ap, fmt);
	message = format(fmt, ap);
	va_end(ap);
	print_error(c, code, 0, reason_of(code), message, hint, NULL);
	free(message);
	return code;
}

int out_fail_reason(struct cli *c, int code, long number, const char *reason, const char *hint,
	json_t *take_data, const char *fmt, ...)
{
	va_list ap;
	char *message;

	va_start(ap, fmt);
	message = format(fmt, ap);
	va_end(ap);
	print_error(c, code, number, reason, message, hint, take_data);
	json_decref(take_data);
	free(message);
	return code;
}

int out_fail_error(struct cli *c, enum rpc_error_code error, const char *hint, json_t *take_data,
	const char *fmt, ...)
{
	const struct rpc_error_info *info = rpc_error_find(error);
	va_list ap;
	char *message;

	va_start(ap, fmt);
	message = format(fmt, ap);
	va_end(ap);
	out_fail_reason(c, info->exit_code, error, info->reason, hint, take_data, "%s", message);
	free(message);
	return info->exit_code;
}

void out_note(const struct cli *c, const char *fmt, ...)
{
	struct buf extended = BUF_INIT;
	va_list ap;
	char *text;

	if (c->quiet || c->json)
		return;
	va_start(ap, fmt);
	text = format(fmt, ap);
	va_end(ap);
	/* Only the format can suggest a command. The arguments may be a peer's text. */
	print_escaped("", "", strstr(fmt, "p2posctl") ? hint_put(&extended, text) : text, true);
	buf_deinit(&extended);
	free(text);
}

void out_warnings(const struct cli *c, const json_t *result)
{
	const json_t *warning;
	size_t i;

	if (c->quiet || c->json)
		return;
	(void)fflush(stdout); /* keeps the order in a shared pipe; out_finish() reports an error */
	json_array_foreach(json_object_get(result, "warnings"), i, warning)
		print_escaped(journal_warning(), "Warning: ", out_text(warning, "text"), false);
}

int out_finish(int code)
{
	if (!is_output_broken() || is_reader_gone())
		return code;
	fprintf(stderr, "p2posctl: cannot write to standard output\n  %s\n", hint_of(CLI_IOERR));
	return CLI_IOERR;
}
