/* SPDX-License-Identifier: Apache-2.0 */
/* explain.h: explains the state of this node, or of one peer, to an operator (`p2posctl explain`). */
#ifndef P2POS_DIAGNOSE_EXPLAIN_H
#define P2POS_DIAGNOSE_EXPLAIN_H

#include "proto/diagnose/findings.h"

/* An explanation, with one sentence per line. The first of `lines` names the cause with its numbers. The others are
 * indented, and include those about offline members. `notes` and `remedies` repeat two kinds of them without
 * indentation: remarks that are not about offline members, and what would change the state. */
struct explain {
	const char *cause;   /* static; a code for scripts, such as "quorum", "too_few_online" or "no_snapshot" */
	const char *finding; /* static; the code of the finding in the first line, or NULL */
	struct buf words;    /* the codes of all findings, one per line, the most important first */
	struct buf lines, notes, remedies;
	struct buf diagnosis, counts; /* the parts of the first line after the state; either may be empty */
	struct buf remarks;           /* the notes that are not among the problems */
	bool has_outlook; /* the last remedy only counts the voters that must come online */
};
void explain_deinit(struct explain *e);

/* Explains this node's state. The first line names the most important finding, if there is one.
 * The caller releases `ret` with explain_deinit(). */
void core_explain(const struct core *c, const struct findings *f, wall_t wall, mono_t now, struct explain *ret);
/* Explains the state of one peer, which need not be a member. */
void core_explain_peer(const struct core *c, const struct peer_id *peer, wall_t wall, mono_t now, struct explain *ret);

#endif
