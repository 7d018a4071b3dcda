/* SPDX-License-Identifier: Apache-2.0 */
/* feature.h: the state of the services in a node. */
#ifndef P2POS_SERVICE_FEATURE_H
#define P2POS_SERVICE_FEATURE_H

#include "daemon/feature.h"
#include "daemon/service/drive.h"

struct service_feature {
	struct control_node *node;
	struct service_drive *drive;
	struct list clients, moves, validations; /* service_clients.h */
	struct list questions;                   /* standby_check.h */
	size_t check_count;
};

extern const struct feature service_feature_table;

static inline struct service_feature *services_of(const struct control_node *n)
{
	return feature_get(n, FEATURE_SERVICES);
}

#endif
