/* SPDX-License-Identifier: Apache-2.0 */
/* features.c: the functions of daemon/feature.h, which iterate over the running features. */
#include "daemon/control/face.h"

void features_send(const struct control_node *n, const struct feature_event *e)
{
	features_call(n, on_event, e);
}

void *feature_get(const struct control_node *n, enum feature_id id)
{
	return n->features[id].state;
}

bool features_serve(const struct control_node *n, const struct peer_id *peer)
{
	for (const struct feature_slot *f = n->features; f < n->features + FEATURE_COUNT; f++)
		if (f->table && f->table->serves && f->table->serves(f->state, peer))
			return true;
	return false;
}

/* With relay.via, the cluster's relays let their clients call this node, too (nat/feature_relay.c). That must open it
 * to its contacts only, on every relay. A node that asks to join can ask the cluster's relay, which is a member.
 * After `contact invite`, an unknown peer may be the invited one. A removed voter may still be needed. */
bool features_refuse_stranger(const struct control_node *n, const struct swarm_conn *c)
{
	struct peer_id relay;

	if (n->config->relay.via_count == 0 || features_serve(n, &c->peer))
		return false;
	if (n->contacts && n->contacts->is_inviting(n))
		return false;
	return c->side == CONN_LISTENER && maddr_split_circuit(&c->remote, NULL, &relay);
}
