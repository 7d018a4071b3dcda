/* SPDX-License-Identifier: Apache-2.0 */
/* resource_state.h: the state of one part of a service. cli/supervisor/resource/resource.h has the transitions. */
#ifndef P2POS_SERVICE_RESOURCE_STATE_H
#define P2POS_SERVICE_RESOURCE_STATE_H

enum resource_state {
	RESOURCE_STOPPED, /* confirmed; the lease may be given back */
	RESOURCE_STARTING,
	RESOURCE_RUNNING,
	RESOURCE_FAILED, /* it did not start or no longer works, and parts of it may still run */
	RESOURCE_STOPPING,
	RESOURCE_STUCK, /* the stop failed, and is being repeated */
};

#endif
