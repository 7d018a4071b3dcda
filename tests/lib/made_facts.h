/* SPDX-License-Identifier: Apache-2.0 */
/* made_facts.h: builds the input of the forecast from letters. The servers are named a, b, c and so on, and this node
 * is a. */
#ifndef P2POS_TESTS_LIB_MADE_FACTS_H
#define P2POS_TESTS_LIB_MADE_FACTS_H

#include "proto/diagnose/node_facts.h"

struct peer_id made_id(char server);

/* Each letter is another member: o online, d drained, r restarting, x offline, n non-voting, u with unknown paths. */
void made_add_members(struct node_facts *f, const char *others);
struct node_facts made_cluster(const char *others);
/* Each word names two servers without a direct connection, and then their relays. */
void made_add_gaps(struct node_facts *f, const char *words);
/* Each letter is a server: H holder, s standby, l standby that lacks a resource, c last choice,
 * n not ready, x stopped, - none. */
struct service_facts *made_add_service(struct node_facts *f, const char *name, const char *roles, bool has_tiebreaker);

#endif
