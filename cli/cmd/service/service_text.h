/* SPDX-License-Identifier: Apache-2.0 */
/* service_text.h: the formatting that the `service` commands share. */
#ifndef P2POS_CLI_CMD_SERVICE_SERVICE_TEXT_H
#define P2POS_CLI_CMD_SERVICE_SERVICE_TEXT_H

#include "cli/ui/out.h"

#define SERVICE_GAP_SIZE 32

/* The name of the node whose peer id is at `key`, or else that id; "-" if there is none. */
const char *service_format_node(const struct cli *c, const json_t *object, const char *key, char to[OUT_WHO_SIZE]);
/* "120 ms" or "1.5 s"; "-" unless `ms` is an integer. */
const char *service_format_gap(const json_t *ms, char to[SERVICE_GAP_SIZE]);
/* Like wrap_print() and wrap_print_advice(), so the arguments may be untrusted text. */
void service_print_line(const char *lead, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void service_print_advice(const char *lead, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
