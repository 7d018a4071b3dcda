/* SPDX-License-Identifier: Apache-2.0 */
/* system_key.h: the file system.key, which `init` writes in plain text or encrypted, and which `doctor` looks for.
 *
 * Functions that return an int return 0, or the exit code after printing the error. */
#ifndef P2POS_CLI_LOCAL_SYSTEM_KEY_H
#define P2POS_CLI_LOCAL_SYSTEM_KEY_H

#include "cli/local/passphrase.h"
#include "cli/local/node_paths.h"

/* Returns whether a person can answer a question that the command line has not asked for. */
bool system_key_can_offer(const struct cli *c);
/* Reads --key-passphrase. Without that option, it prompts if `offers` is set. `out` stays empty for no encryption. */
int system_key_read_passphrase(struct cli *c, bool offers, struct buf *out);

/* As secret_keep_key(). With a passphrase, the file is encrypted with it afterwards. */
int system_key_keep(struct cli *c, const char *path, struct bytes passphrase, struct key_pair *ret);
/* The same for a repeated `init`, which must not create a key. Sets `*is_changed` if it has encrypted the file. */
int system_key_encrypt(struct cli *c, const char *path, struct bytes passphrase, bool *is_changed);

/* Returns whether the file holds an unencrypted key. `ret` may be NULL. */
bool system_key_is_plain(const char *path, struct key_public *ret);

/* Notes in the data directory where the key is, unless that is the default. */
void system_key_record_path(const struct place *p, const char *cluster_id, const char *path);
/* Returns the path to which `init` has written the key. The caller frees it. */
char *system_key_find_path(const struct place *p, const char *cluster_id);

#endif
