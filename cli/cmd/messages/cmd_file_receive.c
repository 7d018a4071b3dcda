/* SPDX-License-Identifier: Apache-2.0 */
/* file accept, file get and file cancel. A file arrives in the node's inbox. If the user names a directory, this
 * process moves the file there, because the daemon may lack permission to write to it. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/messages/file_source.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/escape.h"
#include "cli/ui/out.h"
#include "cli/ui/progress.h"
#include "config/file.h"
#include "config/tree_sync.h"
#include "proto/messages/file_code.h"
#include "proto/view/file.h"

#define IDLE_TIMEOUT_MS 60000 /* after this long without progress, the daemon continues alone */
#define PATH_BYTES 8192
#define MODE_MAX   0755

/* ---- moving a file out of the inbox ---- */

static int copy_times(int to, const struct stat *st)
{
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, st->st_mtim};

	return futimens(to, times) == 0 ? 0 : errno;
}

/* Copies the content, the permissions and the modification time. */
static int copy_file(int from, const struct stat *st, int to)
{
	int e = file_copy_all(from, to);

	if (!e && fchmod(to, st->st_mode & MODE_MAX) != 0)
		e = errno;
	return e ? e : copy_times(to, st);
}

struct tree_copy {
	int root;    /* of the new tree, which only this user can write to */
	uid_t owner; /* of every entry of the source */
};

static int create_entry(void *arg, const struct tree_entry *entry)
{
	const struct tree_copy *t = arg;
	const int root = t->root;
	int to, e;

	if (entry->st.st_uid != t->owner)
		return EPERM;
	if (S_ISLNK(entry->st.st_mode))
		return symlinkat(entry->target, root, entry->path) == 0 ? 0 : errno;
	if (S_ISDIR(entry->st.st_mode))
		return mkdirat(root, entry->path, 0700) == 0 &&
				       fchmodat(root, entry->path, entry->st.st_mode & MODE_MAX, 0) == 0
			       ? 0
			       : errno;
	to = openat(root, entry->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (to < 0)
		return errno;
	e = copy_file(entry->fd, &entry->st, to);
	close(to);
	return e;
}

static int set_entry_time(void *arg, const struct tree_entry *entry)
{
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, entry->st.st_mtim};
	const struct tree_copy *t = arg;

	return utimensat(t->root, entry->path, times, AT_SYMLINK_NOFOLLOW) == 0 ? 0 : errno;
}

static int remove_entry(void *arg, const struct tree_entry *entry)
{
	(void)arg;
	return unlinkat(entry->parent, entry->name, S_ISDIR(entry->st.st_mode) ? AT_REMOVEDIR : 0) == 0 ? 0 : errno;
}

static int check_owner(void *arg, const struct tree_entry *entry)
{
	return entry->st.st_uid == *(const uid_t *)arg ? 0 : EPERM;
}

/* Removes the open file or directory `name` in `parent`. It stops at an entry that has another owner than `fd`. */
static void remove_tree(int parent, const char *name, int fd)
{
	struct stat st;
	struct tree_walk walk = {.enter = check_owner, .leave = remove_entry, .arg = &st.st_uid};

	if (fstat(fd, &st) != 0)
		return;
	if (S_ISDIR(st.st_mode))
		(void)tree_walk(&walk, fd);
	(void)unlinkat(parent, name, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0);
}

static int copy_tree(int from, const struct stat *st, int to)
{
	struct tree_copy t = {.root = to, .owner = st->st_uid};
	struct tree_walk walk = {.enter = create_entry, .leave = set_entry_time, .arg = &t};
	int e = tree_walk(&walk, from);

	if (!e && fchmod(to, st->st_mode & MODE_MAX) != 0)
		e = errno;
	return e ? e : copy_times(to, st);
}

/* Moves `part` to a free name in `dir`. Returns 0 or an errno. */
static int rename_to_free_name(
	const char *part, bool is_directory, const char *dir, const char *name, char to[PATH_BYTES])
{
	char copy_name[FILE_STORED_MAX + 1];

	for (unsigned i = 1; i <= FILE_COPIES_MAX; i++) {
		(void)snprintf(to, PATH_BYTES, "%s/%s", dir,
			is_directory ? file_number_name(name, i, copy_name) : file_copy_name(name, i, copy_name));
		/* An empty directory reserves the name, and rename() replaces it. */
		if (is_directory ? mkdir(to, 0700) == 0 : link(part, to) == 0)
			return (is_directory ? rename(part, to) : unlink(part)) == 0 ? 0 : errno;
		if (errno != EEXIST)
			break;
	}
	return errno;
}

static int create_part(char part[PATH_BYTES], bool is_directory)
{
	if (!is_directory)
		return mkstemp(part);
	return mkdtemp(part) ? open(part, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) : -1;
}

static int copy_atomically(int from, const struct stat *st, const char *dir, const char *name, char to[PATH_BYTES])
{
	const bool is_directory = S_ISDIR(st->st_mode);
	char part[PATH_BYTES];
	int out, e;

	(void)snprintf(part, sizeof(part), "%s/.part-XXXXXX", dir);
	out = create_part(part, is_directory);
	if (out < 0)
		return errno;
	e = is_directory ? copy_tree(from, st, out) : copy_file(from, st, out);
	if (!e && is_directory)
		e = tree_sync(out);
	else if (!e && fsync(out) != 0)
		e = errno;
	if (!e)
		e = rename_to_free_name(part, is_directory, dir, name, to);
	if (e)
		remove_tree(AT_FDCWD, part, out);
	close(out);
	return e;
}

/* Moves `source` in `parent` atomically, provided that all of it belongs to `owner`. Returns 0 or an errno. */
static int move_owned(int parent, const char *source, uid_t owner, const char *dir, const char *name,
	char to[PATH_BYTES])
{
	int from = openat(parent, source, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY), e;
	char inbox_name[FILE_NAME_MAX + 1];
	struct file_offer offer = {0};
	struct stat st = {0};

	if (from < 0)
		return errno;
	e = fstat(from, &st) == 0 ? 0 : errno;
	if (!e && (st.st_uid != owner || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode))))
		e = EPERM;
	(void)snprintf(offer.name, sizeof(offer.name), "%s", name);
	if (S_ISDIR(st.st_mode) && file_name_fits_kind(offer.name, FILE_DIRECTORY))
		offer.attributes.kind = FILE_DIRECTORY;
	if (!e)
		e = copy_atomically(from, &st, dir, file_offer_inbox_name(&offer, inbox_name), to);
	if (!e) /* without permission to remove it, a copy stays in the inbox */
		remove_tree(parent, source, from);
	close(from);
	return e;
}

/* `path` and `name` come from the daemon, which has fewer privileges than a caller that is root. So only the daemon's
 * own files are moved, and their directory is resolved only once. Returns 0 or an errno. */
static int move_from_inbox(struct cli *c, const char *path, const char *dir, const char *name, char to[PATH_BYTES])
{
	const char *slash = strrchr(path, '/');
	char inbox[PATH_BYTES] = ".";
	struct ucred peer = {0};
	socklen_t len = sizeof(peer);
	int parent, e;

	if (!file_name_is_safe(bytes_str(name)))
		return EINVAL;
	if (getsockopt(rpc_fd(c), SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0)
		return errno;
	if (slash)
		(void)snprintf(inbox, sizeof(inbox), "%.*s", (int)(slash + 1 - path), path);
	parent = open(inbox, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (parent < 0)
		return errno;
	e = move_owned(parent, slash ? slash + 1 : path, peer.uid, dir, name, to);
	close(parent);
	return e;
}

/* ---- waiting for the transfer ---- */

static int subscribe(struct cli *c)
{
	return reply_require(c, "events.subscribe", json_pack("{s:[s,s]}", "types", "file.progress", "file.done"));
}

/* Sets `ret` to the file.done event, or to NULL after a timeout. Returns 0 or the exit code. */
static int wait_for_transfer(struct cli *c, const struct view_download *offer, json_t **ret)
{
	int64_t until = rpc_get_deadline_ms(c, IDLE_TIMEOUT_MS);
	struct progress progress;
	json_t *e;
	int code;

	*ret = NULL;
	progress_begin(&progress, c);
	while ((code = rpc_next_event_by(c, until, &e)) == 0) {
		const struct view_download event = view_read_download(e);
		const bool is_ours = strcmp(event.id, offer->id) == 0;

		if (is_ours && event.is_done) {
			*ret = e;
			break;
		}
		if (is_ours && !c->has_timeout)
			until = cli_clock_ms() + IDLE_TIMEOUT_MS;
		if (is_ours && progress_is_due(&progress)) {
			progress_add_row(&progress, offer->name, event.bytes, offer->size);
			progress_draw(&progress);
		}
		json_decref(e);
	}
	progress_clear(&progress);
	return code == CLI_TEMPFAIL ? 0 : code;
}

static void print_received(struct cli *c, json_t *r)
{
	const json_t *paths = json_object_get(r, "paths");
	struct buf text = BUF_INIT;
	char who[OUT_WHO_SIZE];

	if (json_is_string(json_object_get(r, "path"))) {
		escape_text(&text, bytes_str(out_text(r, "path")), false);
		for (size_t i = 1; i < json_array_size(paths); i++) {
			(void)buf_put_u8(&text, '\n');
			escape_text(&text, bytes_str(json_string_value(json_array_get(paths, i))), false);
		}
		printf("%s\n", buf_cstr(&text));
	} else {
		escape_text(&text, bytes_str(out_text(r, "name")), false);
		printf("%s will arrive in this node's inbox when %s is online\n",
			buf_cstr(&text), out_who(c, r, "peer_id", who));
	}
	buf_deinit(&text);
}

/* Waits for the next file of an offer, moves it to `dir`, and appends its path to `paths`, unless the time is up. */
static int receive_next(struct cli *c, const struct view_download *offer, const char *dir, json_t *paths)
{
	char to[PATH_BYTES];
	json_t *done;
	int code = wait_for_transfer(c, offer, &done), e = 0;
	const struct view_download file = view_read_download(done);

	if (done && !file.path)
		code = out_fail(c, CLI_FAILED, NULL, "the transfer failed: %s", file.reason);
	else if (file.path && dir)
		e = move_from_inbox(c, file.path, dir, offer->files ? file.name : offer->name, to);
	if (e)
		code = out_fail(c, CLI_CANTCREAT, NULL, "the file was saved as %s, but cannot be moved to %s: %s",
			file.path, dir, strerror(e));
	if (!code && file.path)
		json_array_append_new(paths, json_string(dir ? to : file.path));
	json_decref(done);
	return code;
}

/* Waits for an accepted offer and moves its files to `dir`. If `dir` is NULL, they stay in the inbox. */
static int complete_transfer(struct cli *c, json_t *take_offer, const char *dir)
{
	const struct view_download offer = view_read_download(take_offer);
	json_t *paths = json_array();
	int code = offer.is_reached ? receive_next(c, &offer, dir, paths) : 0;

	for (size_t i = 1; !code && i == json_array_size(paths) && (int64_t)i < offer.files; i++)
		code = receive_next(c, &offer, dir, paths);
	json_object_set(take_offer, "path", json_array_size(paths) ? json_array_get(paths, 0) : json_null());
	if (offer.files)
		json_object_set(take_offer, "paths", paths);
	json_decref(paths);
	if (!code)
		return out_result(c, take_offer, CLI_OK, print_received);
	json_decref(take_offer);
	return code;
}

static int check_dir(struct cli *c, const char *dir)
{
	struct stat st;

	if (dir && (stat(dir, &st) != 0 || !S_ISDIR(st.st_mode) || access(dir, W_OK) != 0))
		return out_fail(c, CLI_CANTCREAT, NULL, "%s is not a writable directory", dir);
	return 0;
}

/* Starts the transfer with `method`, which receives the first argument as the parameter `param`. */
static int receive_file(struct cli *c, const char *method, const char *param)
{
	const char *dir = c->argc > 1 ? c->argv[1] : NULL;
	json_t *offer = NULL;
	int code = check_dir(c, dir);

	if (!code)
		code = subscribe(c);
	if (!code)
		code = rpc_call(c, method, json_pack("{s:s}", param, c->argv[0]), 0, &offer);
	return code ? code : complete_transfer(c, offer, dir);
}

int cmd_file_accept(struct cli *c)
{
	return receive_file(c, "file.accept", "id");
}

int cmd_file_get(struct cli *c)
{
	struct file_code unused;

	if (file_code_parse(bytes_str(c->argv[0]), &unused)) /* the code is a secret, so it is not echoed */
		return out_fail(c, CLI_DATAERR, NULL, "invalid code: a character is missing or wrong");
	return receive_file(c, "file.get", "code");
}

static void print_cancelled(struct cli *c, json_t *r)
{
	const json_t *m;
	char who[OUT_WHO_SIZE];
	size_t i;

	json_array_foreach(json_object_get(r, "peers"), i, m)
		printf("%s: transfer cancelled\n", out_who(c, m, "peer_id", who));
	if (i == 0)
		printf("the code is no longer valid\n");
}

int cmd_file_cancel(struct cli *c)
{
	json_t *all = NULL, *r;
	int code = 0;

	for (int i = 0; i < c->argc && !code; i++) {
		code = rpc_call(c, "file.cancel", json_pack("{s:s}", "id", c->argv[i]), 0, &r);
		if (code && i > 0)
			out_note(c, "only the %d before that one %s cancelled", i, i == 1 ? "was" : "were");
		if (code)
			break;
		if (all) {
			json_array_extend(json_object_get(all, "peers"), json_object_get(r, "peers"));
			json_decref(r);
		} else {
			all = r;
		}
	}
	if (!code)
		return out_result(c, all, CLI_OK, print_cancelled);
	json_decref(all);
	return code;
}
