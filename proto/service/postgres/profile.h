/* SPDX-License-Identifier: Apache-2.0 */
/* profile.h: which settings must be equal on all copies, so that a client cannot tell which one is the primary. */
#ifndef P2POS_SERVICE_POSTGRES_PROFILE_H
#define P2POS_SERVICE_POSTGRES_PROFILE_H

#include <stdbool.h>

enum pg_scope {
	PG_SCOPE_SHARED, /* it is compared, and may be copied to another server */
	PG_SCOPE_SECRET, /* it is compared, but may contain a password, so its value stays on its server */
	PG_SCOPE_LOCAL,  /* it may differ */
};

/* The settings that may differ, for the manual. A '*' at either end of a name stands for any text. */
struct pg_local_settings {
	const char *purpose, *names;
};
extern const struct pg_local_settings pg_local_settings[]; /* ended by zeros */

/* A setting that this release does not know is never local. `is_text` is false only if pg_settings lists it with
 * another vartype than 'string'. The caller leaves out those with the context 'internal', which cannot be set. */
enum pg_scope pg_classify_setting(const char *name, bool is_text);

#endif
