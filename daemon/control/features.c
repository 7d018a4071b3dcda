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
