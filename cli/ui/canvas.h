/* SPDX-License-Identifier: Apache-2.0 */
/* canvas.h: a screen of text in memory: drawn anywhere, cut at its edges, and then told to a terminal as the rows
 * that changed.
 *
 * A cell holds a printable character; a wide one takes two cells. Control characters and invalid UTF-8 become '?', so
 * that a peer's text cannot move the cursor or colour the screen. */
#ifndef P2POS_CLI_UI_CANVAS_H
#define P2POS_CLI_UI_CANVAS_H

#include "proto/base/buf.h"

#define CANVAS_WIDTH_MAX  500 /* a wider or higher terminal stays empty beyond */
#define CANVAS_HEIGHT_MAX 300
#define CANVAS_BARS       8   /* heights of a bar, from 0 */

/* How a cell looks; one colour and any of the rest. */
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
	struct canvas_cell *cells; /* owned; row after row */
};

/* What the terminal can show. */
struct canvas_caps {
	bool utf8;  /* else bars are made of ASCII, and other characters beyond it become '?' */
	bool color; /* else only bold, faint and reverse */
};

/* Empty; sizes are cut to the maxima and are at least 1. */
void canvas_init(struct canvas *c, int width, int height);
void canvas_deinit(struct canvas *c);

/* Writes into at most `room` cells of a row; a longer text ends with "..". Returns the column behind it.
 * Outside of the canvas nothing happens. */
int canvas_put(struct canvas *c, int row, int col, int room, unsigned style, const char *text);

/* The same in several rows, broken between words. Returns how many rows it took, at most `rows`. */
int canvas_put_wrapped(struct canvas *c, int row, int col, int rows, unsigned style, const char *text);

void canvas_put_bar(struct canvas *c, int row, int col, unsigned style, int height);

/* Adds a style to a whole row. */
void canvas_mark_row(struct canvas *c, int row, unsigned style);

/* All rows as lines of text without styles and without blanks at their ends. */
void canvas_text(const struct canvas *c, struct canvas_caps caps, struct buf *out);

/* What turns a terminal that shows `before` into one that shows `c`; NULL, or one of another size: whatever is
 * on it. */
void canvas_paint(const struct canvas *c, const struct canvas *before, struct canvas_caps caps, struct buf *out);

#endif
