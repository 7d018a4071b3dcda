/* SPDX-License-Identifier: Apache-2.0 */
/* node_key.h: finds and validates the node key, for p2posd (daemon/sys/secrets.h) and for every command. */
#ifndef P2POS_CONFIG_NODE_KEY_H
#define P2POS_CONFIG_NODE_KEY_H

#include <sys/types.h>

#include "proto/keys/key.h"

#define NODE_KEY_FILE_NAME "node.key"

enum node_key_source {
	NODE_KEY_CREDENTIAL,
	NODE_KEY_CONFIG, /* works, but a file of its own is better: warn */
	NODE_KEY_FILE,
	NODE_KEY_CREATED,
};

struct secrets_opts {
	const char *credentials_dir; /* $CREDENTIALS_DIRECTORY; NULL or "" = none */
	const char *config_key;      /* node_private_key; NULL or "" = none */
	const char *data_dir;        /* NULL = unknown */
};

#define SECRETS_WHY_SIZE 512

/* Reads the key with which p2posd would start as `user`. Returns P2P_ERR_NOT_FOUND if it would create one, and
 * P2P_ERR_CONFIG with the reason in `why` if it would refuse to start. `ret_source` is always written. */
int node_key_find(const struct secrets_opts *o, uid_t user, struct key_pair *ret, enum node_key_source *ret_source,
	char why[SECRETS_WHY_SIZE]);

#endif
