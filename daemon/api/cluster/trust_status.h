/* SPDX-License-Identifier: Apache-2.0 */
/* trust_status.h: reports which members trust which system key, and who cannot accept the current membership. */
#ifndef P2POS_API_TRUST_STATUS_H
#define P2POS_API_TRUST_STATUS_H

#include <jansson.h>

#include "daemon/control/face.h"
#include "daemon/control/status.h"

/* Adds `trust` and the alerts to the result of node.status. */
void trust_status_add(const struct control_node *n, struct node_status *status);
/* Returns the names, as a new string, of the members that would reject a snapshot under `key`; NULL if there is none. */
json_t *trust_status_name_lacking(const struct control_node *n, const struct key_public *key);

/* Names the members that stay in `after` and have not announced support for roles. NULL if there is none. */
json_t *trust_status_name_without_roles(const struct control_node *n, const struct member_list *after);
/* Likewise for the members that have last announced a lower protocol version. The node must have a snapshot. */
json_t *trust_status_name_older(const struct control_node *n, uint64_t protocol);

#endif
