/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/progress.h"

#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "cli/ui/out.h"
#include "cli/ui/wrap.h"
#include "proto/base/unicode.h"

#define LABEL_COLUMNS 26
#define DRAW_MS   100
#define FIRST_DRAW_MS 300 /* shorter transfers show no progress */
#define ROWS_RESERVED 3   /* terminal rows that progress lines do not use */

void progress_begin(struct progress *p, const struct cli *c)
{
	*p = (struct progress){.c = c, .began = cli_clock_ms()};
}

bool progress_is_due(const struct progress *p)
{
	int64_t now = cli_clock_ms();

	return p->c->tty && !p->c->json && !p->c->quiet && isatty(STDERR_FILENO) && now - p->drawn >= DRAW_MS &&
	       now - p->began >= FIRST_DRAW_MS;
}

const char *progress_format_bytes(uint64_t bytes, char to[32])
{
	static const char *const units[] = {"B", "kB", "MB", "GB"};
	double n = (double)bytes;
	int i = 0;

	for (; n >= 1000 && i < 3; i++)
		n /= 1000;
	(void)snprintf(to, 32, i == 0 || n >= 100 ? "%.0f %s" : "%.1f %s", n, units[i]);
	return to;
}

static int max_rows(void)
{
	struct winsize size = {0};

	(void)ioctl(STDERR_FILENO, TIOCGWINSZ, &size);
	return size.ws_row > ROWS_RESERVED ? size.ws_row - ROWS_RESERVED : 1;
}

/* Moves the cursor to the first progress line on the screen. */
static void move_cursor_up(struct progress *p)
{
	if (p->shown)
		(void)buf_printf(&p->out, "\033[%dA", p->shown);
}

/* A file name is a peer's text, and may have wide characters. */
static void put_label(struct buf *out, const char *what)
{
	struct buf label = BUF_INIT;

	wrap_escape(&label, what);
	while (wrap_measure(buf_cstr(&label)) > LABEL_COLUMNS)
		buf_truncate(&label, unicode_head(buf_bytes(&label), label.len - 1).len);
	(void)buf_printf(out, "\r\033[K%s%*s", buf_cstr(&label), LABEL_COLUMNS - wrap_measure(buf_cstr(&label)), "");
	buf_deinit(&label);
}

void progress_add_row(struct progress *p, const char *what, uint64_t done, uint64_t all)
{
	int64_t ms = cli_clock_ms() - p->began;
	char amount[32], rate[32], left[32];

	if (p->rows == 0)
		move_cursor_up(p);
	if (p->rows == max_rows()) {
		p->more++;
		return;
	}
	p->rows++;
	put_label(&p->out, what);
	(void)buf_printf(
		&p->out, " %9s %4d %%", progress_format_bytes(done, amount), (int)(done * 100 / (all ? all : 1)));
	if (done && done < all)
		(void)buf_printf(&p->out, "  %8s/s  %s left", progress_format_bytes(done * 1000 / (uint64_t)ms, rate),
			out_span((int64_t)((double)(all - done) * (double)ms / (double)done / 1000) + 1, left));
	(void)buf_printf(&p->out, "\n");
}

static void flush(struct progress *p)
{
	(void)!write(STDERR_FILENO, p->out.data, p->out.len); /* a lost progress line is harmless */
	buf_reset(&p->out);
}

void progress_draw(struct progress *p)
{
	int rows = p->rows;

	if (p->more) {
		(void)buf_printf(&p->out, "\r\033[Kand %d more\n", p->more);
		rows++;
	}
	for (int i = rows; i < p->shown; i++) /* erase the surplus lines of the previous frame */
		(void)buf_printf(&p->out, "\r\033[K\n");
	if (p->shown > rows)
		(void)buf_printf(&p->out, "\033[%dA", p->shown - rows);
	p->shown = rows;
	p->rows = p->more = 0;
	p->drawn = cli_clock_ms();
	flush(p);
}

void progress_clear(struct progress *p)
{
	if (p->shown) {
		move_cursor_up(p);
		for (int i = 0; i < p->shown; i++)
			(void)buf_printf(&p->out, "\r\033[K\n");
		move_cursor_up(p);
		p->shown = 0;
		flush(p);
	}
	buf_deinit(&p->out);
}
