/* SPDX-License-Identifier: Apache-2.0 */
/* self_check.h: the node repeats two checks on their own threads: whether its disk works, and whether it would start
 * again. The results go to its status and its metadata. */
#ifndef P2POS_DAEMON_SELF_CHECK_H
#define P2POS_DAEMON_SELF_CHECK_H

#include "config/config.h"
#include "daemon/sys/secrets.h"
#include "proto/diagnose/self_check.h"

struct node;
struct self_checker;

/* After the store is open. The first checks run one interval later. Returns 0 or P2P_ERR_IO. */
int self_checker_open(struct node *n, struct self_checker **ret);
const struct self_check *self_checker_result(const struct self_checker *c);
/* See control_node.check_start. */
bool self_checker_refresh(struct self_checker *c, void (*on_done)(void *arg), void *arg);
/* Is a member connected from another host? */
bool self_check_has_remote_member(const struct node *n);
/* A reload has applied or refused the configuration file. Repeats the check. Accepts NULL. */
void self_checker_note_reload(struct self_checker *c, bool is_applied);
/* Answers the callers that wait. Both accept NULL. */
void self_checker_stop(struct self_checker *c);
/* Waits for the checks that are running. Call it before the store is closed. */
void self_checker_free(struct self_checker *c);

/* ---- start_check.c ---- */

struct start_check {
	const char *config_path, *data_dir, *credentials_dir;
	struct peer_id self;
	bool is_unit;           /* own_unit_is_running() */
	bool has_remote_member; /* one is connected from another host */
	uint16_t open_ports[2]; /* of http.listen and metrics.listen when p2posd started; 0: none */

	/* The result. */
	enum start_obstacle obstacle;
	char why[SELF_CHECK_TEXT_SIZE];
	char cluster_id[CONFIG_CLUSTER_ID_MAX + 1]; /* of the file, like `system_keys`; not after START_CONFIG */
	struct system_keys system_keys;
	bool is_set_up_anew; /* SETUP_MARKER exists */
	struct maddr_ip listen[CONFIG_LISTEN_MAX];
	size_t listen_count;
	struct config_endpoint http, metrics;
};

/* Blocks. May run on any thread. */
void start_check_run(struct start_check *c);
/* Returns why other servers could not connect to any address in `listen`, or NULL. Does not block. */
const char *start_check_find_listen_error(const struct config *cfg, bool has_remote_member);
/* Could a connection to this host's address `local` reach p2posd? */
bool start_check_listens_at(const struct config *cfg, const struct maddr_ip *local);

#endif
