/* SPDX-License-Identifier: Apache-2.0 */
/* description_status.h: compares the current description with what the members claim. */
#ifndef P2POS_API_DESCRIPTION_STATUS_H
#define P2POS_API_DESCRIPTION_STATUS_H

#include "daemon/control/face.h"
#include "daemon/control/status.h"
#include "proto/description/file.h"

#define DESCRIPTION_PROTOCOL 5 /* the first protocol version with descriptions */

/* The node must have a snapshot. The caller frees `names`. */
struct description_cluster description_status_list_names(const struct control_node *n);
/* Returns a new text that names the members whose release knows no description; NULL if there is none. */
json_t *description_status_explain_older(const struct control_node *n);
void description_status_add(const struct control_node *n, struct node_status *status);

#endif
