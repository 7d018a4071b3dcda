/* SPDX-License-Identifier: Apache-2.0 */
/* reboot.h: the rules of a rolling reboot, in addition to those of the safe drain (safe_drain.h).
 *
 * The sender asks every server for its boot ID, and then sends one request at a time. A request names the boot that it
 * ends. Its handler is still running when the server goes down, so the message is delivered again after the boot:
 *
 *   same boot:     take the turn -> wait for inhibitor locks -> drain -> reboot
 *   another boot:  undrain -> wait until the services are ready -> release the turn -> reply
 *
 * A server therefore reboots at most once for a request, and returns to service without the sender.
 *
 * The turn keeps concurrent runs to one server at a time. A lease would not outlast the reboot, so the turn is the
 * stored value of LEASE_RESTART. It expires by the wall clock. The quorum does not depend on it. */
#ifndef P2POS_DIAGNOSE_REBOOT_H
#define P2POS_DIAGNOSE_REBOOT_H

#include "proto/view/service.h"

#define REBOOT_TOPIC          "p2pos-reboot"
#define REBOOT_TIMEOUT_MS_MAX (INT64_C(24) * 3600 * 1000)

/* Times are Unix milliseconds. */
struct reboot_request {
	const char *boot_id; /* borrowed */
	bool was_drained;    /* by an operator, so the server stays drained */
	int64_t start_by_ms; /* the server does not begin to reboot later */
	int64_t ready_by_ms;
	bool is_forced; /* a service without another candidate may go down */
};

void reboot_set_deadlines(struct reboot_request *r, int64_t now_ms, int64_t timeout_ms);
json_t *reboot_encode_request(const struct reboot_request *r);
/* Refuses unknown fields, because they could be conditions. The result borrows from `json`. */
bool reboot_decode_request(json_t *json, struct reboot_request *ret);

/* The handler's reply. It borrows from the JSON. */
struct reboot_reply {
	const char *failure; /* NULL: it has succeeded */

	/* Only after a check that has succeeded. */
	const char *boot_id;
	bool is_drained, is_holder;
	bool is_forced; /* the handler knows that field of a request, and the check had it */
};

/* An invalid reply reads as a failure. */
struct reboot_reply reboot_decode_reply(const json_t *json, bool is_check);

enum reboot_action {
	REBOOT_BEGIN,
	REBOOT_TOO_LATE,
	REBOOT_RESUME,  /* an earlier attempt has drained and rebooted the server */
	REBOOT_CONFIRM, /* something else has rebooted it, so a drain is not ours to undo */
};

enum reboot_action reboot_choose_action(
	const struct reboot_request *r, const char *boot_id, bool is_first_attempt, int64_t now_ms);

enum reboot_turn { REBOOT_TURN_FREE, REBOOT_TURN_OURS, REBOOT_TURN_TAKEN, REBOOT_TURN_EXPIRED };

/* A new JSON string: "reboot UNTIL_MS PEER_ID". */
json_t *reboot_encode_turn(const char *peer_id, int64_t until_ms);
/* Unless the turn is free, `ret_owner` points into `value`. */
enum reboot_turn reboot_assess_turn(const char *value, const char *self_id, int64_t now_ms, const char **ret_owner);

/* A service of which this node is a candidate. */
struct reboot_service {
	const struct view_service *view;
	uint32_t synchronous; /* the number of PostgreSQL standbys that a commit waits for */
	bool no_promote;
};

/* Returns why the next server must not go down yet, or NULL. The text may borrow from the view. */
const char *reboot_explain_unready(const struct reboot_service *s, bool is_drained);

/* An inhibitor lock of systemd-logind. The texts are borrowed, and the lock's owner has chosen them. */
struct reboot_inhibitor {
	const char *who, *why;
	int64_t uid, pid;
};

/* Finds the first lock that blocks a shutdown. `reply` is that of logind's ListInhibitors(), as `busctl --json` prints
 * it. It may be NULL. */
bool reboot_find_inhibitor(const json_t *reply, struct reboot_inhibitor *ret);

#endif
