/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/screen.h"

#include <errno.h>
#include <langinfo.h>
#include <locale.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "proto/base/err.h"

#define ESCAPE_TIMEOUT_MS 50 /* bytes that arrive later belong to another key */
#define DEFAULT_WIDTH     80 /* for a terminal that does not report its size */
#define DEFAULT_HEIGHT    24

static const char enter[] = "\033[?1049h\033[?25l";
/* The cursor moves down first, so that a terminal without an alternate screen continues below the drawing. */
static const char leave[] = "\033[0m\033[999;1H\r\n\033[?25h\033[?1049l";

/* The signal handler uses these. */
static struct termios saved_termios;
static volatile sig_atomic_t is_open, has_alternate_screen;

/* The last four reach the handler only if the caller does not block them for a signalfd. */
static const int fatal_signals[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGINT, SIGQUIT, SIGTERM, SIGHUP};
#define FATAL_SIGNALS (sizeof(fatal_signals) / sizeof(fatal_signals[0]))
static struct sigaction saved_actions[FATAL_SIGNALS];

bool screen_is_usable(void)
{
	const char *term = getenv("TERM");

	return isatty(STDIN_FILENO) && isatty(STDOUT_FILENO) && term && *term && strcmp(term, "dumb") != 0;
}

/* What matters is the terminal's encoding, not whether the locale is installed on this machine. */
bool screen_is_utf8(void)
{
	const locale_t locale = newlocale(LC_CTYPE_MASK, "", (locale_t)0);
	bool is_utf8;

	if (!locale) /* ssh forwards the name of a desktop's locale, which servers often lack */
		return true;
	is_utf8 = strcmp(nl_langinfo_l(CODESET, locale), "UTF-8") == 0;
	freelocale(locale);
	return is_utf8;
}

void screen_close(void)
{
	if (!is_open)
		return;
	is_open = 0;
	/* This also runs in the signal handler, and no caller could act on an error. */
	if (has_alternate_screen && write(STDOUT_FILENO, leave, sizeof(leave) - 1) < 0)
		(void)errno;
	(void)tcsetattr(STDIN_FILENO, TCSANOW, &saved_termios);
}

/* Restores the terminal, then raises the signal again with its previous disposition. */
static void on_fatal_signal(int sig)
{
	screen_close();
	for (size_t i = 0; i < FATAL_SIGNALS; i++)
		if (fatal_signals[i] == sig)
			(void)sigaction(sig, &saved_actions[i], NULL);
	/* A shell starts background jobs with SIGINT ignored, but Ctrl-C must still end the view. */
	if (sig == SIGINT)
		(void)signal(sig, SIG_DFL);
	(void)raise(sig);
}

static void catch_fatal_signals(void)
{
	static bool watched;
	struct sigaction a = {.sa_handler = on_fatal_signal};

	for (size_t i = 0; i < FATAL_SIGNALS && !watched; i++)
		(void)sigaction(fatal_signals[i], &a, &saved_actions[i]);
	watched = true;
}

static int enter_raw_mode(void)
{
	struct termios raw;

	if (tcgetattr(STDIN_FILENO, &saved_termios) != 0)
		return P2P_ERR_IO;
	raw = saved_termios;
	/* Ctrl-C, Ctrl-Z and Ctrl-\ still send signals. Ctrl-S is disabled, because the view would appear to hang. */
	raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	raw.c_iflag &= ~(tcflag_t)IXON;
	raw.c_cc[VMIN] = 0;
	raw.c_cc[VTIME] = 0;
	catch_fatal_signals();
	if (tcsetattr(STDIN_FILENO, TCSANOW, &raw) != 0)
		return P2P_ERR_IO;
	is_open = 1;
	return 0;
}

int screen_open(void)
{
	has_alternate_screen = 1;
	return enter_raw_mode() == 0 && screen_write(bytes_of(enter, sizeof(enter) - 1)) ? 0 : P2P_ERR_IO;
}

int screen_open_line(void)
{
	has_alternate_screen = 0;
	return enter_raw_mode();
}

void screen_size(int *ret_width, int *ret_height)
{
	struct winsize size = {0};

	(void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
	*ret_width = size.ws_col ? size.ws_col : DEFAULT_WIDTH;
	*ret_height = size.ws_row ? size.ws_row : DEFAULT_HEIGHT;
}

bool screen_write(struct bytes out)
{
	while (out.len) {
		ssize_t n = write(STDOUT_FILENO, out.at, out.len);

		if (n < 0 && errno == EAGAIN) {
			struct pollfd p = {.fd = STDOUT_FILENO, .events = POLLOUT};

			(void)poll(&p, 1, -1);
			continue;
		}
		if (n < 0 && errno != EINTR)
			return false;
		out = bytes_from(out, n < 0 ? 0 : (size_t)n);
	}
	return true;
}

/* ---- keys ---- */

/* Parses ESC [ or ESC O, parameters and a final character. Returns the length, or 0 if the sequence is incomplete. */
static size_t parse_sequence(const char *in, size_t len, int *ret_key)
{
	static const struct {
		char end;
		int number, key;
	} keys[] = {{'A', 0, KEY_UP}, {'B', 0, KEY_DOWN}, {'H', 0, KEY_HOME}, {'F', 0, KEY_END},
		{'~', 1, KEY_HOME}, {'~', 7, KEY_HOME}, {'~', 4, KEY_END}, {'~', 8, KEY_END}, {'~', 5, KEY_PAGE_UP},
		{'~', 6, KEY_PAGE_DOWN}};
	int number = 0;
	size_t n = 2;

	while (n < len && in[n] >= 0x20 && in[n] < 0x40) {
		if (in[n] >= '0' && in[n] <= '9' && number < 100)
			number = number * 10 + in[n] - '0';
		n++;
	}
	if (n >= len)
		return 0;
	*ret_key = KEY_OTHER;
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		if (keys[i].end == in[n] && keys[i].number == number)
			*ret_key = keys[i].key;
	return n + 1;
}

/* Parses the first key. Returns its length, or 0 if more bytes may belong to it. */
static size_t parse_key(const char *in, size_t len, int *ret_key)
{
	if (in[0] != KEY_ESCAPE) {
		*ret_key = (uint8_t)in[0] < 0x80 ? in[0] : KEY_OTHER;
		return 1;
	}
	if (len == 1)
		return 0;
	if (in[1] == '[' || in[1] == 'O')
		return parse_sequence(in, len, ret_key);
	*ret_key = KEY_ESCAPE;
	return 1;
}

int screen_read_keys(int *keys, int max)
{
	struct pollfd p = {.fd = STDIN_FILENO, .events = POLLIN};
	char in[256];
	size_t len = 0;
	int count = 0;

	while (count < max) {
		size_t used = len ? parse_key(in, len, &keys[count]) : 0;
		ssize_t n;

		if (used) {
			count++;
			len -= used;
			memmove(in, in + used, len);
			continue;
		}
		if (poll(&p, 1, len ? ESCAPE_TIMEOUT_MS : 0) <= 0 || len == sizeof(in))
			break;
		n = read(STDIN_FILENO, in + len, sizeof(in) - len);
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return -1;
		len += (size_t)n;
	}
	if (len && count < max) /* a lone ESC, or an incomplete sequence */
		keys[count++] = len == 1 ? KEY_ESCAPE : KEY_OTHER;
	return count;
}
