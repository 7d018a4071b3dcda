/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/file_save.h"

#include <stdlib.h>

#include "config/file.h"
#include "daemon/io/loop_private.h"
#include "proto/base/mem.h"

struct file_save {
	uv_work_t work;
	struct loop *loop;
	char *path;
	struct buf text;
	mode_t mode;
	int err;
	file_saved_fn *on_done; /* may be NULL */
	void *arg;
	struct file_save *next;
};

/* One queue for the whole process. The first entry is being written, and the others wait. */
static struct file_save *first, *last;

/* Runs in the thread pool. */
static void write_file(uv_work_t *work)
{
	struct file_save *s = work->data;

	s->err = file_replace(s->path, buf_bytes(&s->text), s->mode);
}

static void on_written(uv_work_t *work, int status);

static void start_save(struct file_save *s)
{
	(void)uv_queue_work(loop_uv(s->loop), &s->work, write_file, on_written); /* fails only for a NULL callback */
}

static void on_written(uv_work_t *work, int status)
{
	struct file_save *s = work->data;

	loop_wake_up(s->loop);
	first = s->next;
	if (first)
		start_save(first);
	if (s->on_done)
		s->on_done(s->arg, status ? io_error(status) : s->err);
	buf_deinit(&s->text);
	free(s->path);
	free(s);
}

void file_save(struct loop *l, const char *path, struct bytes text, mode_t mode, file_saved_fn *on_done, void *arg)
{
	struct file_save *s = xcalloc(1, sizeof(*s));

	*s = (struct file_save){.work.data = s, .loop = l, .path = xstrdup(path), .text = BUF_SECRET(0), .mode = mode,
		.on_done = on_done, .arg = arg};
	(void)buf_put(&s->text, text); /* the buffer has no limit */
	if (first)
		last->next = s;
	else
		first = s;
	last = s;
	if (first == s)
		start_save(s);
}
