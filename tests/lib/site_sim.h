/* SPDX-License-Identifier: Apache-2.0 */
/* site_sim.h: the tiebreaker and the failover policy on real leases, on two networks that fail separately.
 * The clients' segment carries frames, and the cluster's network carries leases and reports.
 *
 * Checked after every step:
 * - A machine begins to answer beside another only if both networks have just failed between them.
 * - Two machines answer for the address only if both networks failed between them within the last term and a bit.
 * - A machine says that it serves only while its deadline or its lease lasts, or as it begins.
 * - A machine answers only under a lease, or within a term of a reply from the tiebreaker.
 * - A machine sends at most TIEBREAKER_PACKETS_MAX requests in any second. */
#ifndef P2POS_TESTS_LIB_SITE_SIM_H
#define P2POS_TESTS_LIB_SITE_SIM_H

#include "proto/service/tiebreaker.h"
#include "tests/lib/lease_sim.h"

#define MACHINES 3
#define TERM_MS  1000
#define STEP_MS  10 /* also the delay of a frame */
#define INBOX    64 /* a frozen supervisor's socket drops further frames */
#define NODE(i)  (1u << (i))

#define OFFLINE_MS   2000 /* a silent member still counts as online for so long */
#define RESEND_MS    250  /* at most: after a repair, reports flow later than leases */
#define DEAD_PORT(i) (2 + (i)) /* a side on which the machine is alone: its port has a carrier and passes nothing */

struct frame {
	enum { FRAME_NOTE, FRAME_OWNER, FRAME_REPLY } kind;
	uint8_t mac[TIEBREAKER_MAC_SIZE], note[TIEBREAKER_NOTE_SIZE];
	int64_t sent_ms;
};

struct sim_report {
	enum report_state state;
	uint64_t token;
	char claim[TIEBREAKER_CLAIM_SIZE];
};

/* What a daemon knows of another member. */
struct member {
	struct sim_report report;
	int64_t online_until_ms, flows_from_ms;
	bool has_sent_records; /* since it came online */
};

struct machine {
	struct policy *policy; /* NULL while the machine is off */
	struct tiebreaker *tiebreaker;
	int priority;
	bool has_lease, has_address;
	struct policy_order order;
	mono_t kill_at, lease_end;
	int64_t reply_ms;
	mono_t sent_at[TIEBREAKER_PACKETS_MAX]; /* newest first */
	struct frame inbox[INBOX];
	size_t frame_count;
	struct sim_report report; /* the last report that its daemon got */
	char claim[TIEBREAKER_CLAIM_SIZE];
	struct member members[MACHINES];
	bool has_answered; /* in the previous step */

	unsigned side;    /* fault: frames pass only within a side of the segment */
	bool fails_check; /* fault */
	int64_t asks_from_ms; /* fault: it does not ask for the lease before */
	bool is_old;      /* it sends no claims, like an earlier release */
	bool is_stalled;  /* fault: the supervisor is frozen, and its daemon is not */
};

struct site {
	struct lease_sim *s;
	uint64_t seed;
	unsigned count;
	struct machine machines[MACHINES];
	int64_t now_ms;
	int64_t lost_ms[MACHINES][MACHINES], cut_ms[MACHINES][MACHINES]; /* the last failure of each network */
	int64_t gap_ms, overlap_ms; /* in total */
	unsigned starts, busy_rounds;
	bool shares_idle_rounds;

	unsigned sides_with_tiebreaker; /* fault: a mask */
	unsigned loss_percent;          /* fault */
	bool strips_notes;              /* fault */
};

extern struct site *site; /* between site_start() and site_end() */

/* Ends the previous site, and returns the owner. The priority of a machine is its number times `priority_step`. */
unsigned site_start(uint64_t seed, unsigned count, int priority_step);
int site_end(void **state);
void site_run(int64_t ms);

void site_power_on(unsigned i);
void site_power_off(unsigned i);
void site_cut_cluster(void);
/* Also starts and wakes every machine. */
void site_repair_cluster(void);
void site_repair(void);

mono_t site_read_clock(unsigned i);
bool site_answers(unsigned i);
/* Returns -1 unless exactly one machine answers. */
int site_find_owner(void);
void site_reset_counts(void);
/* No gap, no second owner and no start since site_reset_counts(). */
void site_expect_undisturbed_service(void);
void site_expect_leased_owner(void);

/* ---- site_sim_network.c, for site_sim.c ---- */

void site_send_round(unsigned i, const struct tiebreaker_decision *d);
void site_ask_tiebreaker(unsigned i);
void site_receive_frames(unsigned i);
void site_carry_reports(void);
/* For how long has one of the networks worked between the two? */
int64_t site_measure_contact_ms(unsigned i, unsigned k);

#endif
