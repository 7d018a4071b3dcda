/* SPDX-License-Identifier: Apache-2.0 */
/* identity.h: the key with which the node of a place runs, and the cluster that it is set up for.
 *
 * Only p2posd reads the database. It checks at its start that the data belongs to that cluster (daemon/data_owner.c).
 */
#ifndef P2POS_CLI_LOCAL_IDENTITY_H
#define P2POS_CLI_LOCAL_IDENTITY_H

#include "cli/local/node_paths.h"
#include "config/node_key.h"
#include "proto/trust/system_keys.h"

#define IDENTITY_CREDENTIALS_DIR "/run/credentials/p2posd.service"

/* Calls node_key_find() as p2posd would. `config_key` may be NULL, and so may `p`, if the directory is unknown. */
int identity_find_key(const struct place *p, const char *config_key, struct key_pair *ret,
	enum node_key_source *ret_source, char why[SECRETS_WHY_SIZE]);
/* Gets the peer ID of that key; none if there is no usable key. Returns 0 or the exit code. */
int identity_find_peer(struct cli *c, const struct place *p, struct peer_id *ret, enum node_key_source *ret_source);
/* Returns whether systemd has passed a key to the running service, from whichever source. Only root can tell. */
bool identity_runs_with_credential(const struct place *p);
/* Returns whether node.key has the key of `id`, whichever key the node runs with. */
bool identity_is_in_key_file(const struct place *p, const struct peer_id *id);
/* Returns 0, or the exit code if a credential would make the node run with another key than that of `id`. */
int identity_require_peer(struct cli *c, const struct place *p, const struct peer_id *id);
/* Call it before the configuration of `p` loses `config_key`. Saves it as node.key, unless the node would find it
 * anyway. Returns 0 or the exit code. */
int identity_move_key(struct cli *c, const struct place *p, const char *config_key);
/* Reads the key, or creates node.key if there is none. Returns 0 or the exit code. */
int identity_keep_key(struct cli *c, const struct place *p, struct key_pair *ret);

struct cluster_identity {
	bool is_set; /* false without a configuration, or with one that names no system key */
	char id[CLUSTER_ID_SIZE];
	struct system_keys keys; /* empty if they are invalid */
};

/* `config` may be NULL. */
struct cluster_identity identity_get_cluster(const json_t *config);
/* Returns whether `key` is, or was, a system key of that cluster, and `id` is its name. */
bool identity_is_cluster(
	const struct place *p, const struct cluster_identity *cluster, const char *id, const struct key_public *key);
/* Returns 0 if the place is set up for this cluster or for none; otherwise the exit code. */
int identity_check_cluster(
	struct cli *c, const struct place *p, const char *id, const struct key_public *key, bool *ret_is_set_up);
/* Says that the place is set up for another cluster, and returns the exit code. */
int identity_refuse_cluster(struct cli *c, const struct place *p);

/* Returns whether p2posd has ever accepted a snapshot in this place. */
bool identity_has_had_membership(const struct place *p);
/* Call it before a place gets a cluster's files anew. It withdraws an earlier first snapshot and invitation, and lets
 * p2posd set the data of another cluster aside. It refuses while a former member has services. Returns 0 or the exit
 * code. */
int identity_begin_setup(struct cli *c, const struct place *p);

#endif
