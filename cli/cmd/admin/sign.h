/* SPDX-License-Identifier: Apache-2.0 */
/* sign.h: from a draft to a signed snapshot, in this process, without daemon and network. */
#ifndef P2POS_CLI_CMD_SIGN_H
#define P2POS_CLI_CMD_SIGN_H

#include <jansson.h>
#include <stdio.h>

#include "cli/local/secret.h"
#include "proto/p2pos/draft.h"

/* Reads a draft from a file ("@FILE", a bare name, or "-"). 0 or the exit code. */
int draft_read(struct cli *c, const char *where, struct draft *ret);

/* A draft from the result of member.plan. */
int draft_from_plan(struct cli *c, const json_t *plan, struct draft *ret);

/* Signs with --admin-key. `issued_at` is now, or just after the base when that is later; a clock that
 * stands well before the base is refused (features.md N-15). 0 or the exit code. */
int draft_sign(struct cli *c, const struct draft *d, struct snapshot *ret);
/* The same for several drafts. `a` starts as zero and is read at the first call; the caller erases it. */
int draft_sign_as(struct cli *c, const struct draft *d, struct admin *a, struct snapshot *ret);
int draft_read_admin(struct cli *c, const struct draft *d, struct admin *a);

/* Plans (parameters of member.plan), asks, signs and publishes (cmd_change.c). Returns the exit code. */
int change_members(struct cli *c, json_t *take_params);

/* Does the node still hold the list that this one was made from? 0, or the exit code after telling who
 * changed it, and what would be lost; `hint`: what to do then (cmd_merge.c). */
int change_check_base(struct cli *c, const json_t *list, const char *hint);

/* Hands a signed list to the node, and prints what became of it (cmd_change.c). `expect` (may be NULL):
 * the hash of the list that must be in force. */
int publish_list(struct cli *c, json_t *take_snapshot, const char *expect);
/* Prints the result of member.publish for a change whose effect was already shown. */
int publish_show_result(struct cli *c, json_t *take_result);

/* Who comes and goes, and what becomes of the majority, of the result of member.plan (cmd_change.c). */
void change_show_effect(FILE *to, const json_t *plan);
/* The part of it that needs no daemon, without the last newline. */
void change_show_difference(FILE *to, const json_t *plan);

#endif
