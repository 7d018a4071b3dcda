/* SPDX-License-Identifier: Apache-2.0 */
/* key_file.h: recognizes a file that contains a private key, so that no command replaces it. */
#ifndef P2POS_CLI_LOCAL_KEY_FILE_H
#define P2POS_CLI_LOCAL_KEY_FILE_H

#include "proto/base/bytes.h"

/* Returns why `content` must not replace the file at `path`, as the rest of a sentence about that file, or NULL if it
 * may. Symbolic links are followed. A file that cannot be examined counts as a key.
 *
 * An admin bundle may replace one of the same admin. `passphrase` decrypts both, and may be empty. */
const char *key_file_forbid_replacement(const char *path, struct bytes content, struct bytes passphrase);

#endif
