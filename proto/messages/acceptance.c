/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/acceptance.h"

#include "proto/messages/file.h"
#include "proto/messages/group.h"
#include "proto/messages/sealed_message.h"

/* Receipts and the results of file offers name no group. They only change the state of an earlier message. */
static bool is_report(const struct message *m)
{
	return m->read.len || bytes_eq(m->topic, BYTES_LIT(FILE_STORED_TOPIC)) ||
	       (m->is_reply && bytes_eq(m->topic, BYTES_LIT(FILE_TOPIC)));
}

/* A control message acts at once, so the sender must repeat it. Any other is checked again before it starts. */
static enum message_refusal check_expiry(const struct acceptance_context *c, const struct message *m)
{
	if (m->expires_ms <= c->now_ms)
		return MESSAGE_EXPIRED;
	return c->is_expiry_unknown && c->is_control ? MESSAGE_FULL : MESSAGE_NONE;
}

enum message_refusal acceptance_check_direct(
	const struct acceptance_context *c, const struct message *m, const struct peer_id *peer)
{
	if (!peer_id_eq(&m->from, peer) || !peer_id_eq(&m->to, c->self))
		return MESSAGE_DENIED;
	if (c->is_from_participant && !c->is_in_shared_group && !is_report(m))
		return MESSAGE_DENIED;
	/* A contact may share a group with this node. The other control messages are for the cluster only. */
	if (!c->is_from_member && c->is_control && !bytes_eq(m->topic, BYTES_LIT(GROUP_TOPIC)))
		return MESSAGE_DENIED;
	return check_expiry(c, m);
}

enum message_refusal acceptance_check_unsealed(const struct acceptance_context *c, const struct message *m)
{
	if (!c->is_from_member)
		return MESSAGE_DENIED;
	/* Sealed messages must not be nested. */
	return bytes_eq(m->topic, BYTES_LIT(SEALED_TOPIC)) ? MESSAGE_INVALID : check_expiry(c, m);
}

enum message_refusal acceptance_check_hold(const struct acceptance_hold *h)
{
	if (!h->has_mailbox || peer_id_eq(h->recipient, h->self) || !h->is_for_member)
		return MESSAGE_DENIED;
	return h->life_ms < MESSAGE_LIFE_MS_MIN ? MESSAGE_EXPIRED : MESSAGE_NONE;
}
