/* SPDX-License-Identifier: Apache-2.0 */
/* cutoff.h: watches the interfaces of a service's addresses for a link that is dead but has a carrier.
 *
 * It sends the probes that proto/service/network/reach.h asks for, with the first address on each interface. Answers are read
 * when a round ends, so packets from the network never wake the supervisor. */
#ifndef P2POS_SUPERVISOR_ADDRESS_CUTOFF_H
#define P2POS_SUPERVISOR_ADDRESS_CUTOFF_H

#include <jansson.h>

#include "cli/supervisor/resource.h"
#include "proto/view/service.h"

#define CUTOFF_INTERFACES_MAX 3 /* a report has room for no more; others are only watched for their carrier */

struct cutoff;

struct cutoff *cutoff_new(void);
void cutoff_free(struct cutoff *s);

/* `address` is borrowed, and `number` is its position among the resources, which is the same on all candidates. */
void cutoff_add_address(struct cutoff *s, const struct resource *address, size_t number, const char *argument);

/* `view` is the daemon's view of the service, and `holder` its entry for another node that holds it, or NULL.
 * `token` is this node's fencing token, or 0. */
void cutoff_set_view(
	struct cutoff *s, const struct view_service *view, const struct view_candidate *holder, uint64_t token);
/* Returns true if an obstacle or the details may have changed. */
bool cutoff_step(struct cutoff *s);
int64_t cutoff_wakeup(const struct cutoff *s);

/* Why the address cannot serve clients on this node; NULL if nothing is known against it. */
const char *cutoff_find_obstacle(const struct cutoff *s, const struct resource *address);
/* New `details` for this node's report; NULL if there are none. */
json_t *cutoff_encode_details(const struct cutoff *s);

#endif
