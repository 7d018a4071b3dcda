/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/signed_command.h"

const char *signed_command_verify(
	struct bytes raw, const struct signed_command_rules *r, struct message *ret, struct peer_id *ret_admin)
{
	struct admin_proof proof;
	struct admin_proof_rules rules = {
		.cluster_id = r->cluster_id, .peer = &proof.peer, .at = r->now, .slack_sec = ADMIN_PROOF_SLACK_SEC};
	enum admin_proof_reason reason;

	if (message_parse(raw, ret) || message_verify(ret, &proof))
		return "the command has no valid signature";
	rules.system = system_keys_select(&r->keys, 0, &proof);
	if (admin_proof_check(&proof, &rules, &reason))
		return admin_proof_reason_text(reason);
	if (!peer_id_eq(&ret->to, &r->recipient))
		return "the command was signed for another node";
	if (!bytes_eq(ret->topic, r->topic))
		return "the command was signed for another topic";
	if (ret->expires_ms <= wall_to_ms(r->now))
		return "the command has expired";
	*ret_admin = proof.peer;
	return NULL;
}
