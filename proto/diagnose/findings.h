/* SPDX-License-Identifier: Apache-2.0 */
/* findings.h: what lies behind a node's state or threatens it, the most telling first (features.md
 * N-08). Pure: the core's tables and what the owner sees around them go in, sentences come out. */
#ifndef P2POS_DIAGNOSE_FINDINGS_H
#define P2POS_DIAGNOSE_FINDINGS_H

#include "proto/cluster/core.h"
#include "proto/diagnose/causes.h"

/* What only the owner can see. All zero: nothing is known of it. */
struct core_alert {
	const char *code;
	const char *text; /* of a CORE_ALERT */
	wall_t at;
};
struct core_network {
	struct maddr_ip ip; /* an address of this machine */
	uint8_t bits;       /* of it are the network's */
};
struct proxy_health;
struct core_surroundings {
	const struct core_network *networks; /* of this machine's interfaces */
	size_t network_count;
	size_t bootstrap_entries; /* of init_connections */
	const char *dns_failed;   /* a name of them that gave no answer; NULL = none */
	int dns_err;
	const char *doh_fault;    /* what the last question over HTTPS came to; "" or NULL: nothing is wrong */
	const char *dns_host; /* a name of them without a TXT record, taken for a host's; NULL = none */
	const struct proxy_health *proxy; /* NULL if no proxy is configured */
	const char *proxy_url;
	const char *txt_skipped; /* a proxied bootstrap name whose TXT records need DoH, which is off; or NULL */
	bool is_disk_full;
	bool lacks_system_key;           /* a member has refused this node's invitation for that reason */
	wall_t starved_at;               /* out of descriptors then; WALL_ZERO = never */
	const struct core_alert *alerts; /* newest first */
	size_t alert_count;
};

#define FINDINGS_MAX      16  /* the least telling ones beyond are left out */
#define FINDING_TEXT_SIZE 448 /* a longer sentence is cut */

struct finding {
	enum cause_id id;
	const char *cause;              /* a fixed word for scripts; static */
	char text[FINDING_TEXT_SIZE];   /* a clause without a full stop */
	char remedy[FINDING_TEXT_SIZE]; /* "" = none */
};

struct findings {
	const char *self; /* what the remedies call this node; borrowed from the core */
	size_t count;
	struct finding list[FINDINGS_MAX];
};

/* Looks at everything. `around` may be NULL: then only the core's own tables speak. */
void findings_make(const struct core *c, const struct core_view *v,
	const struct core_surroundings *around, wall_t wall, mono_t now, struct findings *ret);

#endif
