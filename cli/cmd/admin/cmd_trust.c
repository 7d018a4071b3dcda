/* SPDX-License-Identifier: Apache-2.0 */
/* admin trust: lists the system keys of the members, and edits those of this node.
 *
 * The daemon refuses a step in the wrong order when it reloads the configuration (proto/cluster/trust.h). The checks
 * here only add the remedy. */
#include <stdio.h>
#include <string.h>

#include "cli/admin/trust.h"
#include "cli/cmd.h"
#include "cli/commands.h"
#include "cli/local/public_key.h"
#include "cli/ui/out.h"
#include "proto/rpc/errors.h"

#define HINT_REKEY \
	"sign with the new key first: p2posctl admin rekey --system-key @next/system.key --admin-key @next/admin.key"

static void print_keys(struct cli *c, json_t *r)
{
	const json_t *key;
	size_t i;

	(void)c;
	printf("%-48s  %-7s  %s\n", "SYSTEM KEY", "STATE", "TRUSTED BY");
	json_array_foreach (json_object_get(r, "system_keys"), i, key)
		printf("%-48s  %-7s  %s\n", out_text(key, "public_key"), out_text(key, "state"),
			out_text(key, "trusted_by"));
}

static int add_key(struct cli *c, struct trust *t, const struct key_public *key)
{
	if (system_keys_add(&t->view.keys, key) == 0)
		return 0;
	return out_fail_error(c, RPC_ERR_CONFIG_INVALID, TRUST_HINT_LIST, NULL,
		"nothing was changed: a node trusts at most %d system keys, so remove one first", SYSTEM_KEYS_MAX);
}

static int remove_key(struct cli *c, struct trust *t, const struct key_public *key)
{
	const size_t index = system_keys_find(&t->view.keys, key),
		     current = system_keys_find(&t->view.keys, &t->view.current);

	/* With one key left, the removal has been done before. Otherwise a mistyped key must not look like a success. */
	if (index == t->view.keys.count && t->view.keys.count > 1)
		return out_fail_error(c, RPC_ERR_NOT_FOUND, TRUST_HINT_LIST, NULL,
			"nothing was changed: this is none of the node's %zu system keys", t->view.keys.count);
	if (index == current && (t->has_snapshot || t->view.keys.count == 1))
		return out_fail_error(c, RPC_ERR_CONFIG_INVALID, HINT_REKEY, NULL,
			"nothing was changed: this is the node's current system key");
	if (index < current && t->view.has_old_revocations)
		return out_fail_error(c, RPC_ERR_CONFIG_INVALID, HINT_REKEY, NULL,
			"nothing was changed: this node has revocations that are not signed with the new system key");
	system_keys_remove(&t->view.keys, key);
	return 0;
}

static int show_keys(struct cli *c, json_t *take_changed)
{
	struct trust t;
	int code = trust_fetch(c, &t);

	if (code) {
		json_decref(take_changed);
		return code;
	}
	if (take_changed)
		json_object_set_new(t.report, "changed", take_changed);
	return out_result(c, t.report, CLI_OK, print_keys);
}

static int edit_keys(struct cli *c, int (*edit)(struct cli *, struct trust *, const struct key_public *))
{
	char text[SYSTEM_KEYS_TEXT_SIZE], before[SYSTEM_KEYS_TEXT_SIZE];
	struct key_public key;
	struct trust t;
	size_t count;
	int code = public_key_parse(c, "the argument", bytes_str(c->argv[1]), &key);

	if (!code) /* the new value depends on the current one */
		code = config_lock(c);
	if (!code)
		code = trust_fetch(c, &t);
	if (code)
		return code;
	json_decref(t.report);
	count = t.view.keys.count;
	(void)system_keys_text(&t.view.keys, before);
	code = edit(c, &t, &key);
	if (!code && t.view.keys.count != count)
		code = config_set_silently(c, "system_pubkey", system_keys_text(&t.view.keys, text), before);
	return code ? code : show_keys(c, json_boolean(t.view.keys.count != count));
}

int cmd_admin_trust(struct cli *c)
{
	const char *action = c->argv[0];

	if (strcmp(action, "list") == 0 && c->argc == 1)
		return show_keys(c, NULL);
	if (strcmp(action, "add") == 0 && c->argc == 2)
		return edit_keys(c, add_key);
	if (strcmp(action, "remove") == 0 && c->argc == 2)
		return edit_keys(c, remove_key);
	return out_fail(c, CLI_USAGE, c->command->examples[0], "admin trust needs list, add KEY or remove KEY");
}
