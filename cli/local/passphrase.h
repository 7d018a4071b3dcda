/* SPDX-License-Identifier: Apache-2.0 */
/* passphrase.h: reads the passphrase of an encrypted admin bundle or key from a file or the terminal. */
#ifndef P2POS_CLI_LOCAL_PASSPHRASE_H
#define P2POS_CLI_LOCAL_PASSPHRASE_H

#include "cli/cli.h"
#include "proto/base/buf.h"
#include "proto/p2pos/passphrase_box.h"
#include "proto/p2pos/tokens.h"

#define PASSPHRASE_TEXT_MAX (PASSPHRASE_MAX + 2) /* including the line ending */

/* Reads a new passphrase from `where`: "@FILE", or "-" for standard input. On a terminal it is entered twice, without
 * echo. `out` must be an empty secret buffer of PASSPHRASE_TEXT_MAX bytes. Returns 0, or the exit code after printing
 * the error. */
int passphrase_new(struct cli *c, const char *where, const char *prompt, struct buf *out);
/* The same on a terminal, where an empty line declines. */
int passphrase_offer(struct cli *c, const char *prompt, struct buf *out);
/* Reduces a new passphrase to what the user would type: no byte order mark, and no white space around it. Several lines
 * or another encoding than UTF-8 are an error. Call this before encrypting, and never before decrypting. */
int passphrase_normalize(struct cli *c, struct buf *passphrase);
/* Like passphrase_new(), for a password of any strength. */
int passphrase_read(struct cli *c, const char *where, const char *prompt, struct buf *out);
/* Reads one line from the terminal, without echo, and keeps its line ending. */
int passphrase_prompt(struct cli *c, const char *prompt, struct buf *out);

/* Decrypts a bundle for which admin_bundle_parse() returned P2P_ERR_DENIED. `where` is as above, or NULL to prompt.
 * `name` identifies the bundle in error messages. */
int passphrase_unseal(struct cli *c, const char *where, const char *name, struct bytes text, struct admin_bundle *ret);
/* Also returns the passphrase, in a buffer as for passphrase_new(). */
int passphrase_unseal_and_keep(struct cli *c, const char *where, const char *name, struct bytes text,
	struct admin_bundle *ret, struct buf *passphrase);

/* Decrypts a key with `known`. If that is empty, it uses --key-passphrase, or else prompts. */
int passphrase_decrypt_key(
	struct cli *c, const char *name, const struct locked_key *key, struct bytes known, struct key_pair *ret);
/* Writes the text of an encrypted key file to the empty `out`, and checks that the passphrase decrypts it. */
int passphrase_encrypt_key(struct cli *c, const struct key_pair *key, struct bytes passphrase, struct buf *out);

#endif
