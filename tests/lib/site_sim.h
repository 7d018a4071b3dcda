/* SPDX-License-Identifier: Apache-2.0 */
/* site_sim.h: the tiebreaker and the failover policy on real leases, in servers with several ports.
 * The clients' segment carries frames. Leases and reports take any segment that the cluster uses.
 *
 * Checked after every step:
 * - A machine begins to answer beside another only if all networks have just failed between them.
 * - Two machines answer for the address only if all networks failed between them within the last term and a bit.
 * - A machine says that it serves only while its deadline or its lease lasts, or as it begins.
 * - A machine answers only under a lease, or within a term of a reply from the tiebreaker.
 * - A machine sends at most TIEBREAKER_PACKETS_MAX requests in any second. */
#ifndef P2POS_TESTS_LIB_SITE_SIM_H
#define P2POS_TESTS_LIB_SITE_SIM_H

#include "proto/service/candidate/candidate.h"
#include "tests/lib/lease_sim.h"

#define MACHINES 3
#define TERM_MS  1000
#define STEP_MS  10 /* also the delay of a frame */
#define INBOX    64 /* a frozen supervisor's socket drops further frames */
#define NODE(i)  (1u << (i))

#define FAILBACK_MS  2000 /* if the site has a failback */
#define OFFLINE_MS   2000 /* a silent member still counts as online for so long */
#define RESEND_MS    250  /* at most: after a repair, reports flow later than leases */

enum segment { SEGMENT_CLIENTS, SEGMENT_BACKEND };

enum port_index {
	PORT_ADDRESS, /* on the clients' segment; the supervisor sends and listens there */
	PORT_SECOND,  /* on the same switch, if the machine has one; its kernel answers for the address there too */
	PORT_BACKEND,
	PORTS,
};

struct port {
	unsigned side; /* fault: packets pass only within a side of the segment */
	bool is_dead;  /* fault: it has a carrier, and passes nothing */
};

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
	struct candidate *candidate; /* NULL while the machine is off */
	const struct policy_status *status;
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

	struct port ports[PORTS];
	bool has_second_port;
	bool fails_check; /* fault */
	int64_t asks_from_ms; /* fault: it does not ask for the lease before */
	bool omits_claims;    /* fault: its reports carry no claims */
	bool is_stalled;  /* fault: the supervisor is frozen, and its daemon is not */
};

struct site {
	struct lease_sim *s;
	unsigned count;
	struct machine machines[MACHINES];
	int64_t now_ms;
	int64_t lost_ms[MACHINES][MACHINES], cut_ms[MACHINES][MACHINES]; /* the last failure of each network */
	int64_t gap_ms, overlap_ms; /* in total */
	unsigned starts, busy_rounds;
	bool shares_idle_rounds;
	bool has_failback; /* for the machines that start from now on */

	unsigned cluster_segments;      /* a mask */
	bool is_blocked[MACHINES][MACHINES]; /* fault: a firewall drops the cluster's traffic */
	unsigned sides_with_tiebreaker; /* fault: a mask */
	unsigned loss_percent;          /* fault */
	unsigned lost_requests;         /* fault: so many of the next requests for the tiebreaker are lost */
	bool strips_notes;              /* fault */
};

extern struct site *site; /* between site_start() and site_end() */

/* Ends the previous site, and returns the owner. The priority of a machine is its number times `priority_step`. */
unsigned site_start(uint64_t seed, unsigned count, int priority_step);
int site_end(void **state);
void site_run(int64_t ms);

void site_power_on(unsigned i);
void site_power_off(unsigned i);
/* Blocks the cluster's traffic between these machines and the others, until site_heal(). */
void site_partition(unsigned mask);
void site_heal(void);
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
/* Applies the state of the ports and the firewall. */
void site_update_links(void);
void site_carry_reports(void);
/* For how long has one of the networks worked between the two? */
int64_t site_measure_contact_ms(unsigned i, unsigned k);

#endif
