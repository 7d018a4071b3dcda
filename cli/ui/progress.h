/* SPDX-License-Identifier: Apache-2.0 */
/* progress.h: progress lines, one per transfer, redrawn in place. They fit a terminal of 80 columns. Nothing is drawn
 * without a terminal, or with --json or --quiet. */
#ifndef P2POS_CLI_UI_PROGRESS_H
#define P2POS_CLI_UI_PROGRESS_H

#include "cli/cli.h"
#include "proto/base/buf.h"

struct progress {
	const struct cli *c;
	int64_t began, drawn;
	int shown;      /* lines currently on the screen */
	int rows, more; /* rows in the frame being built; rows that did not fit */
	struct buf out;
};

/* Starts the clock from which the transfer rate is computed. */
void progress_begin(struct progress *p, const struct cli *c);
/* Returns true when a redraw is due. The caller then adds each row and calls progress_draw(). */
bool progress_is_due(const struct progress *p);
void progress_add_row(struct progress *p, const char *what, uint64_t done, uint64_t all);
void progress_draw(struct progress *p);
/* Erases the lines. Call it before printing anything else, and at the end. */
void progress_clear(struct progress *p);

/* Formats a size, such as "24.5 MB". */
const char *progress_format_bytes(uint64_t bytes, char to[32]);

#endif
