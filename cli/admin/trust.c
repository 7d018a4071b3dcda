/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/trust.h"

#include "cli/reply.h"
#include "cli/rpc.h"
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
	if (!status.trust)
		code = out_fail_error(c, RPC_ERR_UNSUPPORTED, NULL, NULL,
			"this release of p2posd cannot replace its system key; upgrade and restart it");
	else if (view_decode_trust(status.trust, &ret->view, &error))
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

/* Earlier releases show their key only in the configuration. */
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
