/* SPDX-License-Identifier: Apache-2.0 */
/* line_editor.h: a line that somebody types below text that goes on; edited at its end, as a terminal does by itself. */
#ifndef P2POS_CLI_UI_LINE_EDITOR_H
#define P2POS_CLI_UI_LINE_EDITOR_H

#include "proto/base/buf.h"

#define TYPED_MAX 16384 /* bytes of a line; more are not taken */

enum typed_event {
	TYPED_MORE, /* all of `in` is dealt with */
	TYPED_LINE, /* there is one: `text`, to be reset by the caller */
	TYPED_END,  /* Ctrl-D on an empty line */
};

struct typed {
	struct buf text; /* BUF_WITH_MAX(TYPED_MAX) */
	int sequence;    /* bytes of an arrow key or its like that were seen */
};

/* Takes keys from the front of `in`, up to the next event. */
enum typed_event typed_take(struct typed *t, struct bytes *in);

/* How many columns the text takes on a terminal. */
int typed_columns(struct bytes text);

/* Appends `label`, and as much of the end of the line as fits beside it. */
void typed_draw(const struct typed *t, const char *label, int width, struct buf *out);

/* Appends text in lines of at most `width` columns, broken between words; all but the first begin with `indent` blanks,
 * so that no line of a stranger looks like one of ours. */
void typed_wrap(struct bytes text, int indent, int width, struct buf *out);

#endif
