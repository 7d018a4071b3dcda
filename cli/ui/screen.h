/* SPDX-License-Identifier: Apache-2.0 */
/* screen.h: full-screen terminal handling. It switches the terminal to unbuffered input, reads keys, and restores the
 * terminal afterwards, also after a crash. The state is global to the process. */
#ifndef P2POS_CLI_UI_SCREEN_H
#define P2POS_CLI_UI_SCREEN_H

#include "proto/base/buf.h"

/* Special keys. All other keys are reported as their ASCII code. */
enum screen_key {
	KEY_ESCAPE = 27,
	KEY_UP = 256,
	KEY_DOWN,
	KEY_PAGE_UP,
	KEY_PAGE_DOWN,
	KEY_HOME,
	KEY_END,
	KEY_OTHER, /* any key that is not recognized */
};

/* Returns true if standard input and output are a terminal that supports cursor movement. */
bool screen_is_usable(void);

/* Returns true if LC_ALL, LC_CTYPE or LANG selects UTF-8, or a locale that is not installed. */
bool screen_is_utf8(void);

/* Switches to the alternate screen, hides the cursor and turns off line buffering and echo. Returns 0 or P2P_ERR_IO. */
int screen_open(void);
/* Turns off only line buffering and echo, for an input line. Returns 0 or P2P_ERR_IO. */
int screen_open_line(void);
/* Restores the terminal. Does nothing if the screen is not open. */
void screen_close(void);

void screen_size(int *ret_width, int *ret_height);

/* Returns false if the terminal has hung up. */
bool screen_write(struct bytes out);

/* Reads at most `max` keys and returns their number, or -1 if the terminal has hung up. It waits only for the rest of
 * an incomplete escape sequence. */
int screen_read_keys(int *keys, int max);

#endif
