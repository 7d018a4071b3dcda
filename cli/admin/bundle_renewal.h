/* SPDX-License-Identifier: Apache-2.0 */
/* bundle_renewal.h: puts a renewed proof into the admin's bundle. */
#ifndef P2POS_CLI_ADMIN_BUNDLE_RENEWAL_H
#define P2POS_CLI_ADMIN_BUNDLE_RENEWAL_H

#include "cli/cli.h"
#include "proto/p2pos/admin_proof.h"

/* Renews the file of --bundle, or else admin.bundle in the directory of the file `sibling`, which may be NULL. An
 * encrypted bundle stays encrypted, and needs --passphrase. Without either option, a bundle that cannot be renewed
 * causes only a warning. Returns 0, or the exit code after printing the error. */
int bundle_renew(struct cli *c, const char *sibling, const struct admin_proof *proof, const struct key_pair *system);

#endif
