/* SPDX-License-Identifier: Apache-2.0 */
/* member_ip.h: chooses one IP address for a member, for inventories and load balancers. */
#ifndef P2POS_API_MEMBER_IP_H
#define P2POS_API_MEMBER_IP_H

#include "daemon/control/face.h"

/* Returns the address as a string, or null. */
json_t *member_ip_shape(const struct control_node *n, const struct core_member *m);
/* Returns shape_member() with the field `ip`. */
json_t *member_ip_serialize(const struct control_node *n, const struct core_member *m);

#endif
