/* SPDX-License-Identifier: Apache-2.0 */
/* description_plan.h: the part of member.plan that concerns the cluster description. */
#ifndef P2POS_API_DESCRIPTION_PLAN_H
#define P2POS_API_DESCRIPTION_PLAN_H

#include "daemon/control/call.h"
#include "daemon/control/face.h"

/* Returns NULL with a copy of the present description to which the parameters are applied, or the refusal. */
struct answer *description_plan_edit(struct call *c, const struct member_list *after, json_t **ret);
/* Returns what to sign for these members; NULL if the cluster still needs no description. */
json_t *description_plan_finish(const struct control_node *n, const struct member_list *after, json_t *take_edited);
/* Adds the changes and their warnings to the result of member.plan. */
void description_plan_explain(
	const struct control_node *n, const struct member_list *after, const json_t *next, json_t *plan);

#endif
