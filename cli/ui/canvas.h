/* SPDX-License-Identifier: Apache-2.0 */
/* canvas.h: an in-memory screen buffer. Drawing is clipped at the edges, and only the rows that changed are sent to the
 * terminal.
 *
 * A cell holds a printable character; a wide one takes two cells. Control characters and invalid UTF-8 become '?', so
 * that a peer's text cannot move the cursor or colour the screen. */
#ifndef P2POS_CLI_UI_CANVAS_H
#define P2POS_CLI_UI_CANVAS_H

#include "proto/base/buf.h"

#define CANVAS_WIDTH_MAX  500 /* the rest of a larger terminal stays empty */
#define CANVAS_HEIGHT_MAX 300
#define CANVAS_BARS       8 /* number of bar heights */

/* A style is one colour, combined with any of the attributes. */
enum canvas_style {
	CANVAS_PLAIN = 0,
	CANVAS_RED = 1,
	CANVAS_GREEN = 2,
	CANVAS_YELLOW = 3,
	CANVAS_BOLD = 4,
	CANVAS_FAINT = 8,
	CANVAS_REVERSE = 16,
};

struct canvas_cell {
	uint32_t glyph; /* a code point; 0 for the right half of a wide character */
	uint32_t style;
};

struct canvas {
	int width, height;
	struct canvas_cell *cells; /* owned; in row-major order */
};

/* The capabilities of the terminal. */
struct canvas_caps {
	bool utf8;  /* if false, bars are drawn in ASCII and other non-ASCII characters become '?' */
	bool color; /* if false, only bold, faint and reverse are used */
};

/* Creates an empty canvas. Both sizes are clamped to the range from 1 to their maximum. */
void canvas_init(struct canvas *c, int width, int height);
void canvas_deinit(struct canvas *c);

/* Writes `text` into at most `room` cells of a row. Truncated text ends with "..". Cells outside the canvas are
 * ignored. Returns the column after the text. */
int canvas_put(struct canvas *c, int row, int col, int room, unsigned style, const char *text);

/* Like canvas_put(), but wraps between words. Returns the number of rows used, at most `rows`. */
int canvas_put_wrapped(struct canvas *c, int row, int col, int rows, unsigned style, const char *text);

void canvas_put_bar(struct canvas *c, int row, int col, unsigned style, int height);

/* Adds a style to a whole row. */
void canvas_mark_row(struct canvas *c, int row, unsigned style);

/* Appends all rows as lines of text, without styles and trailing spaces. */
void canvas_text(const struct canvas *c, struct canvas_caps caps, struct buf *out);

/* Appends the output that changes a terminal from showing `before` to showing `c`. If `before` is NULL or has another
 * size, the whole screen is redrawn. */
void canvas_paint(const struct canvas *c, const struct canvas *before, struct canvas_caps caps, struct buf *out);

#endif
