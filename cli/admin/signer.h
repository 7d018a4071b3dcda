/* SPDX-License-Identifier: Apache-2.0 */
/* signer.h: signs as an admin, with a key from a file, through ssh-agent, or through the program of --signer
 * (features.md N-05). That program gets the text on its standard input, and prints the Ed25519 signature in base64.
 *
 * The functions return 0, or the exit code after printing the error. */
#ifndef P2POS_CLI_ADMIN_SIGNER_H
#define P2POS_CLI_ADMIN_SIGNER_H

#include "cli/local/secret.h"
#include "proto/p2pos/snapshot.h"

#define SIGNER_MS 300000 /* unless --timeout says otherwise: somebody may have to type a PIN */

/* A signature from another program is verified. */
int signer_sign(struct cli *c, const struct admin *a, struct bytes text, struct signature *ret);
/* Signs the result of snapshot_prepare(), and its link to the previous snapshot unless `link` is NULL. The caller
 * releases `s`, also after a failure. */
int signer_sign_snapshot(struct cli *c, const struct admin *a, const struct chain *link, struct snapshot *s);
/* Prints why a snapshot cannot be signed. */
int signer_refuse_snapshot(struct cli *c, enum snapshot_reason why);

#endif
