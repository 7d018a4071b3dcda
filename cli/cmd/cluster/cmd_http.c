/* SPDX-License-Identifier: Apache-2.0 */
/* http token: creates, lists and revokes the tokens of the HTTP API. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/commands.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/buf.h"

#define API_DISABLED_NOTE "the HTTP API is disabled; to enable it: p2posctl config set http.listen 127.0.0.1:4103"

static void put_scopes(const json_t *token, struct buf *out)
{
	const json_t *scope;
	size_t i;

	json_array_foreach (json_object_get(token, "scopes"), i, scope)
		(void)buf_printf(out, "%s%s", i ? "," : "", json_string_value(scope));
}

static void print_created(struct cli *c, json_t *r)
{
	const json_t *t = json_object_get(r, "token");
	struct buf scopes = BUF_INIT;
	char until[32];

	put_scopes(t, &scopes);
	printf("Name    %s, scopes %s, valid until %s\nToken   %s\n\n",
		out_text(t, "name"), buf_cstr(&scopes), out_time(c, out_text(t, "until"), until),
		out_text(r, "secret"));
	if (json_is_string(json_object_get(r, "url")))
		printf("The token is shown only once. To stream events with it:\n"
			"  curl -N -H 'Authorization: Bearer %s' '%s/events?mode=stream'\n",
			out_text(r, "secret"), out_text(r, "url"));
	else
		out_note(c, "the token is shown only once; " API_DISABLED_NOTE);
	buf_deinit(&scopes);
}

static void print_list(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"NAME", "FOR|SCOPES", "STATE", "UNTIL", "?USED", NULL};
	const json_t *list = json_object_get(r, "tokens"), *o;
	struct out_table *t;
	size_t i;

	if (json_is_null(json_object_get(r, "url")))
		out_note(c, API_DISABLED_NOTE);
	if (!json_array_size(list)) {
		printf("no tokens\n");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(list, i, o) {
		struct buf scopes = BUF_INIT;
		char until[32], used[32];

		put_scopes(o, &scopes);
		out_table_row(t, (const char *const[]){out_text(o, "name"), buf_cstr(&scopes), out_text(o, "state"),
					 out_time(c, out_text(o, "until"), until),
					 out_age(json_string_value(json_object_get(o, "used_at")), used)});
		buf_deinit(&scopes);
	}
	out_table_print(t);
}

static void print_revoked(struct cli *c, json_t *r)
{
	(void)c;
	printf("token %s is revoked\n", out_text(r, "name"));
}

static int create_token(struct cli *c)
{
	const char *ttl = cli_value(c, "ttl"), *scopes;
	json_t *params = json_pack("{s:s*}", "name", c->argc > 1 ? c->argv[1] : NULL), *list = json_array(), *r;
	int64_t ms = 0;
	int code;

	if (ttl && (cli_duration_ms(ttl, &ms) || ms < 1000)) {
		json_decref(params);
		json_decref(list);
		return out_fail(c, CLI_USAGE, "use a duration such as 7d", "--ttl: '%s' is not a valid duration", ttl);
	}
	for (int n = 0; (scopes = cli_value_at(c, "scope", n)); n++)
		for (size_t len; *scopes; scopes += len + (scopes[len] == ',')) {
			len = strcspn(scopes, ",");
			json_array_append_new(list, json_stringn(scopes, len));
		}
	if (ttl)
		json_object_set_new(params, "ttl_s", json_integer(ms / 1000));
	if (json_array_size(list))
		json_object_set(params, "scopes", list);
	json_decref(list);
	code = rpc_call(c, "http.token_create", params, 0, &r);
	return code ? code : out_result(c, r, CLI_OK, print_created);
}

int cmd_http_token(struct cli *c)
{
	const char *verb = c->argc ? c->argv[0] : "list";
	json_t *r;
	int code;

	if (strcmp(verb, "create") == 0)
		return create_token(c);
	if (strcmp(verb, "list") == 0) {
		code = rpc_call(c, "http.token_list", NULL, 0, &r);
		return code ? code : out_result(c, r, CLI_OK, print_list);
	}
	if (strcmp(verb, "revoke") != 0 || c->argc < 2)
		return out_fail(c, CLI_USAGE,
			"list the tokens: p2posctl http token list; show the usage: p2posctl http token --help",
			strcmp(verb, "revoke") == 0 ? "revoke needs a token name" : "unknown action '%s'", verb);
	code = rpc_call(c, "http.token_revoke", json_pack("{s:s}", "name", c->argv[1]), 0, &r);
	return code ? code : out_result(c, r, CLI_OK, print_revoked);
}
