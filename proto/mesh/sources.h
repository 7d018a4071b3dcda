/* SPDX-License-Identifier: Apache-2.0 */
/* sources.h: what is remembered of IP addresses: from where members came. The table is
 * bounded; the entry that matters least makes room. */
#ifndef P2POS_MESH_SOURCES_H
#define P2POS_MESH_SOURCES_H

#include "proto/base/clock.h"
#include "proto/multi/maddr.h"

#define SOURCES_KNOWN_MAX 1024 /* the one seen longest ago makes room */
#define SOURCES_KNOWN_SEC (7 * 24 * 3600) /* then it is a source like others */

struct source_known {
	uint8_t family, ip[16];
	bool fixed; /* of the configuration: does not age */
	wall_t seen;
};

/* Zero is empty. */
struct sources {
	struct source_known *known; /* owned, sorted by family and ip */
	size_t known_count;
};

void sources_deinit(struct sources *s);

/* A member was seen there at `seen`; `fixed` for an address of the configuration. */
void sources_note(struct sources *s, const struct maddr *a, bool fixed, wall_t seen);
bool sources_is_known(const struct sources *s, const struct maddr_ip *ip, wall_t wall);

#endif
