/* SPDX-License-Identifier: Apache-2.0 */
/* causes.h: the table of all possible causes of a problem, and the rule that selects among them.
 *
 * A *symptom* is an observation, never a conclusion. Each cause lists the symptoms that it requires (all must be
 * present) and those that exclude it (one is enough). Among causes that compete for the same problem, the first one in
 * the table that applies is reported. If none applies, nothing is reported.
 *
 * Texts are sentences without a full stop. In them, %p and %q stand for peer ids or names, %a for an address, %s for a
 * text, %t and %u for times, %n and %o for numbers, and %m for the number of further members, if there are any. */
#ifndef P2POS_DIAGNOSE_CAUSES_H
#define P2POS_DIAGNOSE_CAUSES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/liveness/alive.h"

enum symptom {
	/* of this node */
	SYMPTOM_CONFIGURED = 1 << 0,    /* a verified snapshot lists it */
	SYMPTOM_CONNECTED = 1 << 1,     /* at least one peer is connected */
	SYMPTOM_LOCAL_PROBLEM = 1 << 2, /* it has just stalled, or half of its connections are silent */
	SYMPTOM_STARTING = 1 << 20,     /* it has just started, and may still be loading its snapshot */
	SYMPTOM_ISOLATED = 1 << 3,      /* none of the other members is reachable */
	/* of a member, or of a bootstrap address */
	SYMPTOM_LINKED = 1 << 4,          /* a connection to it responds */
	SYMPTOM_STEADY = 1 << 5,          /* that connection has existed for a while */
	SYMPTOM_LIVES = 1 << 6,           /* there is indirect evidence that it is alive */
	SYMPTOM_RESTARTS = 1 << 7,        /* it has announced a restart */
	SYMPTOM_SILENT = 1 << 8,          /* it does not respond on its current or last connection */
	SYMPTOM_NO_REPLY = 1 << 9,        /* dials: no packet comes back */
	SYMPTOM_NO_ROUTE = 1 << 10,       /* dials: the network reports that the host is unreachable */
	SYMPTOM_REFUSED = 1 << 11,        /* dials: the host reports that the port is closed */
	SYMPTOM_STUCK = 1 << 12,          /* dials: TCP connects, but the process does not respond */
	SYMPTOM_SAME_NETWORK = 1 << 13,   /* it is on a local network, where a powered-off host is reported */
	SYMPTOM_CRASHES = 1 << 14,        /* its process has crashed repeatedly */
	SYMPTOM_SNAPSHOTS_LOST = 1 << 15, /* connections have stalled repeatedly during a snapshot transfer */
	SYMPTOM_HAS_SNAPSHOT = 1 << 16,   /* it holds the current snapshot */
	SYMPTOM_FROM_DNS = 1 << 17,       /* the address comes from a DNS TXT record */
	SYMPTOM_FROM_HOST = 1 << 21,      /* the address comes from a host name without a TXT record */
	SYMPTOM_REPEATED = 1 << 18,       /* several consecutive dials have failed */
	SYMPTOM_LONG = 1 << 19,           /* they have failed for a minute or more */
	SYMPTOM_NO_RELAY = 1 << 22,       /* it is behind NAT, and all of its relays are unreachable */
};

/* In the order of reporting: what stops the node from working, what it had to reject, faults of the node itself, faults
 * of the network, faults of other members, and finally what only costs performance. */
enum cause_id {
	CAUSE_DISK_FULL,
	CAUSE_NO_DESCRIPTORS,
	CAUSE_REMOVED,
	CAUSE_IDENTITY_CONFLICT,
	CAUSE_EQUIVOCATION,
	CAUSE_CLOCK_BEHIND,
	CAUSE_CLOCK_AHEAD,
	CAUSE_OUTDATED_KEY,
	CAUSE_OUTDATED_PROOF,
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
	/* the outbound proxy */
	CAUSE_PROXY_DOWN,
	CAUSE_PROXY_AUTH,
	CAUSE_PROXY_FORBIDS,
	CAUSE_PROXY_NO_TUNNEL,
	CAUSE_PROXY_NEEDS_DOH,
	/* the node cannot join a cluster */
	CAUSE_OTHER_PEER_ID,
	CAUSE_DNS_FAILED,
	CAUSE_NO_BOOTSTRAP,
	CAUSE_ENTRY_FIRST, /* at most one of these is reported */
	CAUSE_DNS_HOST = CAUSE_ENTRY_FIRST,
	CAUSE_STALE_DNS,
	CAUSE_ENTRY_FROZEN,
	CAUSE_ENTRY_DOWN,
	CAUSE_ENTRY_FIREWALLED,
	CAUSE_ENTRY_UNREACHABLE,
	CAUSE_ENTRY_LAST = CAUSE_ENTRY_UNREACHABLE,
	CAUSE_NO_HAIRPIN, /* accompanies one of those, because this node cannot know the address of its own router */
	/* at most one of these for each member */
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
	CAUSE_HOST_UNREACHABLE,
	CAUSE_FIREWALLED,
	CAUSE_NO_REPLY,
	CAUSE_SILENT,
	CAUSE_MEMBER_LAST = CAUSE_SILENT,
	/* problems of a working cluster */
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
	const char *word;           /* the code for scripts; several causes may share one */
	uint32_t symptoms, against; /* required and excluding bits of enum symptom */
	const char *text;
	const char *where; /* precedes the fix; NULL if the fix names the server itself */
	const char *fix;   /* what to do about it; NULL = nothing */
};

const struct cause *cause_get(enum cause_id id);

/* Whether the cause applies, given these symptoms. */
bool cause_applies(enum cause_id id, uint32_t symptoms);

/* Returns the first cause in the range that applies, or CAUSE_NONE. */
enum cause_id cause_select(enum cause_id first, enum cause_id last, uint32_t symptoms);

/* The values of the placeholders in a text. Missing ones are left out. */
struct cause_args {
	const char *i; /* the name of this node */
	const char *p, *q, *a, *s, *t, *u;
	size_t n, o;
	size_t m; /* the number of members besides the one that is named */
};
/* Formats a text with its arguments. The result is truncated to `size`. */
void cause_format(char *to, size_t size, const char *text, const struct cause_args *w);

/* Why a member counts as offline, as a clause. Returns `fallback` for LOSS_NONE. */
const char *cause_describe_loss(enum alive_loss loss, const char *fallback);
/* The same for a code from an RPC result or a stored event, where the released format is text. The daemon may be of
 * another release, so an unknown code is returned as it is. */
const char *cause_describe_loss_code(const char *code);

#endif
