/* SPDX-License-Identifier: Apache-2.0 */
/* lease_town.h: a pretend cluster that does nothing but leases, fast enough for years.
 *
 * Each machine has the daemon's own rules of proto/lease/leases.h, clocks of its own speed, a disk,
 * and a program that runs while it holds a name. Messages are late, lost and out of order; links are
 * cut, one way too; daemons and machines stop and start, are drained, sleep, get an older disk back or
 * are put back whole into an earlier state; wall clocks are set; members come and go as an admin may let
 * them. Whenever a program begins, all others are asked whether theirs still runs. */
#ifndef P2POS_TESTS_LIB_LEASE_TOWN_H
#define P2POS_TESTS_LIB_LEASE_TOWN_H

#include <stdbool.h>
#include <stdint.h>

/* One broken rule each, to see that the town notices. */
enum lease_flaw {
	LEASE_FLAW_NONE,
	LEASE_FLAW_TWO_PROMISES, /* L-01: a voter says yes while another has its promise */
	LEASE_FLAW_LATE_START,   /* L-02: a term counts from the answer instead of the question */
	LEASE_FLAW_NO_WAIT,      /* L-03: a voter that started votes at once */
	LEASE_FLAW_ANY_LIST,     /* L-04: votes under any list, members published at any time */
};

struct lease_town_opts {
	uint64_t seed;
	enum lease_flaw flaw;
	double days;       /* how long it lives */
	bool stop_at_fault; /* end at the first moment with two holders */
};

struct lease_town_tally {
	uint64_t events, faults;
	uint64_t taken, lost; /* lost: without being given back */
	uint64_t doubles;     /* moments at which a second program began */
	char first[200];      /* the first of them, in words */
};

void lease_town_live(const struct lease_town_opts *o, struct lease_town_tally *ret);

#endif
