/* SPDX-License-Identifier: Apache-2.0 */
/* param_error.h: restates the daemon's error about an RPC parameter in terms of the option that the user typed. */
#ifndef P2POS_CLI_PARAM_ERROR_H
#define P2POS_CLI_PARAM_ERROR_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/base/buf.h"

/* `data` and `message` come from an invalid_params error: data.param names the parameter, and data.min and data.max
 * give its range if it has one. If an option on the command line set that parameter, appends a message such as
 * "--ttl must be between 1s and 30d" to `out` and returns true. Otherwise leaves `out` unchanged. */
bool param_error_restate(const struct cli *c, const json_t *data, const char *message, struct buf *out);

#endif
