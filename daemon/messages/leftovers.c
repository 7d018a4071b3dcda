/* SPDX-License-Identifier: Apache-2.0 */
/* leftovers.c: removes the part files and staging directories of ended offers from the inbox.
 *
 * An offer ends in the database before its files are removed, so a crash can leave them behind. A sweep lists the
 * inbox and looks up the offer of each such file. Files of an unknown offer may belong to another node with the same
 * inbox, and stay until every offer of their age has expired. */
#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "daemon/messages/file_disk.h"
#include "daemon/messages/files_private.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define DELAY_MS      500   /* offers that end together share a sweep */
#define REPEAT_MS     60000 /* while files remain: a client can mark an offer as read, which causes no event */
#define LEFTOVERS_MAX 10000 /* per sweep; the next sweep finds the others once these are gone */

struct leftover {
	struct message_id id;
	int64_t changed_ms;
};

struct inbox_sweep {
	struct files *f;
	char inbox[PATH_MAX], part[FILES_PATH_MAX];
	struct leftover *all;
	size_t count, next;
	bool has_failed;
};

/* Matches .ID.part, and the names that file_unpack.c derives from it. */
static bool parse_name(const char *name, struct message_id *ret)
{
	if (name[0] != '.' || strlen(name) < MESSAGE_ID_TEXT_SIZE)
		return false;
	return bytes_starts(bytes_str(name + MESSAGE_ID_TEXT_SIZE), BYTES_LIT(".part")) &&
	       message_id_parse(bytes_of(name + 1, MESSAGE_ID_TEXT_SIZE - 1), ret) == 0;
}

static void list_inbox(void *arg)
{
	struct inbox_sweep *w = arg;
	DIR *d = opendir(w->inbox);
	const struct dirent *e;
	struct message_id id;
	struct stat st;

	if (!d) {
		w->has_failed = file_disk_error() != P2P_ERR_NOT_FOUND;
		return;
	}
	while (w->count < LEFTOVERS_MAX && (e = readdir(d))) {
		if (!parse_name(e->d_name, &id) || fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0)
			continue;
		w->all = xrealloc(w->all, (w->count + 1) * sizeof(*w->all));
		w->all[w->count++] = (struct leftover){id, (int64_t)st.st_ctime * 1000};
	}
	closedir(d);
}

static void remove_leftover(void *arg)
{
	file_disk_remove_part(((struct inbox_sweep *)arg)->part);
}

static bool can_remove(const struct files *f, const struct leftover *l, const struct msgdb_result *offer)
{
	if (download_exists(f, &l->id))
		return false;
	if (f->closing_count > 0) /* a cancelled download may still be unpacking, and would publish what is left */
		return false;
	if (offer->err == P2P_ERR_NOT_FOUND)
		return l->changed_ms + MESSAGE_LIFE_MS_MAX < files_unix_ms(f);
	return !offer->err && offer->rows[0].state >= MSGDB_READ;
}

static void continue_sweep(void *arg);

static void on_offer(void *arg, const struct msgdb_result *a)
{
	struct inbox_sweep *w = arg;
	const struct leftover *l = &w->all[w->next++];

	if (w->f->is_closed || !can_remove(w->f, l, a)) {
		continue_sweep(w);
		return;
	}
	files_part_path(w->f, &l->id, w->part);
	(void)files_finish_job(w->f); /* it is not closed */
	files_start_job(w->f, remove_leftover, continue_sweep, w);
}

static void continue_sweep(void *arg)
{
	struct inbox_sweep *w = arg;
	struct files *f = w->f;
	const bool is_open = files_finish_job(f);

	if (is_open && w->next < w->count) {
		const struct msgdb_query q = {
			.what = MSGDB_FIND_ONE, .id = w->all[w->next].id, .has_id = true, .limit = 1};

		f->jobs++;
		msgdb_find(messenger_db(f->o.messenger), &q, on_offer, w);
		return;
	}
	if (is_open)
		f->is_sweeping_inbox = false;
	if (is_open && (w->count || w->has_failed) && !timer_is_armed(&f->inbox_timer))
		loop_timer_in_ms(f->o.loop, &f->inbox_timer, REPEAT_MS);
	free(w->all);
	free(w);
}

void leftovers_start_sweep(void *arg, mono_t now)
{
	struct files *f = arg;
	struct inbox_sweep *w;

	(void)now;
	f->is_inbox_sweep_due = false;
	if (f->is_sweeping_inbox) { /* that sweep may have passed the offer that has just ended */
		leftovers_schedule_sweep(f);
		return;
	}
	f->is_sweeping_inbox = true;
	w = xcalloc(1, sizeof(*w));
	w->f = f;
	memcpy(w->inbox, f->inbox, sizeof(w->inbox));
	files_start_job(f, list_inbox, continue_sweep, w);
}

void leftovers_schedule_sweep(struct files *f)
{
	if (!f->is_inbox_sweep_due)
		loop_timer_in_ms(f->o.loop, &f->inbox_timer, DELAY_MS);
	f->is_inbox_sweep_due = true;
}
