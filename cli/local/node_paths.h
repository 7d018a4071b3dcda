/* SPDX-License-Identifier: Apache-2.0 */
/* node_paths.h: where a node's files lie: the system service's, or all in one --data-dir; and who owns
 * them. `init` and `join` fill such a place; the daemon finds there what it needs. */
#ifndef P2POS_CLI_LOCAL_NODE_PATHS_H
#define P2POS_CLI_LOCAL_NODE_PATHS_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/keys/key.h"
#include "proto/multi/maddr.h"

/* The snapshot that `init` signs; the node takes it at its first start. */
#define PLACE_FIRST_SNAPSHOT "first-snapshot.json"
/* What `join` leaves of an invitation; the node shows it until it is let in. */
#define PLACE_INVITATION     "invitation.json"
#define PLACE_SERVICE_USER   "p2pos"

struct place {
	bool is_system; /* no --data-dir was given */
	char *dir;      /* the state directory */
	char *config;
	char *node_key;
	char *first_snapshot;
};

/* For a data directory, or for the system service if `dir` is NULL. Creates nothing. */
void place_init(struct place *ret, const char *dir);
/* From --data-dir; makes the directory. 0 or the exit code. */
int place_open(struct cli *c, struct place *ret);
void place_deinit(struct place *p);

/* Waits until no other `init`, `join` or `node restore` is filling the directory, and no command is editing the
 * configuration. Returns 0 or the exit code. */
int place_lock(struct cli *c, const struct place *p, int *ret_lock);
/* Does nothing if `lock` is -1. */
void place_unlock(int lock);

/* The configuration of a node of one's own, which has all its files beside its socket; NULL when none is
 * there. The caller frees it. */
char *place_config_beside(const char *socket_path);

/* The files of the node behind the control socket: those beside it, or else the system's. Creates nothing. */
void place_locate(const struct cli *c, struct place *ret);

/* The directory to which `init` writes the cluster's keys by default. The caller frees it. */
char *place_keys_dir(const struct place *p, const char *cluster_id);
/* "@PATH" of the admin key in that directory, for the node behind the control socket; NULL if it is not there. The
 * caller frees it. */
char *place_find_admin_key(const struct cli *c);

/* The place of a configuration file. Returns false unless that is a config.json, which has a data directory. Call
 * place_deinit() either way. */
bool place_init_from_config(struct place *p, const char *path);

/* What an existing configuration says, so that a second run can tell whether it is the same node:
 * 0 with `ret` (owned by the caller), or NULL there when no file exists; else the exit code. */
int place_read_config(struct cli *c, const struct place *p, json_t **ret);

/* The file is no JSON; says how to find the place. Returns the exit code. */
int place_refuse_json(struct cli *c, const char *path);

/* Writes the configuration (taken) and lets the service read it. */
int place_write_config(struct cli *c, const struct place *p, json_t *take_config);

/* As place_write_config(), but keeps the other keys of a configuration that belongs to no cluster. */
int place_extend_config(struct cli *c, const struct place *p, json_t *take_config);

/* root:p2pos 0640 for the service, which may read but not change it; 0600 for a node of one's own, and
 * p2pos:p2pos 0600 if it contains the node key.
 * Does no harm twice: an earlier run may have ended just before it. */
int place_hand_over_config(struct cli *c, const struct place *p);

/* Gives a file of root's in the state directory to the service's user, when root fills the system's
 * place; one of somebody else's is refused. */
int place_hand_over(struct cli *c, const struct place *p, const char *path);

/* Adds --listen and --announce to a configuration. 0 or the exit code. */
int place_add_addresses(struct cli *c, json_t *config);

/* Sets `announce` from --announce, if given, as multiaddrs, which earlier releases need. The default port is that of
 * `listen`, so call it again after merging `config` with a file. Returns 0 or the exit code. */
int place_set_announce(struct cli *c, json_t *config);

/* Applies --announce, if given, and adds the name `dns`, unless it is NULL, on a node that is already set up. Sets
 * `*changed` if that is new; a running daemon then needs a reload. */
int place_update_addresses(struct cli *c, const struct place *p, const char *dns, bool *changed);

/* Returns the widest reach in an array of multiaddrs, or of objects with an "address". IPv6 does not count, because
 * many homes lack it, and a server with public IPv6 is often behind NAT for IPv4. */
enum maddr_reach place_find_ipv4_reach(const json_t *addresses);

/* The addresses under which others can reach the node of this configuration, from its announce, its listen
 * or the machine's interfaces, each with /p2p/`peer`, likely ones first: appended to an array of strings. */
void place_reachable(const json_t *config, const struct peer_id *peer, json_t *to);

/* Appends, in the same form, what only a join string has (config/lan_address.h). */
void place_add_lan_address(const struct place *p, const struct peer_id *peer, json_t *to);

/* Says on standard error which addresses a join string has no room for ("left_out" of the result). */
void place_say_left_out(const struct cli *c, const json_t *result);
/* Prints the zone file lines in "dns" of a result of `init`, if it has any. */
void place_print_records(const json_t *result);

#endif
