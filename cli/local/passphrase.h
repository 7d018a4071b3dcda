/* SPDX-License-Identifier: Apache-2.0 */
/* passphrase.h: the words under which an admin's bundle lies, from a file or typed by somebody. */
#ifndef P2POS_CLI_LOCAL_PASSPHRASE_H
#define P2POS_CLI_LOCAL_PASSPHRASE_H

#include "cli/cli.h"
#include "proto/base/buf.h"
#include "proto/p2pos/locked.h"
#include "proto/p2pos/tokens.h"

#define PASSPHRASE_TEXT_MAX (PASSPHRASE_MAX + 2) /* with the end of its line */

/* The one for a new bundle: from "@FILE", or "-" for standard input; at a terminal it is typed twice and not shown.
 * `out` is an empty secret buffer of PASSPHRASE_TEXT_MAX. 0, or the exit code after the message. */
int passphrase_new(struct cli *c, const char *where, struct buf *out);

/* Opens a bundle for which admin_bundle_parse() said P2P_ERR_DENIED. `where` as above; NULL: it is typed. `name` is that
 * of the bundle in messages. */
int passphrase_unseal(struct cli *c, const char *where, const char *name, struct bytes text, struct admin_bundle *ret);

#endif
