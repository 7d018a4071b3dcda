/* SPDX-License-Identifier: Apache-2.0 */
/* profile.h: what must be equal on all copies, so that a client cannot tell which one is the primary.
 *
 * The profile of a copy has a line for each setting, file and name of its certificate: the character of an
 * enum pg_demand, the name, and a digest of the value. The digests have a key that only the copies know, because a
 * value may be a weak password. Copies of different releases compare profiles, so a change here can cause warnings. */
#ifndef P2POS_SERVICE_POSTGRES_PROFILE_H
#define P2POS_SERVICE_POSTGRES_PROFILE_H

#include <stdbool.h>

#include "proto/base/buf.h"

#define PG_ACCEPT_SETTING "p2pos.may_differ" /* a list of further names that may differ */
#define PG_COLLATION      "collation"        /* the name in that list for the version of a collation */
#define PG_UNLOGGED       "unlogged"         /* and for the rows of unlogged tables */
#define PG_ITEM_NAME_SIZE 160                /* a longer name is cut */

enum pg_scope {
	PG_SCOPE_SHARED, /* it is compared, and may be copied to another server */
	PG_SCOPE_SECRET, /* it is compared, but may contain a password, so its value stays on its server */
	PG_SCOPE_LOCAL,  /* it may differ */
};

/* A setting that this release does not know is never local. `is_text` is false only if pg_settings lists it with
 * another vartype than 'string'. The caller leaves out those with the context 'internal', which cannot be set. */
enum pg_scope pg_classify_setting(const char *name, bool is_text);
/* False for the local settings, and for those that the status compares by their values. */
bool pg_is_in_profile(const char *name);
/* `patterns` are separated by commas or spaces. A '*' at either end stands for any text. Case is ignored. */
bool pg_is_listed(const char *patterns, const char *name);

/* What a line of the primary's profile demands of a standby. */
enum pg_demand {
	PG_DEMAND_EQUAL = '=',   /* the same line; the standby must not have further lines of this kind either */
	PG_DEMAND_PRESENT = '+', /* the same name and value */
	PG_DEMAND_NONE = '-',
};

/* Begin with zeros, and set the key. */
struct pg_profile {
	struct buf text, accepted;
	uint8_t key[32];
};

void pg_profile_set_key(struct pg_profile *p, struct bytes secret);
/* Takes the value of PG_ACCEPT_SETTING. */
void pg_profile_accept(struct pg_profile *p, const char *patterns);
void pg_profile_add(struct pg_profile *p, enum pg_demand demand, const char *name, struct bytes value);
/* With PG_DEMAND_EQUAL, which another spelling of the same value meets too. */
void pg_profile_add_setting(struct pg_profile *p, const char *name, const char *value);
void pg_profile_deinit(struct pg_profile *p);
/* Never 0. */
uint32_t pg_digest_profile(struct bytes text);
/* Appends the names, with commas between them. `primary` may be any text. */
void pg_list_differences(struct pg_profile *own, const char *primary, struct buf *names);
/* Copies as many whole names as fit, followed by the number of the others, as in "a,b,+7". `size` is at least 16. */
void pg_shorten_list(const char *names, char *to, size_t size);

#endif
