/* SPDX-License-Identifier: Apache-2.0 */
/* progress.h: how far things are, a line each, drawn over again on a terminal of 80 columns. Elsewhere, and with --json or
 * --quiet, nothing is drawn. */
#ifndef P2POS_CLI_UI_PROGRESS_H
#define P2POS_CLI_UI_PROGRESS_H

#include "cli/cli.h"
#include "proto/base/buf.h"

struct progress {
	const struct cli *c;
	int64_t began, drawn;
	int shown;      /* lines that stand there */
	int rows, more; /* of those that are being drawn; what has no room */
	struct buf out;
};

/* The speed counts from here. */
void progress_begin(struct progress *p, const struct cli *c);
/* Is it time to draw? Then progress_add_row() for each, and progress_draw(). */
bool progress_is_due(const struct progress *p);
void progress_add_row(struct progress *p, const char *what, uint64_t done, uint64_t all);
void progress_draw(struct progress *p);
/* Takes the lines away: before anything else is printed, and at the end. */
void progress_clear(struct progress *p);

/* "24.5 MB". */
const char *progress_format_bytes(uint64_t bytes, char to[32]);

#endif
