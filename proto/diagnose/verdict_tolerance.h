/* SPDX-License-Identifier: Apache-2.0 */
/* verdict_tolerance.h: how many more servers may fail, as the verdict states it. */
#ifndef P2POS_DIAGNOSE_VERDICT_TOLERANCE_H
#define P2POS_DIAGNOSE_VERDICT_TOLERANCE_H

#include "proto/view/node.h"

struct verdict_tolerance {
	int64_t count;            /* failures of any server that leave the quorum and every service intact */
	json_t *text;             /* a new string, which the caller owns; JSON null on an unconfigured node */
	bool serves;              /* there is evidence of a quorum, and of every service that is not stopped */
	bool is_unknown;          /* only missing evidence keeps `count` at 0 */
	bool has_quorum_to_spare; /* more voters are online than the quorum needs */
};

struct verdict_tolerance verdict_tolerance_read(const struct view_status *status);

#endif
