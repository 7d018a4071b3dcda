/* SPDX-License-Identifier: Apache-2.0 */
/* tiebreaker.h: lets the clients' network decide who has a virtual IP while no lease can be granted.
 *
 * It stands between the lease and the policy. The policy gets a grant from the lease or from the tiebreaker, which is a
 * host on the clients' segment, and does not notice a change from one to the other.
 *
 *   WAITING --silence--> CLAIMING --no objection--> SERVING --the policy has stopped--> WAITING
 *   WAITING --lease----> EVICTING --no other claim-^        (at once, unless a node serves without a lease)
 *
 * In every round a candidate asks for the address, with a note that has its role and priority. In every second round
 * it also asks for the tiebreaker. A node that is CLAIMING or SERVING also puts the note into its report to the
 * cluster, as a claim (tiebreaker_claims.h). A node that says LEASED does so while it sees such a claim.
 *
 * Two nodes never serve at once while either network carries their notes within a twentieth of the term. Each rule
 * holds for both networks, and a note on one of them is enough:
 *
 * 1. A node says SERVING before its deadline passes that of its lease, and the deadline is always less than a term
 *    after its last note. So a node that may answer without a lease has a current note.
 * 2. No node starts against a current note. One that has the lease gives it back, so that the serving node gets it.
 *    After two such attempts it says LEASED, which stops the other node, and waits until that note is gone. ARP is not
 *    authenticated, so on the segment it waits for a term at most, by which time rule 1 has stopped the other node.
 * 3. A node says CLAIMING a tenth of a term before it starts without a lease. Of two nodes that do so together, the
 *    second hears the first in time. The end of another node's lease must have passed, and a holder answers LEASED.
 * 4. Two nodes with leases are excluded by the lease protocol.
 * 5. The first lease after a repair can be faster than the reports. So a node that may have missed notes listens for
 *    more than a round before it uses a lease: after its start, a stall or a time without quorum, after its own lease
 *    ran out, and after the lease of a holder ran out that it could not hear on the segment anyway.
 *
 * If both networks have failed, two nodes may serve. Once one works again, the node with the weaker note stops. That
 * must not be the work of an old note: a node whose deadline has passed says UNFIT, and a claim must be confirmed.
 *
 * A report of a running service with neither a token nor a valid claim stands in for a claim under rules 2 and 3, but
 * has no end. A node with the lease therefore treats it like a note from the segment.
 *
 * A candidate without an answer from the tiebreaker is no standby, because its port may pass nothing. It still takes
 * a lease that no standby wants.
 *
 * The module is pure. The owner reports facts. Before it calls policy_next(), and again once that has returned false,
 * it calls tiebreaker_next() until that returns false. It arms a timer at tiebreaker_deadline(). */
#ifndef P2POS_SERVICE_NETWORK_TIEBREAKER_H
#define P2POS_SERVICE_NETWORK_TIEBREAKER_H

#include "proto/service/policy/policy.h"

#define TIEBREAKER_MAC_SIZE   6
#define TIEBREAKER_NOTE_SIZE  14
#define TIEBREAKER_CLAIM_SIZE 23  /* as text, with the NUL */
#define TIEBREAKER_PEERS_MAX  32  /* a further one replaces the one that was heard longest ago */
#define TIEBREAKER_ROUND_MS   500 /* at most; otherwise a quarter of the term */
/* In any second, or in any term if that is shorter. Further packets wait, and so does a start that needs one. */
#define TIEBREAKER_PACKETS_MAX 8

/* On the wire, and in the order of precedence. */
enum tiebreaker_role {
	TIEBREAKER_UNFIT,
	TIEBREAKER_LAST_RESORT, /* fails a --check, or is in backoff */
	TIEBREAKER_READY,
	TIEBREAKER_CLAIMING,
	TIEBREAKER_SERVING, /* without a lease, or beyond its end */
	TIEBREAKER_LEASED,
};

struct tiebreaker_note {
	enum tiebreaker_role role;
	bool is_failing;
	int priority;
	/* The number of an operator's stop, or 0. A candidate that has not seen it does not start without a lease. */
	uint64_t stop;
	bool misses_tiebreaker;
};
void tiebreaker_encode_note(const struct tiebreaker_note *n, uint8_t ret[TIEBREAKER_NOTE_SIZE]);
/* Returns false for anything else, such as the padding of an ordinary request. */
bool tiebreaker_decode_note(const uint8_t bytes[TIEBREAKER_NOTE_SIZE], struct tiebreaker_note *ret);

struct tiebreaker;

/* `policy` outlives it, and gets its grants and views only from here. */
struct tiebreaker *tiebreaker_new(struct policy *policy, int64_t term_ms, int priority, mono_t now);
void tiebreaker_free(struct tiebreaker *t);
void tiebreaker_set_priority(struct tiebreaker *t, int priority);
int64_t tiebreaker_round_ms(const struct tiebreaker *t);

/* ---- facts from the clients' network ---- */

/* Of two nodes with the same priority, the one with the lower MAC address comes first. */
void tiebreaker_set_mac(struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE]);
/* The tiebreaker has answered. Report what has arrived before the next round is sent. */
void tiebreaker_hear_reply(struct tiebreaker *t);
/* Another host has answered for the address, or announced it. */
void tiebreaker_hear_owner(struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE], mono_t now);
void tiebreaker_hear_note(
	struct tiebreaker *t, const uint8_t mac[TIEBREAKER_MAC_SIZE], const struct tiebreaker_note *n, mono_t now);

/* ---- facts from the cluster; each replaces the call of the same name in policy.h ---- */

/* `claims` has the detail REPORT_CLAIM_KEY of each peer of `v`, or NULL where there is none. */
void tiebreaker_set_view(struct tiebreaker *t, const struct policy_view *v, const char *const *claims, mono_t now);
void tiebreaker_hold_lease(struct tiebreaker *t, const struct policy_grant *g);
void tiebreaker_lose_lease(struct tiebreaker *t, mono_t kill_at, mono_t now);
void tiebreaker_yield_lease(struct tiebreaker *t, enum report_cause cause, bool has_successor);
/* This node waits for the lease. `held_until` is the end of its voter's promise to another node. A node that is
 * drained or no member `is_excluded`, and does not serve. */
void tiebreaker_await_lease(struct tiebreaker *t, mono_t held_until, bool is_excluded, bool lacks_quorum);
/* The owner has carried out POLICY_RELEASE. A successor with an empty id is known only from the clients' network. */
void tiebreaker_finish_release(struct tiebreaker *t, mono_t now);

/* ---- decisions ---- */

enum tiebreaker_decision_kind {
	TIEBREAKER_SEND_ROUND,     /* ask for the address with `note`, and report `claim` */
	TIEBREAKER_ASK_AGAIN,      /* for the tiebreaker alone, unless the last note could not be sent */
	TIEBREAKER_REPORT_CLAIM,   /* report `claim`, and send no packet */
	TIEBREAKER_SET_DEADLINES,  /* of the resources, to those of `grant` */
	TIEBREAKER_ANNOUNCE,       /* the addresses again, because clients may have learned another owner */
	TIEBREAKER_READ_LEASE,     /* report tiebreaker_await_lease() anew, if the daemon answers */
	TIEBREAKER_RELEASE_LEASE,  /* give it back, whatever runs, and wait for it again */
	TIEBREAKER_POLICY_CHANGED, /* only call policy_next() */
};

struct tiebreaker_decision {
	enum tiebreaker_decision_kind kind;
	struct tiebreaker_note note;
	struct policy_grant grant;
	const char *claim; /* empty if the report is to have none; valid until the next call */

	/* Of TIEBREAKER_SEND_ROUND and TIEBREAKER_ASK_AGAIN. */
	bool asks_tiebreaker; /* after the note, unless that could not be sent */
	/* The lease decides alone, and no node depends on the note. One service of an interface may send the packets
	 * for all. Idle rounds fall on the multiples of tiebreaker_round_ms(), and ask for the tiebreaker on the even
	 * ones. */
	bool is_idle;
};

struct tiebreaker_status {
	bool abstains;       /* do not compete for the lease, so that the serving node gets it */
	bool is_unreachable; /* the tiebreaker has not answered for most of a term */
	bool hears_owner;    /* another candidate has the address, with or without a lease */
	bool has_rival;      /* another candidate, `rival`, has it without a lease */
	uint8_t rival[TIEBREAKER_MAC_SIZE];
};

bool tiebreaker_next(struct tiebreaker *t, mono_t now, struct tiebreaker_decision *ret);
/* Both are as of the last call of tiebreaker_next(). */
const struct tiebreaker_status *tiebreaker_status(const struct tiebreaker *t);
mono_t tiebreaker_deadline(const struct tiebreaker *t);

#endif
