/* SPDX-License-Identifier: Apache-2.0 */
/* software.h: what the databases need from their server, and replication does not copy: files and preloaded
 * libraries.
 *
 * A report has no room for their names, so the copies compare tags. A tag is the letter of its kind, followed by a hash
 * of 15 bits in digits and small letters. A collision can hide a difference, but never invents one. */
#ifndef P2POS_SERVICE_POSTGRES_SOFTWARE_H
#define P2POS_SERVICE_POSTGRES_SOFTWARE_H

#include "proto/service/postgres/prerequisites.h"

#define PG_TAG_LEN      4
#define PG_TAGS_MAX     8   /* of each kind in a report; further ones are not compared */
#define PG_PROVIDED_MAX 128 /* a copy with more counts as providing everything */

enum pg_item { PG_ITEM_MISSING = 'M', PG_ITEM_PRELOAD = 'P' };

/* The part of a status. */
struct pg_software {
	bool is_known;                               /* false before the first scan */
	char tags[3 * PG_TAGS_MAX * PG_TAG_LEN + 1]; /* 20270104-2200 sends a third kind, which is ignored */
	char missing[48]; /* the first names of that kind, for people */
	uint32_t profile; /* its digest; 0: unknown */
	char differences[144]; /* from the primary's profile */
	char collations[40];   /* the databases in which a collation has another version than the recorded one */
};

/* The result of a scan. Begin with zeros. */
struct pg_inventory {
	struct pg_software reported;
	char provided[PG_PROVIDED_MAX * PG_TAG_LEN + 1]; /* also has the tags that no database needs */
	char unlogged[128]; /* the first unlogged tables that are not empty, unless their loss is accepted */
	uint32_t database_count;
	uint32_t compared_with; /* the digest of the profile that the differences refer to; or 0 */
	bool is_incomplete;
};

void pg_inventory_add(struct pg_inventory *own, enum pg_item kind, const char *name, bool is_needed);
void pg_note_collation(struct pg_inventory *own, const char *database);
void pg_note_unlogged(struct pg_inventory *own, const char *table);
/* Does `other` need a library that this copy does not provide? */
bool pg_inventory_lacks(const struct pg_inventory *own, const struct pg_software *other, enum pg_item kind);
/* Returns the unmet prerequisites. On the primary itself, `primary` is not known. */
uint64_t pg_inventory_check(const struct pg_inventory *own, const struct pg_software *primary);
/* If a standby and the primary both have a profile, that replaces the narrower comparisons in `unmet`. */
uint64_t pg_apply_profiles(uint64_t unmet, const struct pg_software *own, const struct pg_software *primary);

#endif
