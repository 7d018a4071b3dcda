/* SPDX-License-Identifier: Apache-2.0 */
/* reply.h: the error for a reply that the decoders of proto/view refuse. */
#ifndef P2POS_CLI_REPLY_H
#define P2POS_CLI_REPLY_H

#include "cli/cli.h"
#include "proto/view/reader.h"

/* For the method and the text of the `struct view_error`. */
#define REPLY_INVALID_FORMAT "invalid reply from p2posd to %s: %s"

/* Prints the error, and returns CLI_PROTOCOL. */
int reply_fail(struct cli *c, const char *method, const struct view_error *error);

#endif
