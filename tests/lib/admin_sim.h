/* SPDX-License-Identifier: Apache-2.0 */
/* admin_sim.h: a cluster of lease_sim.h on which admins run any command on any node, without --force or --since.
 * The exception is a reset of the voters, once no member knows them and the status asks for it.
 *
 * While time passes, it checks that no node undoes a confirmed change, that the voter sets form one chain, and that a
 * lease has one holder. admin_sim_settle() checks the outcome once all servers run and are connected.
 * WATCH=63 prints the commands and their effects. */
#ifndef P2POS_TESTS_LIB_ADMIN_SIM_H
#define P2POS_TESTS_LIB_ADMIN_SIM_H

#include "tests/lib/history_sim.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/publish_sim.h"
#include "tests/lib/town_parts.h"

/* A test fails beyond these. */
#define ADMIN_SIM_CHANGES 512
#define ADMIN_SIM_ADMINS  64
#define ADMIN_SIM_EPOCHS  256

#define ADMIN_SIM_KEYS 3 /* system keys; a further rekey does nothing */

#define ADMIN_TRACE(a, format, ...)                                                                                    \
	((a)->t->watched ? print_message("%10.3f " format "\n", (double)town_now((a)->t).ns / 1e9, __VA_ARGS__)        \
			 : (void)0)

/* Bitmaps of nodes. */
struct roles {
	unsigned members, voters;
};

struct signed_change {
	struct snapshot snapshot;
	struct roles roles;
	int parent; /* -1 for the first snapshot */
	unsigned admin;
	bool is_confirmed;
	bool is_stolen; /* signed with a stolen approver key */
};

struct admin_server {
	struct sim_publisher publisher;
	struct snapshot submitted;
	struct reset resets[ADMIN_SIM_ADMINS / RESET_REVOKED_MAX + 1]; /* that a rekey adds once it has succeeded */
	size_t reset_count;
	uint64_t revoked[ADMIN_SIM_KEYS]; /* by commands that have succeeded here, for each system key */
	struct sim_history history;
	int held; /* -1 without a snapshot */
};

struct admin_sim {
	struct lease_sim *s;
	struct town *t;
	unsigned size; /* the servers that exist, whether members or not */
	struct admin_server servers[SIM_NODES];

	struct key_pair keys[ADMIN_SIM_KEYS], admins[ADMIN_SIM_ADMINS];
	unsigned key_count, admin_count;
	uint64_t approvers, revoked; /* bitmaps of admins */

	struct signed_change changes[ADMIN_SIM_CHANGES];
	int change_count, confirmed; /* the latest confirmed change */

	uint64_t first_epoch; /* of the chain of voter sets */
	unsigned voter_sets[ADMIN_SIM_EPOCHS], epoch_count;
	bool may_start_chain; /* no voter has any state, or the operator has reset the voters */
	unsigned resets;      /* by the operator, after a stall */
};

/* Zero is empty. */
struct admin_backup {
	struct buf snapshot, revocations, records[SIM_NODES];
	struct disk rows; /* only those */
	struct snapshot_stamp floor;
	struct system_keys keys;
	struct sim_history history;
	int held;
};

/* ---- admin_sim.c ---- */

/* The first `founders` servers are the voters. The others run and wait to be added. */
struct admin_sim *admin_sim_new(uint64_t seed, unsigned size, unsigned founders);
void admin_sim_free(struct admin_sim *a);
void admin_sim_run(struct admin_sim *a, int64_t ms);
unsigned admin_sim_draw(struct admin_sim *a, unsigned below);
/* `nodes` is not empty. */
unsigned admin_sim_draw_node(struct admin_sim *a, unsigned nodes);

bool admin_sim_is_idle(const struct admin_sim *a, unsigned node);
bool admin_sim_keeps(const struct admin_sim *a, int change, int confirmed);
/* These need a running node. The first returns a bitmap of admins, the second an index into `keys`. */
uint64_t admin_sim_read_revoked(const struct admin_sim *a, unsigned node);
unsigned admin_sim_find_key(const struct admin_sim *a, unsigned node);

void admin_sim_power_off(struct admin_sim *a, unsigned node);
void admin_sim_back_up(const struct admin_sim *a, unsigned node, struct admin_backup *b);
/* The server must be off, and stays off. */
void admin_sim_restore(struct admin_sim *a, unsigned node, const struct admin_backup *b);
void admin_backup_deinit(struct admin_backup *b);

/* ---- admin_sim_commands.c ---- */

struct admin_order {
	unsigned admin;
	struct roles roles;
	bool omits_link;
	int64_t ahead_sec; /* the signer's clock against that of the node */
};

unsigned admin_sim_add_admin(struct admin_sim *a, bool is_approver);
/* Adds the system keys that the node lacks. */
void admin_sim_add_keys(struct admin_sim *a, unsigned node);

/* Each needs an idle node with a snapshot. The command may be refused, or go on while time passes. */
void admin_sim_change(struct admin_sim *a, unsigned node, const struct admin_order *order);
void admin_sim_confirm(struct admin_sim *a, unsigned node);
void admin_sim_revoke(struct admin_sim *a, unsigned node, unsigned admin);
void admin_sim_recover(struct admin_sim *a, unsigned node, unsigned admin);
/* Makes the newest system key current. */
void admin_sim_rekey(struct admin_sim *a, unsigned node, unsigned admin);
/* `member re-sign --force` */
void admin_sim_reset_voters(struct admin_sim *a, unsigned node, unsigned admin);
/* A stolen key signs on any base, and pushes the snapshot. The daemon orders it like any other. */
void admin_sim_push(struct admin_sim *a, unsigned node, int base, const struct admin_order *order);

/* ---- admin_sim_outcome.c ---- */

/* Starts and connects all servers, and corrects their clocks. */
void admin_sim_end_faults(struct admin_sim *a);
/* Ends the faults and checks the outcome. Afterwards, all members have the confirmed membership. */
void admin_sim_settle(struct admin_sim *a);

#endif
