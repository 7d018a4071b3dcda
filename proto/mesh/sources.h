/* SPDX-License-Identifier: Apache-2.0 */
/* sources.h: what is remembered of IP addresses: from where members came, and how many
 * signatures were checked for each lately. Both tables are bounded; the entry that matters
 * least makes room. */
#ifndef P2POS_MESH_SOURCES_H
#define P2POS_MESH_SOURCES_H

#include "proto/base/bucket.h"
#include "proto/base/clock.h"
#include "proto/multi/maddr.h"

#define SOURCES_KNOWN_MAX 1024 /* the one seen longest ago makes room */
#define SOURCES_KNOWN_SEC (7 * 24 * 3600) /* then it is a source like others */

/* Signatures that strangers make us check: so many of one source, and of all together. */
#define SOURCES_CHECK_BURST  20  /* */
#define SOURCES_CHECK_MS     250 /* */
#define SOURCES_CHECKS_BURST 20  /* */
#define SOURCES_CHECKS_MS    50  /* */
/* More than can have used any of their burst, by the rate of all: whoever makes room had all of it. */
#define SOURCES_CHECKED_MAX 128
#define SOURCES_IP6_BYTES   7 /* a /56 */

struct source_known {
	uint8_t family, ip[16];
	bool fixed; /* of the configuration: does not age */
	wall_t seen;
};

struct source_checked {
	uint8_t family, ip[16];
	struct bucket rate;
};

/* Zero is empty. */
struct sources {
	struct source_known *known; /* owned, sorted by family and ip */
	size_t known_count;
	struct source_checked *checked; /* owned; SOURCES_CHECKED_MAX, NULL before the first check */
	struct bucket checks; /* of all */
};

void sources_deinit(struct sources *s);

/* A member was seen there at `seen`; `fixed` for an address of the configuration. */
void sources_note(struct sources *s, const struct maddr *a, bool fixed, wall_t seen);
bool sources_is_known(const struct sources *s, const struct maddr_ip *ip, wall_t wall);

/* May one more signature from there be checked? 0: yes, and it counts. Else the milliseconds after
 * which to ask again. */
int64_t sources_check(struct sources *s, const struct maddr *a, mono_t now);

#endif
