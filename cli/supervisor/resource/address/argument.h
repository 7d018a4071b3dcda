/* SPDX-License-Identifier: Apache-2.0 */
/* argument.h: parses the argument of --address and checks it against the interfaces of this server. */
#ifndef P2POS_SUPERVISOR_ADDRESS_ARGUMENT_H
#define P2POS_SUPERVISOR_ADDRESS_ARGUMENT_H

#include "cli/supervisor/resource/address/link.h"
#include "cli/supervisor/resource/resource.h"

struct address_argument {
	struct vip ip;
	char interface[IF_NAMESIZE];
};

/* Only parses, into an `a` that is zeroed. */
bool address_parse(const char *argument, struct address_argument *a, struct resource_error *ret);

/* Reads ADDRESS[/PREFIX][@INTERFACE]. The interface defaults to the one whose subnet contains the address.
 * Returns false and fills `ret_error` if this cannot be a virtual IP here. */
bool address_resolve(struct mnl_socket *requests, const char *argument, struct address_argument *ret,
	struct resource_error *ret_error);

/* Fills `ret` and returns false. The hint may be empty. */
bool address_refuse(struct resource_error *ret, enum cli_exit code, const char *hint, const char *format, ...)
	__attribute__((format(printf, 4, 5)));

#endif
