/* SPDX-License-Identifier: Apache-2.0 */
/* reboot_steps.h: the steps of reboot_handler.c that reboot_local.c uses too. */
#ifndef P2POS_CLI_CMD_CLUSTER_REBOOT_STEPS_H
#define P2POS_CLI_CMD_CLUSTER_REBOOT_STEPS_H

#include "cli/cli.h"
#include "proto/diagnose/reboot.h"

#define REASON_SIZE 512

/* STEP_WAITING and STEP_FAILED come with a reason. */
enum step_result { STEP_DONE, STEP_WAITING, STEP_FAILED };

struct handler {
	struct cli *c;
	const char *command;
	struct reboot_request request;
	char boot_id[64], self_id[PEER_ID_TEXT_SIZE];
	bool is_first_attempt;
	bool is_drained, is_healthy; /* as of the last read_status() */
	bool is_holder;              /* of any service */
	bool may_have_drained, may_have_turn;
	bool has_waited_for_turn;
	int64_t drained_sec; /* as of the last read_status(); 0 unless it is drained */
	/* Only for a local reboot, which has no message that is delivered again after the boot. */
	int64_t local_timeout_ms;
	bool (*record_drain)(struct handler *h); /* false comes with a reason */
	json_t *result;                          /* of the last call; the next call frees it */
	struct view_error error;
	char reason[REASON_SIZE];
};

/* Reads the boot ID and the status. False comes with a reason. */
bool reboot_read_state(struct handler *h);

/* These return a new reply, as reboot_handler.h describes it. */
json_t *reboot_check(struct handler *h);
/* The shutdown ends the process, so this returns only after a failure. */
json_t *reboot_begin(struct handler *h);
/* Undrains the server, waits until it is ready, and releases the turn. */
json_t *reboot_resume(struct handler *h);

#endif
