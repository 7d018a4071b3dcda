/* SPDX-License-Identifier: Apache-2.0 */
/* screen.h: the terminal while a program draws on all of it: taken over, read key by key, and given back as it was,
 * also when the program crashes. There is one. */
#ifndef P2POS_CLI_UI_SCREEN_H
#define P2POS_CLI_UI_SCREEN_H

#include "proto/base/buf.h"

/* Keys without a character of their own; the others are their ASCII code. */
enum screen_key {
	KEY_ESCAPE = 27,
	KEY_UP = 256,
	KEY_DOWN,
	KEY_PAGE_UP,
	KEY_PAGE_DOWN,
	KEY_HOME,
	KEY_END,
	KEY_OTHER, /* one that has no meaning here */
};

/* Can it be drawn on, and be asked for keys? */
bool screen_is_usable(void);

/* Does it show more than ASCII? As the environment says: LC_ALL, LC_CTYPE, LANG. */
bool screen_is_utf8(void);

/* Takes it over: its own page, no cursor, keys at once. P2P_ERR_IO. */
int screen_open(void);
/* Keys at once and not shown, and all else as it is: for a line at the bottom. P2P_ERR_IO. */
int screen_open_line(void);
/* Shows again what was there before. Does nothing when it is not taken. */
void screen_close(void);

void screen_size(int *ret_width, int *ret_height);

/* False when nobody is there any more. */
bool screen_write(struct bytes out);

/* The keys that were pressed, at most `max`. Waits for none, only for the rest of one that has begun to arrive.
 * -1: nobody is there any more. */
int screen_read_keys(int *keys, int max);

#endif
