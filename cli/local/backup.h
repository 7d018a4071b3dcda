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
 * An archive is written and read as a stream. Only small files stay in memory. The others are in the *spool*, a
 * temporary file without a name, so a restore can check the whole archive before it installs anything. */
#ifndef P2POS_CLI_LOCAL_BACKUP_H
#define P2POS_CLI_LOCAL_BACKUP_H

#include <jansson.h>
#include <stdio.h>

#include "proto/base/buf.h"

/* A backup beyond these limits is neither written nor read. */
#define BACKUP_BYTES_MAX   ((size_t)1 << 30)
#define BACKUP_ENTRIES_MAX 4096
#define BACKUP_PARSED_MAX  ((size_t)6 << 20) /* the configuration, the key and the service files together */
#define BACKUP_ERROR_SIZE  1024
#define BACKUP_HASH_SIZE   65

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
	struct buf content;            /* unless `file` is set */
	FILE *file;                    /* owned unless it is the spool; accessed only through its descriptor */
	size_t offset, size;           /* of the content in `file` */
	char sha256[BACKUP_HASH_SIZE]; /* in hex; computed when needed, if it is empty */
};

/* Zero is empty. */
struct backup {
	/* Owned: {"peer_id","name","created_at","data_format","units","external_key","left_out"}. The last three are
	 * the enabled units, whether the key is a systemd credential, and the configured files that are kept elsewhere.
	 * A newer backup also has the number of "voters". */
	json_t *node;
	struct backup_entry *entries;
	size_t count;
	const char *spool_dir; /* borrowed; if NULL, decoding checks large files and discards them */
	FILE *spool;
	size_t parsed_bytes, other_bytes; /* in memory */
	char *manifest;                   /* owned; set by backup_prepare() */
	bool has_io_error;                /* the cause of the error is not the content */
	char error[BACKUP_ERROR_SIZE]; /* why a function returned false, as a phrase */
};

void backup_deinit(struct backup *b);

/* Appends an empty file. The result is valid until the next call. */
struct backup_entry *backup_add(struct backup *b, const char *path, unsigned mode, const char *user, const char *group);
/* Selects the place for `size` bytes of content. The caller appends them to `e->content`, or, if `e->file` is now
 * set, writes them to its descriptor. */
bool backup_reserve(struct backup *b, struct backup_entry *e, size_t size);
/* Returns false with errno set. `entry` is a struct backup_entry, so that this fits file_create_with(). */
bool backup_write_content(void *entry, int fd);
/* Does the regular file `path` have the entry's content? */
bool backup_has_content(const struct backup_entry *e, const char *path);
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
bool backup_prepare(struct backup *b);
bool backup_decode(struct backup *b, int take_fd);
/* Writes a prepared backup. It is a gzip file even without `compress`. Returns false with errno set. */
bool backup_write(const struct backup *b, int64_t mtime_sec, bool compress, int fd);

#endif
