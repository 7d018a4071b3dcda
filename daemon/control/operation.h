/* SPDX-License-Identifier: Apache-2.0 */
/* operation.h: records in the timeline which user requested a change, of what, and why.
 *
 * call.c does this for every method for which rpc_method_is_operation() is true, so a handler does nothing for it. A
 * request that is refused at once leaves no event. One that fails later leaves a second event. */
#ifndef P2POS_CONTROL_OPERATION_H
#define P2POS_CONTROL_OPERATION_H

#include "daemon/control/call.h"
#include "daemon/control/face.h"
#include "proto/p2pos/author_list.h"
#include "proto/p2pos/history.h"

struct operation_record {
	wall_t at;
	char text[HISTORY_TEXT_MAX]; /* "METHOD[!][ OBJECT]"; the mark stands for the parameter force */
	char author[AUTHOR_TEXT_SIZE];
};

/* Describes a call whose parameters have been checked. The caller frees the result. */
struct operation_record *operation_record_new(const struct call *c, const struct rpc_method *method);
void operation_record_store(const struct control_node *n, const struct operation_record *r, bool has_failed);

/* Answers a call whose author_list_leave() has not ended the `state` of `subject`, such as "paused". */
struct answer *operation_refuse_end(struct call *c, enum author_leave result, const struct author_list *users,
	const char *subject, const char *state);

/* Writes the name under which an admin key appears in records and results. Returns `to`. */
const char *operation_name_admin(const struct control_node *n, const struct peer_id *admin, char to[NODE_NAME_SIZE]);
void operation_name_caller(const struct call *c, char to[AUTHOR_NAME_MAX + 1]);

#endif
