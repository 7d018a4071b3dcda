/* SPDX-License-Identifier: Apache-2.0 */
/* public_key.h: reads an Ed25519 public key that another program has written. */
#ifndef P2POS_CLI_LOCAL_PUBLIC_KEY_H
#define P2POS_CLI_LOCAL_PUBLIC_KEY_H

#include "cli/cli.h"
#include "proto/keys/key.h"

/* Returns whether the text is any kind of OpenSSH key, usable or not. */
bool public_key_is_openssh(struct bytes text);
/* Parses the format of OpenSSH, PEM, or libp2p's base64. `name` identifies the file in an error. Returns 0, or the exit
 * code after printing the error. */
int public_key_parse(struct cli *c, const char *name, struct bytes text, struct key_public *ret);

#endif
