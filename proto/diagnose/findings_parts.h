/* SPDX-License-Identifier: Apache-2.0 */
/* findings_parts.h: what the files behind findings.h share. */
#ifndef P2POS_DIAGNOSE_FINDINGS_PARTS_H
#define P2POS_DIAGNOSE_FINDINGS_PARTS_H

#include "proto/base/err.h"
#include "proto/cluster/inspect.h"
#include "proto/diagnose/causes.h"
#include "proto/diagnose/findings.h"

/* Names a cause with its words, unless something speaks against it, or FINDINGS_MAX are named. */
void finding_name(struct findings *f, enum cause_id id, uint32_t signs, const struct cause_args *w);

/* Failures of the outbound proxy that keep this node from connecting. */
void findings_check_proxy(
	const struct core *c, const struct core_surroundings *a, uint32_t signs, mono_t now, struct findings *f);
/* Members that are not reached, and why. */
void way_members(const struct core *c, const struct core_surroundings *a, uint32_t signs, mono_t now,
	struct findings *f);
/* Members that are reached with losses. */
void way_losses(const struct core *c, uint32_t signs, struct findings *f);
/* Members that are reached over TCP alone because no packet of theirs comes back over UDP. */
void way_udp(const struct core *c, uint32_t signs, struct findings *f);
/* Strangers and addresses without a name, of which a newcomer hopes that they let it in. */
void way_seeds(const struct core *c, const struct addrs *seeds, const struct core_surroundings *a, uint32_t signs,
	mono_t now, struct findings *f);

#endif
