/* SPDX-License-Identifier: Apache-2.0 */
/* causes.h: everything that can be the matter, and the one place that decides between it.
 *
 * A *sign* is something that was seen, never a conclusion. Each cause states which signs speak for it
 * (all of them must be there) and which against it (one is enough to drop it). Of causes that compete
 * for the same trouble, the first in the table that remains is named; where none remains, nothing is.
 *
 * Texts are sentences without a full stop. In them %p and %q stand for peer ids or names, %a for an address, %s for
 * a text, %t and %u for times, %n and %o for numbers, and %m for "(and of … more)" where there are. */
#ifndef P2POS_DIAGNOSE_CAUSES_H
#define P2POS_DIAGNOSE_CAUSES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum symptom {
	/* of this node */
	SYMPTOM_CONFIGURED = 1 << 0, /* a list that it has verified names it */
	SYMPTOM_CONNECTED = 1 << 1,  /* somebody is connected */
	SYMPTOM_LOCAL_PROBLEM = 1 << 2,     /* it stood still a moment ago, or half of its conns are silent at once */
	SYMPTOM_STARTING = 1 << 20,    /* it has just started: its first list may be on the way from its own disk */
	SYMPTOM_ISOLATED = 1 << 3,     /* there are others, and no way to any of them */
	/* of a member, or of an address where somebody should be */
	SYMPTOM_LINKED = 1 << 4,     /* a conn to it answers */
	SYMPTOM_STEADY = 1 << 5,     /* …and has done so for a while */
	SYMPTOM_LIVES = 1 << 6,      /* others prove that it lives */
	SYMPTOM_RESTARTS = 1 << 7,   /* it said that it restarts */
	SYMPTOM_SILENT = 1 << 8,     /* it does not answer on a conn that stands, or stood until a moment ago */
	SYMPTOM_NO_REPLY = 1 << 9,   /* dials: no packet comes back */
	SYMPTOM_NO_ROUTE = 1 << 10,  /* dials: the network says that there is no such machine */
	SYMPTOM_REFUSED = 1 << 11,   /* dials: the machine says that nobody listens */
	SYMPTOM_STUCK = 1 << 12,     /* dials: it connects, and nobody follows up */
	SYMPTOM_SAME_NETWORK = 1 << 13,      /* it is in a network of this machine: if it were off, we would be told, sooner
				   * or later */
	SYMPTOM_CRASHES = 1 << 14,      /* its process went without a goodbye, again and again */
	SYMPTOM_SNAPSHOTS_LOST = 1 << 15, /* conns come up and fall silent with a list under way, again and again */
	SYMPTOM_HAS_SNAPSHOT = 1 << 16,  /* the list arrived there */
	SYMPTOM_FROM_DNS = 1 << 17,  /* a record in DNS names the address */
	SYMPTOM_FROM_HOST = 1 << 21,  /* …or a name there without a record, as that of a host */
	SYMPTOM_REPEATED = 1 << 18,     /* dials failed several times in a row, */
	SYMPTOM_LONG = 1 << 19,      /* …and for a minute or more */
	SYMPTOM_NO_RELAY = 1 << 22,  /* it is behind NAT, and all of its relays are unreachable */
};

/* In the order of telling: what makes the node unable to work, what it was told and had to refuse, what
 * is wrong with itself, then with the way to others, then with others, at last what only costs speed. */
enum cause_id {
	CAUSE_DISK_FULL,
	CAUSE_NO_DESCRIPTORS,
	CAUSE_REMOVED,
	CAUSE_IDENTITY_CONFLICT,
	CAUSE_EQUIVOCATION,
	CAUSE_CLOCK_BEHIND,
	CAUSE_CLOCK_AHEAD,
	CAUSE_WRONG_CLUSTER_ID,
	CAUSE_WRONG_SYSTEM_KEY,
	CAUSE_SNAPSHOT_FROM_FUTURE,
	CAUSE_PROOF_BEGINS_LATER,
	CAUSE_PROOF_WAS_OVER,
	CAUSE_SIGNED_TOO_EARLY,
	CAUSE_SIGNED_TOO_LATE,
	CAUSE_LIST_REFUSED,
	CAUSE_PROOF_EXPIRED,
	CAUSE_PROOF_NOT_YET_VALID,
	/* no way into a cluster */
	CAUSE_OTHER_PEER_ID,
	CAUSE_DNS_FAILED,
	CAUSE_NO_BOOTSTRAP,
	CAUSE_ENTRY_FIRST, /* of these one is told */
	CAUSE_DNS_HOST = CAUSE_ENTRY_FIRST,
	CAUSE_STALE_DNS,
	CAUSE_ENTRY_FROZEN,
	CAUSE_ENTRY_DOWN,
	CAUSE_ENTRY_FIREWALLED,
	CAUSE_ENTRY_AWAY,
	CAUSE_ENTRY_LAST = CAUSE_ENTRY_AWAY,
	/* of these one for each member */
	CAUSE_MEMBER_FIRST,
	CAUSE_KEEPS_ENDING = CAUSE_MEMBER_FIRST,
	CAUSE_MTU_HOLE,
	CAUSE_RELAY_DOWN,
	CAUSE_PATH_CUT,
	CAUSE_MOVED,
	CAUSE_CUT_OFF,
	CAUSE_SHUT_IN,
	CAUSE_FROZEN,
	CAUSE_PEER_DOWN,
	CAUSE_AWAY,
	CAUSE_FIREWALLED,
	CAUSE_NO_REPLY,
	CAUSE_SILENT,
	CAUSE_MEMBER_LAST = CAUSE_SILENT,
	/* of what works */
	CAUSE_CHANGE_LOST,
	CAUSE_OWN_RELAY_DOWN,
	CAUSE_NARROW_PATH,
	CAUSE_PACKET_LOSS,
	CAUSE_UDP_BLOCKED,
	CAUSE_GUESTS_FULL,
	CAUSE_COUNT,
	CAUSE_NONE = CAUSE_COUNT,
};

struct cause {
	const char *word;       /* for scripts; several sentences may share one */
	uint32_t symptoms, against; /* of enum symptom */
	const char *text;
	const char *where;      /* precedes the fix; NULL if the fix names the server itself */
	const char *fix;        /* what to do about it; NULL = nothing */
};

const struct cause *cause_get(enum cause_id id);

/* Does it remain, with these signs? */
bool cause_applies(enum cause_id id, uint32_t symptoms);

/* The strongest that remains of a range; CAUSE_NONE when nothing may be named. */
enum cause_id cause_select(enum cause_id first, enum cause_id last, uint32_t symptoms);

/* What stands for the letters in a text; what is not there is left out. */
struct cause_args {
	const char *i; /* the name of this node */
	const char *p, *q, *a, *s, *t, *u;
	size_t n, o;
	size_t m; /* more than the one that is named */
};
/* Writes a text with its words; cut at `size`. */
void cause_format(char *to, size_t size, const char *text, const struct cause_args *w);

/* Why a member counts as offline, as a clause. An unknown code is returned as it is. */
const char *cause_describe_loss(const char *why);

#endif
