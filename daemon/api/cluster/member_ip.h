/* SPDX-License-Identifier: Apache-2.0 */
/* member_ip.h: chooses one IP address for a member, for inventories and load balancers. */
#ifndef P2POS_API_MEMBER_IP_H
#define P2POS_API_MEMBER_IP_H

#include "daemon/control/call.h"

/* Adds the field "ip" to the result of shape_member(). It is null if no address is known, and never that of a relay. */
void member_ip_add(struct call *c, json_t *member);

#endif
