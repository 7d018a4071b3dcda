/* SPDX-License-Identifier: Apache-2.0 */
/* hint.h: adds global options to the commands that hints suggest, so that they reach the same node as this run.
 *
 * A suggested command begins with "p2posctl" at the start of the text, after ": " or after two spaces.
 *
 * A command for another server gets the placeholder --host SERVER instead. Hints travel as plain text, so it must have
 * one of two fixed forms. No other wording changes a command:
 *
 *     on NAME, PURPOSE: COMMAND
 *     PURPOSE on that server: COMMAND      (or another of the labels in hint.c) */
#ifndef P2POS_CLI_UI_HINT_H
#define P2POS_CLI_UI_HINT_H

#include "proto/base/buf.h"

/* Sets the options for the rest of the process. They begin with a space, and are copied. `applies` gets the text
 * after the program's name, and says whether that command needs them. */
void hint_set_options(const char *options, bool (*applies)(const char *arguments));

/* For a command whose time limit "--timeout 1m" would not extend: `option` replaces that ending of a hint for the rest
 * of the process, also in the hints of the daemon. It is copied. */
void hint_set_longer_limit(const char *option);

/* Appends `text` with the options added, and returns the contents of `out`. */
const char *hint_put(struct buf *out, const char *text);

/* Appends a text from the server of --host, and returns the contents of `out`. The advice to use sudo becomes --sudo,
 * because the server does not know that its user is on another machine. */
const char *hint_adapt_sudo(struct buf *out, const char *text);

/* Like printf(), for output that suggests a command. */
void hint_printf(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

#endif
