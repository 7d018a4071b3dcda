/* SPDX-License-Identifier: Apache-2.0 */
/* membership.h: the replies on which an admin's signature depends.
 * README.md has the rules of all decoders. These structs borrow from the reply. */
#ifndef P2POS_VIEW_MEMBERSHIP_H
#define P2POS_VIEW_MEMBERSHIP_H

#include "proto/trust/system_keys.h"
#include "proto/view/reader.h"

/* The field `trust` of node.status. */
struct view_trust {
	struct system_keys keys; /* those of this node */
	struct key_public current;
	bool is_usable; /* all keys are valid, and one is the current one */
	bool has_old_revocations;
};

int view_decode_trust(const json_t *report, struct view_trust *ret, struct view_error *ret_error);

/* The reply to member.export. */
struct view_export {
	VIEW_OF(member.export);
	const json_t *snapshot;
	const char *hash;
};

int view_decode_export(const json_t *reply, struct view_export *ret, struct view_error *ret_error);

/* The reply to member.history. */
struct view_history {
	VIEW_OF(member.history);
	json_t *snapshots;                             /* newest first */
	json_t *revoked FROM(revoked_admins), *admins; /* peer IDs, and the admin record if it was requested */
	const json_t *reserved FROM(dated_ahead);      /* the stamp of a future-dated snapshot */
	int64_t reserved_reset FROM(dated_ahead.reset);
	VIEW_DERIVED;
	const char *lost_hash; /* of the newest snapshot that has lost a conflict; may be NULL */
};

struct view_history_entry {
	VIEW_OF(StoredSnapshot);
	const char *issuer FROM(issuer_peer_id), *hash, *accepted_at;
	bool is_revoked, is_local FROM(source == "local");
};

int view_decode_history(const json_t *reply, struct view_history *ret, struct view_error *ret_error);
struct view_history_entry view_get_history_entry(const struct view_history *h, size_t i);
/* Can an admin other than this one sign any change? */
bool view_has_other_admin(const struct view_history *h, const char *admin_id);
/* From the reply to timeline.get, or NULL: was the node healthy after the last of its events? */
bool view_ends_healthy(const json_t *reply);

/* From the reply to invite.list: the last invitation whose ID starts with `prefix`. */
struct view_invite {
	json_t *json; /* the reply */
	size_t match_count;
	const char *id, *state;
	json_t *pending; /* peer IDs */
	size_t uses_left, members;
	bool is_non_voting;
	bool is_open;       /* it accepts new requests */
	bool is_syncing;    /* the node is catching up with the other members, and withholds the requests */
};

int view_decode_invite(json_t *reply, const char *prefix, struct view_invite *ret, struct view_error *ret_error);
/* From the same reply, or NULL: a new array of the peers that wait with an open invitation. One with more requests
 * than uses may have been stolen, so its peers are left out. */
json_t *view_list_invited(const json_t *reply);
/* From the reply to invite.make. May be NULL. */
const char *view_read_invite_id(const json_t *reply);

/* The reply to member.pending. */
struct view_requests {
	VIEW_OF(member.pending);
	const json_t *joining FROM(pending), *leaving;
	VIEW_DERIVED;
};

struct view_request {
	VIEW_OF(JoinRequest, LeaveRequest);
	const char *peer_id;
	const char *invite_id; /* of a member that is leaving */
	bool is_online;        /* of a node that is joining */
};

int view_decode_requests(const json_t *reply, struct view_requests *ret, struct view_error *ret_error);
/* `list` is one of the two decoded arrays. */
struct view_request view_get_request(const json_t *list, size_t i);

/* The reply to member.plan. */
struct view_plan {
	VIEW_OF(Plan);
	json_t *added, *removed, *added_non_voting, *promoted, *demoted; /* peer IDs */
	json_t *warnings, *description_changes, *added_tags;
	bool stays_healthy FROM(state_after == "healthy");
	VIEW_DERIVED;
	json_t *base_hash; /* a string; NULL if the plan creates the first snapshot */
};

int view_decode_plan(const json_t *reply, struct view_plan *ret, struct view_error *ret_error);
/* The same, but an invalid plan reads as all zero. */
struct view_plan view_read_plan(const json_t *reply);

/* From the reply to member.verify: why the snapshot is not accepted, or NULL if it is. */
const char *view_read_rejection(const json_t *reply);
/* From the reply to invite.watch: the code of what keeps the approver from signing, or NULL. */
const char *view_read_approver_problem(const json_t *reply);

/* From the same reply: the alert about the invitation. Both are NULL if there is none. */
struct view_approver_alert {
	VIEW_OF(invite.watch);
	const char *type FROM(alert.type), *text FROM(alert.text);
};
struct view_approver_alert view_read_approver_alert(const json_t *reply);

/* The reply to member.publish or member.confirm. */
struct view_confirmation {
	VIEW_OF(Publication);
	bool is_confirmed;
	const char *why_not FROM(unconfirmed_because);
};

/* `reply` may be NULL. */
struct view_confirmation view_read_confirmation(const json_t *reply);

#endif
