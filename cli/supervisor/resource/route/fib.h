/* SPDX-License-Identifier: Apache-2.0 */
/* fib.h: reads, changes and watches the kernel's routing tables over rtnetlink.
 *
 * Our routes have the protocol number FIB_PROTOCOL. An addition is exclusive, and a removal names that number, so
 * neither can affect the route of another program.
 *
 * The kernel handles a request within the system call, so nothing here waits. Functions return 0 or an errno value. */
#ifndef P2POS_SUPERVISOR_ROUTE_FIB_H
#define P2POS_SUPERVISOR_ROUTE_FIB_H

#include "cli/supervisor/resource/route/spec.h"

/* Unassigned in linux/rtnetlink.h. It must not change, or the leftovers of an earlier version would stay. */
#define FIB_PROTOCOL 178

struct mnl_socket;

struct fib_link {
	unsigned index; /* 0: there is no such interface */
	bool is_up, has_carrier;
};

struct fib_hop {
	struct route_prefix gateway;
	unsigned index; /* of the interface; 0: none */
};

/* The routes that have the same destination, metric and table as a given one. */
struct fib_survey {
	bool has_own, has_foreign;
	struct fib_hop own;
};

struct fib_events {
	bool has_route_changed; /* another program has added or removed a route with the same key */
	bool has_link_changed;  /* or an address was removed; either can remove IPv4 routes without an event */
	bool has_lost_source;   /* the source address was removed */
};

/* A socket for the requests below. NULL with errno on failure. */
struct mnl_socket *fib_open(void);
/* A socket that becomes readable when something may have happened to the route. NULL with errno on failure. */
struct mnl_socket *fib_open_events(const struct route_spec *spec);
/* Consumes the pending events, and ignores those that `requests` has caused. */
struct fib_events fib_read_events(
	struct mnl_socket *events, const struct mnl_socket *requests, const struct route_spec *spec);

int fib_read_link(struct mnl_socket *s, const char *name, struct fib_link *ret);
/* Returns the interface on whose link the address is, or 0. With `index` other than 0, only that interface counts. */
unsigned fib_find_link(struct mnl_socket *s, const struct route_prefix *address, unsigned index);
bool fib_is_local(struct mnl_socket *s, const struct route_prefix *address, unsigned index);
/* Reads the whole table, which is slow on a router with a full BGP feed. */
int fib_survey(struct mnl_socket *s, const struct route_spec *spec, struct fib_survey *ret);

/* Returns EEXIST if any route has the same key. */
int fib_add(struct mnl_socket *s, const struct route_spec *spec, const struct fib_hop *hop);
/* Succeeds if the route is not there. */
int fib_remove(struct mnl_socket *s, const struct route_spec *spec, const struct fib_hop *hop);

#endif
