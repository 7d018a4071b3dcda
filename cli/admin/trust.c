/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/trust.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/local/secret.h"
#include "cli/reply.h"
#include "cli/ui/out.h"
#include "proto/rpc/errors.h"
#include "proto/view/operation.h"

int trust_fetch(struct cli *c, struct trust *ret)
{
	struct view_status status;
	struct view_error error;
	int code = reply_fetch_status(c, &status);

	*ret = (struct trust){0};
	if (code)
		return code;
	if (view_decode_trust(status.trust, &ret->view, &error))
		code = reply_fail(c, "node.status", &error);
	else if (!ret->view.is_usable)
		code = out_fail_error(c, RPC_ERR_UNCONFIGURED, NULL, NULL, "this node is not in a cluster");
	ret->report = code ? NULL : json_deep_copy(status.trust);
	ret->has_snapshot = status.has_snapshot;
	view_status_deinit(&status);
	return code;
}

bool trust_parse_keys(const char *text, struct system_keys *ret)
{
	return text && system_keys_parse(bytes_str(text), ret) == 0 && ret->count > 0;
}

bool trust_find_signer(struct cli *c, const struct admin_proof *proof, struct key_public *ret)
{
	struct system_keys keys = {0};
	json_t *r = reply_try(c, "config.effective", json_pack("{s:s}", "key", "system_pubkey"));
	const char *text = view_read_config_text(r);

	if (text)
		(void)system_keys_parse(bytes_str(text), &keys); /* otherwise it stays empty */
	json_decref(r);
	if (keys.count == 0)
		return false;
	*ret = *system_keys_select(&keys, 0, proof);
	return admin_proof_verify(proof, ret) == 0;
}

bool trust_has_signed(const struct key_pair *system, const struct admin_proof *proof)
{
	struct key_public key;

	key_public_of(system, &key);
	return admin_proof_verify(proof, &key) == 0;
}

int trust_check_current(struct cli *c, const struct key_pair *system, const struct admin_proof *current)
{
	if (trust_has_signed(system, current))
		return 0;
	return out_fail(c, CLI_DATAERR, "get the key from a node's configuration: p2posctl config get system_pubkey",
		"this system key belongs to a different cluster, or is not its current key");
}

int trust_check_issuer(struct cli *c, const struct key_pair *system, const struct admin_proof *proof)
{
	if (cli_given(c, "force") || trust_has_signed(system, proof))
		return 0;
	return out_fail(c, CLI_DATAERR, "if this is the cluster's new system key: --force",
		"nothing was changed: the proof was signed with a different system key");
}

static bool is_revoked(struct cli *c, const char *id)
{
	json_t *r = reply_try(c, "member.history", json_pack("{s:i}", "limit", 1));
	struct view_history history = {0};
	bool is_found = false;

	(void)view_decode_history(r, &history, &(struct view_error){0}); /* otherwise it stays empty */
	for (size_t i = 0; i < json_array_size(history.revoked); i++)
		is_found |= view_is_same(json_string_value(json_array_get(history.revoked, i)), id);
	json_decref(r);
	return is_found;
}

/* A new system key gets its first admin in its own directory, before any node knows the key. */
static bool is_first_admin(struct cli *c)
{
	const char *key = cli_value(c, "system-key"), *out = cli_value(c, "out");
	char *beside = out ? secret_path(out, "system.key") : NULL;
	struct stat a, b;
	const bool is_first = beside && key[0] == '@' && stat(key + 1, &a) == 0 && stat(beside, &b) == 0 &&
			      a.st_dev == b.st_dev && a.st_ino == b.st_ino;

	free(beside);
	return is_first;
}

static int check_against_node(struct cli *c, const struct view_trust *trust, const char *cluster_id,
	const struct key_public *system, const struct admin_proof *proof)
{
	const char *hint = "if the proof is for another cluster or a new system key: --force";
	const bool is_same_cluster = strcmp(cluster_id, proof->cluster_id) == 0;
	const bool is_listed = system_keys_has(&trust->keys, system);
	const bool is_accepted =
		is_listed && system_keys_find(&trust->keys, system) >= system_keys_find(&trust->keys, &trust->current);
	char id[PEER_ID_TEXT_SIZE];

	if (is_same_cluster && is_revoked(c, peer_id_text(&proof->peer, id)))
		return out_fail(c, CLI_DATAERR, RPC_HINT_REVOKED,
			"nothing was changed: the admin key %s has been revoked, and a new proof does not undo that",
			id);
	if (cli_given(c, "force"))
		return 0;
	if (!is_same_cluster && is_listed)
		return out_fail(c, CLI_DATAERR, hint,
			"nothing was changed: this is the system key of cluster '%s', not '%s'", cluster_id,
			proof->cluster_id);
	if (is_same_cluster && !is_accepted && !is_first_admin(c))
		return out_fail(c, CLI_DATAERR, hint,
			"nothing was changed: the local node of cluster '%s' does not accept this system key",
			cluster_id);
	return 0;
}

/* With --host, these commands must work without a connection. */
int trust_check_new_proof(struct cli *c, const struct key_pair *system, const struct admin_proof *proof)
{
	json_t *config = c->host ? NULL : reply_try(c, "config.effective", json_pack("{s:s}", "key", "cluster_id"));
	const char *cluster_id = view_read_config_text(config);
	json_t *reply = cluster_id ? reply_try(c, "node.status", NULL) : NULL;
	struct view_status status;
	struct view_error error;
	struct view_trust trust;
	struct key_public key;
	int code = 0;

	key_public_of(system, &key);
	if (reply && view_decode_status(reply, &status, &error) == 0) {
		if (status.trust && view_decode_trust(status.trust, &trust, &error) == 0 && trust.is_usable)
			code = check_against_node(c, &trust, cluster_id, &key, proof);
		view_status_deinit(&status);
	}
	json_decref(reply);
	json_decref(config);
	return code;
}
