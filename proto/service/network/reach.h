/* SPDX-License-Identifier: Apache-2.0 */
/* reach.h: decides which candidate is cut off from the clients' network while its interface still has a carrier.
 *
 * Each standby asks for the virtual IP once a second, on the interface of that address. Silence shows that the segment
 * is split, but not which side has the clients. The candidates settle that with messages in their reports:
 *
 *   standby  silent TOKEN [HOST...]  The virtual IP does not answer. These hosts of a `lost` message do.
 *   holder   works TOKEN HOST...     Its gateway answers or, if it has none, these neighbors do.
 *   holder   lost TOKEN HOST...      Its gateway does not answer. Neighbors are listed only if none of them answers.
 *   standby  hears TOKEN             The virtual IP answers, although the holder has sent `lost`.
 *
 * TOKEN is the holder's fencing token, and a gateway has the prefix `*`. The holder is cut off if a standby reaches a
 * host that the holder has lost. Only the gateway outweighs a standby that still hears the holder. Silence alone thus
 * never moves a service, and neither does a candidate of an earlier release, which sends no message.
 *
 * A node stays cut off as a standby, so that the service does not return to it. That ends when it hears the other side
 * again, or when the service has had no holder for REACH_VACANT_MS.
 *
 * The module is pure. Probes are sent in rounds, and rounds are counted rather than time, so a stall is no evidence.
 * Neither is a probe for which the packet budget had no room.
 *
 * A full port delays answers beyond their round. Such an answer still counts, and excuses the next probe, whose answer
 * will probably be late too. */
#ifndef P2POS_SERVICE_NETWORK_REACH_H
#define P2POS_SERVICE_NETWORK_REACH_H

#include "proto/service/policy/policy.h"

#define REACH_HOSTS_MAX 4   /* further neighbors are not asked */
#define REACH_HOST_SIZE 46  /* an IP address as text */
#define REACH_TEXT_SIZE 128 /* of a message; hosts that do not fit are left out */

#define REACH_PERIOD_MS  1000 /* between rounds while nothing changes */
#define REACH_ANSWER_MS  100  /* the length of a round */
#define REACH_SILENT     3    /* unanswered probes in a row, after which a standby reports the virtual IP */
#define REACH_LOST       2    /* the same for a host */
#define REACH_CONFIRM    6    /* rounds for which the evidence must last before a node is cut off */
#define REACH_REFRESH_MS 10000
#define REACH_VACANT_MS  3000

enum reach_role {
	REACH_IDLE,    /* neither of the next two */
	REACH_HOLDER,  /* this node has the address */
	REACH_STANDBY, /* another node holds the service */
};

enum reach_kind { REACH_NONE, REACH_SAYS_SILENT, REACH_SAYS_HEARS, REACH_SAYS_WORKS, REACH_SAYS_LOST };

struct reach_host {
	char address[REACH_HOST_SIZE];
	bool is_gateway;

	/* Private. */
	bool is_probed, has_answer; /* in the current round */
	bool is_overdue;  /* the round of its last probe has ended, and no answer has been counted since */
	bool is_excused;  /* its next probe does not count as a miss */
	bool is_reached;  /* it answered one of the last REACH_LOST probes */
	bool was_reached; /* ever */
	bool is_claimed;  /* a standby on another node reaches it */
	unsigned misses;
};

struct reach_view {
	enum reach_role role;
	uint64_t token;                         /* of the holder */
	bool is_held;                           /* some node has the lease, and may be stopping or electing */
	const char *messages[POLICY_PEERS_MAX]; /* of the other candidates; malformed ones are ignored */
	size_t count;
};

/* Zeroed is idle. */
struct reach {
	bool is_cut_off;
	char message[REACH_TEXT_SIZE]; /* for this node's report; may be empty */

	/* A round asks for the virtual IP if the role is REACH_STANDBY, and for the first `asked_count` hosts. */
	enum reach_role role;
	struct reach_host hosts[REACH_HOSTS_MAX];
	size_t asked_count;
	bool knows_holder; /* the virtual IP has answered under this token */

	/* Private. */
	uint64_t token;
	size_t count;
	struct reach_host vip;
	enum reach_kind holder_says, list_kind; /* now, and when it last named hosts */
	bool is_asked, is_heard;                /* another standby says `silent`, or `hears` */
	bool is_in_round;
	bool is_repeated; /* this round began so soon after the last that an answer may belong to an earlier probe */
	size_t first_probe; /* of the next round: where the packet budget ended the last one */
	unsigned confirmations;
	mono_t began_at, round_at, refresh_at;
	mono_t vacant_since; /* MONO_NEVER while the service is held */
};

void reach_set_view(struct reach *r, const struct reach_view *v, mono_t now);

/* Call reach_set_neighbors() before reach_step() if this returns true. */
bool reach_needs_neighbors(const struct reach *r, mono_t now);
/* The gateway of the interface, if any, and then the neighbors that were seen last. */
void reach_set_neighbors(struct reach *r, const struct reach_host *hosts, size_t count, mono_t now);

/* `address` is that of a host, or NULL for the virtual IP. An answer may be noted again until the next probe. */
void reach_note_answer(struct reach *r, const char *address);
/* Call it at reach_deadline(), after noting the answers. Returns true if a round begins. */
bool reach_step(struct reach *r, mono_t now);
/* Sends the probes of that round. `probe` gets an address like reach_note_answer(), and returns false if it has not asked. */
void reach_send_round(struct reach *r, bool (*probe)(void *arg, const char *address), void *arg);
mono_t reach_deadline(const struct reach *r);
/* The interface has no carrier, which is handled elsewhere. Forgets all evidence. */
void reach_cancel_round(struct reach *r, mono_t now);
/* True for a standby whose last round was answered, and which asks for nothing but the virtual IP. */
bool reach_is_answered(const struct reach *r);

#endif
