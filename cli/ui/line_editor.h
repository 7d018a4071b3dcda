/* SPDX-License-Identifier: Apache-2.0 */
/* line_editor.h: an input line below scrolling output. As in a terminal's canonical mode, it is edited only at its
 * end. */
#ifndef P2POS_CLI_UI_LINE_EDITOR_H
#define P2POS_CLI_UI_LINE_EDITOR_H

#include "proto/base/buf.h"

#define LINE_EDITOR_MAX 16384 /* bytes per line; further input is dropped */

enum line_editor_event {
	LINE_EDITOR_MORE, /* all input was consumed */
	LINE_EDITOR_LINE, /* `text` holds a complete line; the caller resets it */
	LINE_EDITOR_EOF,  /* Ctrl-D on an empty line */
};

struct line_editor {
	struct buf text; /* BUF_WITH_MAX(LINE_EDITOR_MAX) */
	int sequence;    /* progress within an escape sequence, such as an arrow key */
};

/* Consumes keys from the front of `in` until the next event. */
enum line_editor_event line_editor_feed(struct line_editor *t, struct bytes *in);

/* Returns the width of `text` in terminal columns. */
int line_editor_measure(struct bytes text);

/* Appends `label`, and as much of the end of the line as fits beside it. */
void line_editor_draw(const struct line_editor *t, const char *label, int width, struct buf *out);

/* Appends `text` in lines of at most `width` columns, wrapped between words. Continuation lines are indented by
 * `indent` spaces, so that a peer's text cannot imitate the program's own lines. */
void line_editor_wrap(struct bytes text, int indent, int width, struct buf *out);

#endif
