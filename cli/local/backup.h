/* SPDX-License-Identifier: Apache-2.0 */
/* backup.h: the archive that `node backup` writes and `node restore` reads.
 *
 * It is a compressed tar file. Its first entry, backup.json, describes the node and lists the files in the order in
 * which they follow, each with its mode, owner and SHA-256. The checksums also keep a plain copy of the database from
 * taking the place of the one that p2posd has marked as outdated. They do not authenticate the archive.
 *
 *   state/      from the data directory: only the files named below
 *   etc/        from the configuration directory
 *   systemd/    drop-ins of the p2pos units, and those that keep the unit of a service from starting without the lease
 *
 * `init --hosts` writes the same format for a node that has never run. Such a *generated* archive has the cluster's
 * first snapshot instead of a database.
 *
 * This module does no I/O. */
#ifndef P2POS_CLI_LOCAL_BACKUP_H
#define P2POS_CLI_LOCAL_BACKUP_H

#include <jansson.h>

#include "proto/base/buf.h"

/* A backup beyond these limits is neither written nor read. It is held in memory. */
#define BACKUP_BYTES_MAX   ((size_t)1 << 30)
#define BACKUP_ENTRIES_MAX 4096
#define BACKUP_ERROR_SIZE  1024

#define BACKUP_STATE      "state/"
#define BACKUP_ETC        "etc/"
#define BACKUP_SYSTEMD    "systemd/"
#define BACKUP_KEY        BACKUP_STATE "node.key"
#define BACKUP_DATABASE   BACKUP_STATE "p2pos.db"
#define BACKUP_CONTACTS   BACKUP_STATE "messages.db" /* with only the contacts and groups */
#define BACKUP_FLOOR      BACKUP_STATE "p2pos.floor"
#define BACKUP_INVITATION BACKUP_STATE "invitation.json"
#define BACKUP_KEY_RECORD BACKUP_STATE "system-keys"
#define BACKUP_SNAPSHOT   BACKUP_STATE "first-snapshot.json"
#define BACKUP_CONFIG     BACKUP_ETC "config.json"
#define BACKUP_GUARDS     "p2pos-*@????????.conf" /* cli/supervisor/resource/unit/guard.c writes them */

#define BACKUP_ETC_DIR     "/etc/p2pos"
#define BACKUP_SYSTEMD_DIR "/etc/systemd/system"

/* A directory comes before its content. */
struct backup_entry {
	char *path, *user, *group; /* owned */
	unsigned mode;
	bool is_directory;
	struct buf content;
};

/* Zero is empty. */
struct backup {
	/* Owned: {"peer_id","name","created_at","data_format","units","external_key","left_out"}. The last three are
	 * the enabled units, whether the key is a systemd credential, and the configured files that are kept elsewhere.
	 * A newer backup also has the number of "voters". */
	json_t *node;
	struct backup_entry *entries;
	size_t count;
	char error[BACKUP_ERROR_SIZE]; /* why a function returned false, as a phrase */
};

void backup_deinit(struct backup *b);

/* Appends an empty file. The result is valid until the next call. */
struct backup_entry *backup_add(struct backup *b, const char *path, unsigned mode, const char *user, const char *group);
/* Returns NULL if there is no such file. */
const struct backup_entry *backup_find(const struct backup *b, const char *path);
bool backup_is_generated(const struct backup *b);
/* Returns the rest of the entry's path if it starts with `prefix`, or NULL. */
const char *backup_path_below(const struct backup_entry *e, const char *prefix);
/* Returns the node's description with the names of its "services" and their "service_units", as the result of a
 * command. */
json_t *backup_describe(const struct backup *b);

/* Both validate the paths, the configuration, the key and the service files, so what is written can be restored.
 * Decoding needs an empty `b`, which must be deinitialized after a failure too. */
bool backup_encode(struct backup *b, int64_t mtime_sec, struct buf *out);
bool backup_decode(struct backup *b, struct bytes archive);

#endif
