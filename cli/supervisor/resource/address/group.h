/* SPDX-License-Identifier: Apache-2.0 */
/* group.h: what the virtual IPs of one service share: the sockets, the survey of the server, an observer for each
 * interface, and the fence. So 256 addresses need as many sockets, tables and waits as one.
 *
 * Only address.c, segment.c and ../overlaps.c use the fields. Functions return 0 or an errno value. */
#ifndef P2POS_SUPERVISOR_ADDRESS_GROUP_H
#define P2POS_SUPERVISOR_ADDRESS_GROUP_H

#include "cli/supervisor/resource/address/argument.h"
#include "cli/supervisor/resource/address/fence.h"
#include "cli/supervisor/resource/address/observer.h"
#include "proto/service/definition/definition.h"

#define CUTOFF_INTERFACES_MAX 3 /* a report has room for no more; others are only watched for their carrier */

struct group_interface {
	struct observer *observer;
	size_t first; /* the index of its first address, which is the one that the cut-off check asks for */
};

struct address_group {
	const struct resource_context *context;
	struct mnl_socket *requests;
	struct mnl_socket *events; /* NULL before the claim */
	int sender;                /* packet socket; -1 until the first address is added */
	struct fence *fence;       /* NULL without nftables, and before the claim */
	int inherited;             /* see fence_opts */
	int fence_support[2];      /* the result of fence_check_support() for IPv4 and IPv6; -1 until it is known */

	/* One element per address. After a survey or a round of probes, each resource is due. */
	struct resource *resources[DEFINITION_ADDRESSES_MAX];
	struct vip ips[DEFINITION_ADDRESSES_MAX];
	struct observer *observers[DEFINITION_ADDRESSES_MAX];
	struct target *targets[DEFINITION_ADDRESSES_MAX];
	struct link_state links[DEFINITION_ADDRESSES_MAX];
	struct address_survey surveys[DEFINITION_ADDRESSES_MAX];
	size_t count;

	struct group_interface interfaces[DEFINITION_ADDRESSES_MAX];
	size_t interface_count;

	uint64_t survey_count;
	int64_t survey_at; /* INT64_MAX unless the last survey failed */
	bool keeps_rules;  /* an address could not be removed at the end */
};

/* Opens nothing. `context` outlives the group, and the group outlives its addresses. */
struct address_group *address_group_new(const struct resource_context *context);
void address_group_free(struct address_group *g);

/* Returns the index of the address. All are added before the claim. */
size_t address_group_add(struct address_group *g, struct resource *r, const struct address_argument *a);
/* The result of fence_check_support() for this kind of address. */
int address_group_check_fence(struct address_group *g, const struct vip *ip);
/* After the last address: sets the `risk` of the first if NAT or IPVS is in use without the fence. */
void address_group_check_nat(struct address_group *g);

/* Before the claim: passes on the fence_socket() of a killed supervisor, or -1. It is borrowed until the claim. */
void address_group_inherit_socket(struct address_group *g, int fd);
/* After the claim: the fence_socket(), or -1 without a fence. */
int address_group_get_socket(const struct address_group *g);

/* Installs the fence and begins to watch the interfaces, unless that has been done. */
bool address_group_claim(struct address_group *g, struct resource_error *ret);
/* Reads the interfaces and their addresses. */
int address_group_survey(struct address_group *g);

/* Surveys the server if something has changed, and continues the probes and the fence. */
void address_group_step(struct address_group *g);
int64_t address_group_wakeup(const struct address_group *g);

/* For the cut-off check, whose messages are the `details` of the first address. */
void address_group_set_view(struct address_group *g, const struct resource_view *view);

/* Blocks the fence unless an address is running. */
void address_group_block_if_idle(struct address_group *g);

#endif
