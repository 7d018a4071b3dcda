/* SPDX-License-Identifier: Apache-2.0 */
/* observer.h: all ARP and neighbor discovery of a service on one interface.
 *
 * It sends within one budget and records one body of evidence, from which proto/service/network decides whether an
 * address is in use, and whether the interface is cut off. It also carries the rounds of the tiebreaker. Answers from
 * this server's other ports are dropped. Only the rounds need a socket that is polled; all other answers are read when
 * they are due, so packets from the network do not wake the supervisor.
 *
 * A request that all supervisors of the interface would send is sent by one of them (shared_job.h), because its answer reaches
 * the sockets of all. For a virtual IP that is any request which the same holder answers. */
#ifndef P2POS_SUPERVISOR_ADDRESS_OBSERVER_H
#define P2POS_SUPERVISOR_ADDRESS_OBSERVER_H

#include "cli/supervisor/resource/address/packet.h"
#include "cli/supervisor/resource/address/shared_job.h"
#include "cli/supervisor/resource/resource.h"
#include "proto/service/network/announcer.h"
#include "proto/service/network/budget.h"
#include "proto/service/network/conflict.h"
#include "proto/service/network/reach.h"
#include "proto/service/network/tiebreaker.h"

/* An address that the observer asks for: a virtual IP, or that of another host. */
struct target {
	struct vip ip;
	struct evidence evidence;
	mono_t counted_at; /* the request that the last round of `reach` has used */
	struct turn turn;  /* to send that request */
	struct vip source; /* the server's own address from which to ask; size 0 if there is none */
	bool knows_source;

	/* Only for a virtual IP. */
	struct conflict conflict;
	struct announcer announcer;
	mono_t held_until; /* set by the owner: no packet claims the address from then on */
};

enum { TURN_HOLDER, TURN_TIEBREAKER, TURN_REFRESH_V4, TURN_REFRESH_V6, TURNS };

/* Only observer.c and its two clients, observer_checks.c and segment.c, change the fields. */
struct observer {
	char interface[IF_NAMESIZE];
	struct link_state link;
	struct mnl_socket *requests; /* borrowed */
	int sender;                  /* likewise */
	struct budget budget;
	struct turn turns[TURNS];

	/* The hosts of `reach` come first, then the tiebreaker, and then the virtual IPs, which are borrowed. */
	struct target hosts[REACH_HOSTS_MAX + 1];
	struct target **targets;
	size_t count;

	int listeners[2]; /* for IPv4 and IPv6; -1 while no answer is expected */
	bool is_filter_current[2];
	mono_t listened_at[2];
	struct link_macs own_macs;
	bool knows_own_macs;

	mono_t probe_at; /* of the conflict check; MONO_NEVER unless an address is being probed */
	struct reach reach;
	struct target *noted;          /* the virtual IP whose requests carry notes; may be NULL */
	struct tiebreaker *tiebreaker; /* gets what arrives; may be NULL */
};

#define OBSERVER_TIEBREAKER    REACH_HOSTS_MAX /* indexes of `targets` */
#define OBSERVER_FIRST_ADDRESS (REACH_HOSTS_MAX + 1)

struct observer *observer_new(const char *interface, struct mnl_socket *requests, int sender);
void observer_free(struct observer *o);
/* `address` is zeroed but for its `ip`, and outlives the observer. */
void observer_add_address(struct observer *o, struct target *address);
/* Call it whenever an interface or an address of the server has changed. */
void observer_set_link(struct observer *o, const struct link_state *link);

/* Sends an announcement if one is due, and returns when to call it again. */
mono_t observer_announce(struct observer *o, struct target *address, mono_t now);

/* ---- for observer_checks.c and segment.c ---- */

/* Returns NULL if no target has this address. */
struct target *observer_find_target(const struct observer *o, const struct vip *ip);
/* Replaces one of `hosts`, unless it has this address already. */
void observer_set_host(struct observer *o, size_t index, const struct vip *ip);
/* Prepares the socket for the answers about this family. Returns false if that has failed. */
bool observer_listen(struct observer *o, int family);
/* Closes the sockets that observer_listen() has not been asked for lately. */
void observer_close_unused(struct observer *o, mono_t now);
/* Records what has arrived. Returns whether a note has said that another candidate has the address. */
bool observer_receive(struct observer *o);

enum ask_kind {
	ASK_DUPLICATE, /* does any host have this virtual IP? */
	ASK_OWNER,     /* does the holder answer for this virtual IP? */
	ASK_HOST,      /* does this other host answer? */
};

/* Returns whether the request was sent. The caller accounts for the budget. `note` may be NULL. */
bool observer_ask(struct observer *o, struct target *t, enum ask_kind kind, const uint8_t *note);
/* Returns true if another supervisor sends such a request in this period. Its answer then counts for `t`. */
bool observer_share_request(struct observer *o, struct target *t, enum ask_kind kind, struct turn *turn, int64_t period_ms);

/* ---- observer_checks.c: conflicts, and a link that is dead but has a carrier ---- */

/* Reads the answers and sends the next probes of the conflict check. Returns whether it needs another round. */
bool observer_probe_conflicts(struct observer *o, const struct resource_context *context);
/* Returns true if a `conflict`, or `is_cut_off` or the `message` of `reach`, may have changed. */
bool observer_step(struct observer *o, const struct resource_context *context);
mono_t observer_deadline(const struct observer *o);

#endif
