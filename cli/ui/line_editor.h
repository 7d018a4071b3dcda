/* SPDX-License-Identifier: Apache-2.0 */
/* line_editor.h: a line that somebody types below text that goes on; edited at its end, as a terminal does by itself. */
#ifndef P2POS_CLI_UI_LINE_EDITOR_H
#define P2POS_CLI_UI_LINE_EDITOR_H

#include "proto/base/buf.h"

#define LINE_EDITOR_MAX 16384 /* bytes of a line; more are not taken */

enum line_editor_event {
	LINE_EDITOR_MORE, /* all of `in` is dealt with */
	LINE_EDITOR_LINE, /* there is one: `text`, to be reset by the caller */
	LINE_EDITOR_EOF,  /* Ctrl-D on an empty line */
};

struct line_editor {
	struct buf text; /* BUF_WITH_MAX(LINE_EDITOR_MAX) */
	int sequence;    /* bytes of an arrow key or its like that were seen */
};

/* Takes keys from the front of `in`, up to the next event. */
enum line_editor_event line_editor_feed(struct line_editor *t, struct bytes *in);

/* How many columns the text takes on a terminal. */
int line_editor_measure(struct bytes text);

/* Appends `label`, and as much of the end of the line as fits beside it. */
void line_editor_draw(const struct line_editor *t, const char *label, int width, struct buf *out);

/* Appends text in lines of at most `width` columns, broken between words; all but the first begin with `indent` blanks,
 * so that no line of a stranger looks like one of ours. */
void line_editor_wrap(struct bytes text, int indent, int width, struct buf *out);

#endif
