/* SPDX-License-Identifier: Apache-2.0 */
/* hello.h: what a command tells p2posd about its caller. */
#ifndef P2POS_CLI_HELLO_H
#define P2POS_CLI_HELLO_H

#include <jansson.h>

#include "cli/cli.h"

/* Returns the parameters of rpc.hello, or NULL if there is nothing to tell. */
json_t *hello_describe_caller(const struct cli *c);

#endif
