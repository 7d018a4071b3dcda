/* SPDX-License-Identifier: Apache-2.0 */
/* warnings.h: tells an operator that a term is too short for this network, and which term would hold. */
#ifndef P2POS_LEASE_WARNINGS_H
#define P2POS_LEASE_WARNINGS_H

#include "proto/lease/leases.h"

#define LEASE_LOSSES_REPORTED   3       /* in a series */
#define LEASE_LOSSES_APART_MS   3600000 /* a series ends after so long without a loss */
#define LEASE_SLOW_AFTER_MS     5000    /* of round trips near the limit, until the warning begins */
#define LEASE_SLOW_FORGOTTEN_MS 30000   /* without one, until it ends */

enum lease_warning_kind { LEASE_WARNING_LOSSES, LEASE_WARNING_SLOW, LEASE_WARNING_COUNT };

struct lease_warning {
	const char *type; /* of the alert; static */
	char name[LEASE_NAME_SIZE];
	mono_t since;
	int64_t term_ms; /* that would hold; 0 if none would */
	char text[256];
};

/* The leases of a node share their network, so it has at most one warning of each kind. That names the first lease. */
bool leases_find_warning(const struct leases *l, enum lease_warning_kind kind, mono_t now, struct lease_warning *ret);

#endif
