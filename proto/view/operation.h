/* SPDX-License-Identifier: Apache-2.0 */
/* operation.h: the replies to requests that check or change a node or the membership.
 * README.md has the rules of all decoders. These structs borrow their strings from the reply. */
#ifndef P2POS_VIEW_OPERATION_H
#define P2POS_VIEW_OPERATION_H

#include "proto/p2pos/description.h"
#include "proto/view/reader.h"

/* The field `changed` of any reply. Which value is the cautious one depends on the caller. */
enum view_change { VIEW_CHANGE_UNKNOWN, VIEW_UNCHANGED, VIEW_CHANGED };

/* `reply` may be NULL. */
enum view_change view_read_change(const json_t *reply);

/* Of a plan, a description file or the reply to cluster.export; NULL if it has none. */
const char *view_read_revision(const json_t *reply);
/* From the reply to member.list: whether a member has or claims the tag. */
bool view_lists_tag(const json_t *reply, struct metadata_tag tag);

/* From the reply to node.status: when the node was drained (Unix time), or 0. */
int64_t view_read_drained_sec(const json_t *reply);

/* The reply to node.check. */
struct view_safety {
	bool is_safe;
	bool has_job; /* it runs on the node */
	bool takes_turn; /* a stop must hold the restart lease */
	const char *reason;
	const char *blocker; /* NULL, or the first blocking consequence other than a job, for which a drain waits */
	const char *outage; /* NULL, or the text of a blocking consequence that only `force` overrides */
};

int view_decode_safety(const json_t *reply, struct view_safety *ret, struct view_error *ret_error);

/* From the reply to node.check, which may be NULL: whether a safe drain is in progress or is being undone. */
bool view_is_drain_running(const json_t *reply);

/* From the reply to lease.list: whether this node may not vote for a new holder of some lease yet. */
int view_decode_vote_delay(const json_t *reply, bool *ret_is_delayed, struct view_error *ret_error);

/* The reply to member.leave. */
struct view_leave {
	VIEW_OF(member.leave);
	bool is_leaving, is_removed;
	/* Of its votes. An unknown state sets neither. */
	bool is_handover_done FROM(handover == "done"), is_handover_optional FROM(handover == "optional");
};

int view_decode_leave(const json_t *reply, struct view_leave *ret, struct view_error *ret_error);

/* Why member.publish has failed. */
struct view_publish_error {
	const char *detail; /* a code; may be NULL */
	bool is_applied;    /* this node uses the snapshot nevertheless */
};

/* `data` belongs to the error, and may be NULL. */
struct view_publish_error view_read_publish_error(const json_t *data);
/* The reason of the caller's own drain, pause or stop, if that is why a request was refused; otherwise NULL. */
const char *view_read_own_reason(const json_t *data);

/* The field `ok` of a reply, or of a handler's output. */
enum view_outcome { VIEW_OUTCOME_UNKNOWN, VIEW_FAILED, VIEW_SUCCEEDED };

enum view_outcome view_read_outcome(const json_t *reply);

/* A warning of any reply, or a consequence of node.check. Each field may be NULL. */
struct view_warning {
	VIEW_OF(Warning, Consequence);
	const char *type, *text, *severity;
};

struct view_warning view_read_warning(const json_t *entry);
/* From the reply to node.check; may be NULL. */
const json_t *view_read_consequences(const json_t *reply);
/* Does this request to the reboot handler ask only for a check? */
bool view_is_reboot_check(const json_t *request, bool *ret_is_forced);
/* From the reply to config.effective; NULL unless the value is a string. */
const char *view_read_config_text(const json_t *reply);

#endif
