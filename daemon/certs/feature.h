/* SPDX-License-Identifier: Apache-2.0 */
/* feature.h: the state of secure WebSocket and AutoTLS in a node. */
#ifndef P2POS_CERTS_FEATURE_H
#define P2POS_CERTS_FEATURE_H

#include "daemon/certs/autotls.h"
#include "daemon/feature.h"

struct cert_feature {
	struct control_node *node;
	struct wss *wss;         /* NULL until the node listens */
	struct autotls *autotls; /* NULL: no certificate is to be ordered */
	/* The settings with which AutoTLS was started. */
	struct config_auto_tls settings;
	bool has_own_cert;
};

extern const struct feature cert_feature_table;

static inline struct cert_feature *certs_of(const struct control_node *n)
{
	return feature_get(n, FEATURE_CERTS);
}

#endif
