/* SPDX-License-Identifier: Apache-2.0 */
/* data_owner.c: keeps the data of one cluster out of another.
 *
 * The stored snapshot says which cluster a data directory belongs to. If the configuration names another one, that is
 * a mistake unless `init` or `join` has just written it, so p2posd refuses to start and changes nothing. After those
 * commands it moves the data to a new subdirectory. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/key_record.h"
#include "daemon/node_private.h"
#include "daemon/sys/log.h"
#include "proto/cluster/restore.h"

enum data_owner {
	OWNER_NONE,    /* the node has never had a membership */
	OWNER_UNKNOWN, /* it has had one, but the snapshot is lost */
	OWNER_CONFIGURED,
	OWNER_OTHER,
};

static enum data_owner find_owner(const struct store_start *st, const struct config *cfg)
{
	struct snapshot s;
	bool is_configured;

	if (!st->has_snapshot || snapshot_parse(buf_bytes(&st->snapshot), &s, NULL) != 0)
		return st->has_floor ? OWNER_UNKNOWN : OWNER_NONE;
	is_configured = strcmp(s.cluster_id, cfg->cluster_id) == 0;
	if (cfg->system_keys.count > 0)
		is_configured &= admin_proof_verify(&s.proof, system_keys_select(&cfg->system_keys, 0, &s.proof)) == 0;
	else
		is_configured &= cfg->insecure_accept_any_issuer;
	snapshot_deinit(&s);
	return is_configured ? OWNER_CONFIGURED : OWNER_OTHER;
}

/* The database and the floor come last, so that the next start finishes an interrupted move. Returns an errno. */
static int move_files(int from, int to)
{
	static const char *const names[] = {"messages.db-wal", "messages.db-shm", "messages.db", "files",
		RESTORE_MARKER, KEY_RECORD_FILE, "p2pos.db-wal", "p2pos.db-shm", "p2pos.db", "p2pos.floor"};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (renameat(from, names[i], to, names[i]) != 0 && errno != ENOENT)
			return errno;
	return fsync(to) == 0 && fsync(from) == 0 ? 0 : errno;
}

static int set_data_aside(struct node *n, int dir)
{
	const int lock = fcntl(store_get_lock_fd(n->store), F_DUPFD_CLOEXEC, 0); /* keeps a second daemon out */
	char path[PATH_MAX];
	int to, err;

	store_start_deinit(&n->start);
	store_close(n->store);
	n->store = NULL;
	wake_close(n->store_wake);
	n->store_wake = NULL;
	(void)snprintf(path, sizeof(path), "%s/former-cluster-XXXXXX", n->paths.data_dir); /* mkdtemp() refuses a cut */
	to = mkdtemp(path) ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	err = to < 0 ? errno : move_files(dir, to);
	if (to >= 0)
		close(to);
	if (lock >= 0)
		close(lock);
	if (err)
		return node_fail(NODE_EXIT_CANTCREAT, "setting the former cluster's data aside", strerror(err));
	log_warn("STORE", "data_set_aside", kv_text("moved_to", path));
	return node_open_store(n);
}

static int refuse_data(const struct node *n)
{
	return node_fail(NODE_EXIT_CONFIG, n->paths.data_dir,
		"its data belongs to another cluster_id or system key than the configuration names; correct the "
		"configuration, and list both keys in system_pubkey if the key was replaced; to start over, move the "
		"configuration away and run init or join");
}

static int settle_owner(struct node *n, int dir)
{
	const struct system_keys *keys = &n->config->system_keys;
	bool is_set_up_anew = faccessat(dir, SETUP_MARKER, F_OK, 0) == 0;

	/* An old join string names the same cluster by a key that it has replaced. */
	if (keys->count > 0 && key_record_is_replaced(n->paths.data_dir, &keys->at[0]))
		is_set_up_anew = false;
	switch (find_owner(&n->start, n->config)) {
	case OWNER_NONE:
	case OWNER_CONFIGURED: break;
	case OWNER_UNKNOWN: return is_set_up_anew ? set_data_aside(n, dir) : 0;
	case OWNER_OTHER:
		if (is_set_up_anew)
			return set_data_aside(n, dir);
		if (keys->count > 0 || n->config->insecure_accept_any_issuer) /* otherwise it accepts no membership */
			return refuse_data(n);
		break;
	}
	return 0;
}

int node_check_data_owner(struct node *n)
{
	const int dir = open(n->paths.data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int code;

	if (dir < 0)
		return node_fail(NODE_EXIT_CANTCREAT, n->paths.data_dir, strerror(errno));
	code = settle_owner(n, dir);
	if (!code && unlinkat(dir, SETUP_MARKER, 0) == 0)
		(void)fsync(dir);
	close(dir);
	return code;
}
