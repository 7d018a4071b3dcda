/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/field.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/rpc/schema.h"

/* A command that changes something. One whose result has the field `changed` needs a row only for its method. */
struct change {
	const char *words;
	const char *method; /* whose result it prints without further fields; may be NULL */
	const char *verb;   /* NULL, or the first argument or the "--option" without which it is a query */
};

/* clang-format off */
static const struct change changes[] = {
	{"autotls renew", "autotls.renew", NULL},      {"bootstrap add", "bootstrap.add", NULL},
	{"bootstrap disable", "bootstrap.disable", NULL}, {"bootstrap run", "bootstrap.run", NULL},
	{"contact add", "contact.add", NULL},          {"contact block", "contact.block", NULL},
	{"contact remove", "contact.remove", NULL},    {"contact unblock", "contact.unblock", NULL},
	{"contact rename", "contact.rename", NULL},
	{"db compact", "db.compact", NULL},            {"group add", "group.add", NULL},
	{"group create", "group.create", NULL},        {"group leave", "group.leave", NULL},
	{"group remove", "group.remove", NULL},        {"http token", "http.token_create", "create"},
	{"http token", "http.token_revoke", "revoke"}, {"invite", "invite.make", NULL},
	{"invite reissue", "invite.make", NULL},       {"lease value", "lease.store", "--delete"},
	{"lease value", "lease.store", "--set"},       {"member reject", "member.reject", NULL},
	{"node confirm", "node.confirm", NULL},        {"node drain", "node.drain", NULL},
	{"node reload", "config.reload", NULL},        {"node stop", "node.stop", NULL},
	{"node undrain", "node.undrain", NULL},        {"peer connect", "peer.connect", NULL},
	{"peer disconnect", "peer.disconnect", NULL},  {"service clear", "service.clear", NULL},
	{"service move", "service.move", NULL},        {"service pause", "service.pause", NULL},
	{"service restart", "service.restart", NULL},  {"service resume", "service.resume", NULL},
	{"service start", "service.start", NULL},      {"service stop", "service.stop", NULL},

	{"admin bundle", NULL, "--out"},   {"admin new", NULL, NULL},      {"contact invite", NULL, NULL},
	{"file send", NULL, NULL},         {"key generate", NULL, NULL},   {"lease release", NULL, NULL},
	{"lease transfer", NULL, NULL},    {"msg cancel", NULL, NULL},     {"msg delete", NULL, NULL},
	{"msg send", NULL, NULL},          {"node backup", NULL, NULL},    {"node reboot", NULL, NULL},
	{"service postgres", NULL, "rebuild"}, {"service test", NULL, NULL}, {"update", NULL, "apply"},
	{"update", NULL, "rollback"},
};
/* clang-format on */

static const struct change *current; /* of this process's command; NULL for a query */

static bool has_verb(const struct cli *c, const char *verb)
{
	if (verb[0] == '-')
		return cli_given(c, verb + 2);
	return c->argc > 0 && strcmp(c->argv[0], verb) == 0;
}

/* Only the first name of the path is compared. */
static bool is_declared(const char *method, const char *path)
{
	const char *about;
	json_t *schema = rpc_schema_build_result(rpc_method_find(method), &about), *types = rpc_schema_build_types();
	const char *reference = json_string_value(json_object_get(schema, "$ref"));
	const json_t *result = reference ? json_object_get(types, reference + strlen(RPC_SCHEMA_REF)) : schema;
	char *name = xstrndup(path, strcspn(path, "."));
	const bool has_name = !path[0] || json_object_get(json_object_get(result, "properties"), name);

	free(name);
	json_decref(types);
	json_decref(schema);
	return has_name;
}

int field_check(struct cli *c, const char *words)
{
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++)
		if (strcmp(changes[i].words, words) == 0 && (!changes[i].verb || has_verb(c, changes[i].verb)))
			current = &changes[i];
	if (!current || !current->method || is_declared(current->method, c->field))
		return 0;
	return out_fail(c, CLI_USAGE, "use --json instead of --field to see all fields",
		"--field: the result of %s has no field '%s'; nothing was changed", words, c->field);
}

int field_report_missing(struct cli *c, const json_t *result, int code)
{
	if (!current && !json_is_boolean(json_object_get(result, "changed")))
		return out_fail(c, CLI_FAILED, "use --json instead of --field to see all fields",
			"the result has no field '%s'", c->field);
	(void)fprintf(stderr, "warning: the command has run, but its result has no field '%s'\n", c->field);
	return code;
}
