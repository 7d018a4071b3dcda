/* SPDX-License-Identifier: Apache-2.0 */
/* host_list.h: reads the list of servers for `init --hosts`.
 *
 * Each line has a name, an address, an optional role and optional tags, separated by white space, a comma or a
 * semicolon. # starts a comment.
 *
 *   web1  10.0.0.1
 *   web2  [2001:db8::2]:4200  role=web zone=a
 *   web3  web3.example.org  non-voting
 *
 * An IP address may have a prefix length, and may come first, as in /etc/hosts. A header such as "Hostname,IP,Role,Tags"
 * sets the order of the columns, and those with other headings are ignored.
 *
 * A DNS name must contain a dot, or equal the name of the server. Otherwise an unknown heading would become a member
 * that never starts. */
#ifndef P2POS_CLI_LOCAL_HOST_LIST_H
#define P2POS_CLI_LOCAL_HOST_LIST_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/multi/maddr.h"
#include "proto/p2pos/metadata.h"

#define HOST_LIST_MAX     1000 /* a longer list is refused */

struct listed_host {
	char name[NODE_NAME_SIZE];
	struct maddr quic, tcp; /* both have room for a peer ID */
	unsigned port;
	bool is_non_voting;
	json_t *tags; /* owned; NULL if it has none */
	size_t line;
};

struct host_list {
	struct listed_host *hosts; /* owned; names and addresses are unique */
	size_t count;              /* at least 1 */
	size_t voter_count;        /* likewise */
};

/* Reads "@FILE", "FILE" or "-". Returns 0, or the exit code after an error that names the line and the cause. */
int host_list_read(struct cli *c, const char *where, struct host_list *ret);
void host_list_deinit(struct host_list *l);

#endif
