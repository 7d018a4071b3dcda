/* SPDX-License-Identifier: Apache-2.0 */
/* prerequisites.h: what a copy needs in order to serve. `setup`, `verify`, the driver and the guide share it.
 *
 * An unmet prerequisite never stops a primary, and never keeps the last copy from taking over. */
#ifndef P2POS_SERVICE_POSTGRES_PREREQUISITES_H
#define P2POS_SERVICE_POSTGRES_PREREQUISITES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PG_REWIND_FUNCTIONS                                                                                            \
	"pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text), "                  \
	"pg_read_binary_file(text, bigint, bigint, boolean)"

/* The position is the bit on the wire, so new ones go last. */
enum pg_need {
	PG_NEED_COMMIT,
	PG_NEED_ROLE_COMMIT,
	PG_NEED_REPLIES,
	PG_NEED_NO_NAMES,
	PG_NEED_FSYNC,
	PG_NEED_HINTS,
	PG_NEED_FULL_PAGES,
	PG_NEED_KEPT_WAL,
	PG_NEED_WAL_LEVEL,
	PG_NEED_SENDERS,
	PG_NEED_HOT_STANDBY,
	PG_NEED_NO_DELAY,
	PG_NEED_NO_TRIGGER,
	PG_NEED_NO_SLOT_NAME,
	PG_NEED_CONNINFO,
	PG_NEED_LISTEN,
	PG_NEED_VIRTUAL_IP,
	PG_NEED_LOGIN,
	PG_NEED_VALID_FILES,
	PG_NEED_MANUAL_START,
	PG_NEED_REPLICATION,
	PG_NEED_REWIND_LOGIN,
	PG_NEED_REWIND_GRANT,
	PG_NEED_REWIND_FILES,
	PG_NEED_SAME_PORT,
	PG_NEED_SAME_RULES,
	PG_NEED_SSL,
	PG_NEED_LOGICAL,
	PG_NEED_ARCHIVING,
	PG_NEED_SLOTS,
	PG_NEED_CONNECTIONS,
	PG_NEED_FREE_SENDER,
	PG_NEED_SAME_FILES,
	PG_NEED_FILES,
	PG_NEED_PRELOAD,
	PG_NEED_WRITABLE,
	PG_NEED_COMMIT_TIMES,
	PG_NEED_SAME_SETTINGS,
	PG_NEED_DATABASES,
	PG_NEED_COLLATIONS,
	PG_NEED_PASSWORD,
	PG_NEED_NO_OLD_SLOT,
	PG_NEED_LOGGED,
	PG_NEED_OWN_LIMITS,
	PG_NEED_START,
	PG_NEED_STANDBY_LIMITS,
	PG_NEEDS,
};

#define PG_CHECKED_MS 7000 /* a report shows a changed file after this time: 5 s between checks, and two ticks */

#define PG_BIT(need) (UINT64_C(1) << (need))

/* Each includes those before it. */
enum pg_effect {
	PG_EFFECT_WARNING,
	PG_EFFECT_NO_MOVE,
	PG_EFFECT_LAST_RESORT, /* in a failover; but only a warning unless the primary is known to meet it */
};

/* What `setup` does about it. */
enum pg_remedy {
	PG_REMEDY_BY_HAND, /* nothing, because the fix needs a decision */
	PG_REMEDY_RELOAD,  /* it sets `value` */
	PG_REMEDY_RESTART, /* likewise */
	PG_REMEDY_STEP,    /* it has a step of its own */
};

struct pg_virtual_ip {
	const char *text; /* the argument of --address */
	bool is_bindable; /* a server can listen on it while another machine has it */
};

/* What the right value of a setting depends on. */
struct pg_site {
	bool is_synchronous, has_checksums;
	bool is_new; /* the service is being added, which applies the files, so only those count */
	size_t copy_count;
	const struct pg_virtual_ip *ips;
	size_t ip_count;
};

struct pg_prerequisite {
	enum pg_effect effect;
	const char *problem, *fix;
	const char *setting; /* NULL: no single setting decides it */
	bool (*accepts)(const struct pg_site *site, const char *value);
	bool is_relative;     /* a standby needs it only if the primary has it */
	bool may_be_intended; /* `service add` only warns */
	enum pg_remedy remedy;
	const char *value; /* as in postgresql.conf */
};

const struct pg_prerequisite *pg_prerequisite(enum pg_need need);
/* The text to append to the fix; empty if `setup` does not help. */
const char *pg_advise_setup(enum pg_need need);

/* What a copy has found out about itself. It is part of its status. */
struct pg_checks {
	bool is_known;   /* false before the first check */
	uint64_t unmet;  /* PG_BIT() of each */
	uint64_t absent; /* the relative ones that this copy does not have */
	uint32_t slots;  /* a hash of the names of its usable failover slots; 0: it has none */
};

/* Notes a value that a setting has or will have, in any spelling that PostgreSQL accepts. */
void pg_check_setting(struct pg_checks *c, const struct pg_site *site, const char *name, const char *value);
/* For a value of listen_addresses. */
bool pg_is_loopback_only(const char *list);
/* Returns the prerequisites that a standby does not meet because it differs from the primary. */
uint64_t pg_compare_checks(const struct pg_checks *standby, const struct pg_checks *primary);
/* Returns those of `unmet` that have at least this effect. */
uint64_t pg_select_unmet(uint64_t unmet, enum pg_effect effect);
/* Returns those that make a standby of this primary no target for a move. */
uint64_t pg_select_unfit(uint64_t unmet, const struct pg_checks *primary);
/* The problem of the first one; NULL if this release knows none of them. */
const char *pg_describe_unmet(uint64_t unmet);

#endif
