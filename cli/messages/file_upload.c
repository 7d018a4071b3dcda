/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/messages/file_upload.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "cli/messages/file_source.h"
#include "cli/rpc.h"
#include "cli/ui/escape.h"
#include "cli/ui/out.h"
#include "cli/ui/progress.h"
#include "config/file.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"
#include "proto/view/file.h"

static int explain_error(struct cli *c, const char *path, int err, int code)
{
	if (err == EAGAIN)
		return out_fail(c, CLI_TEMPFAIL, NULL, "%s changed while it was being read; it was not sent", path);
	if (err == ENOTSUP || err == EXDEV)
		return out_fail(c, CLI_NOINPUT,
			"to send links and special files, archive them first: tar -czf FILE DIRECTORY",
			"%s %s", path,
			err == ENOTSUP ? "is not a regular file or a directory"
				       : "is a link that may leave the directory: its target must be a relative path "
					 "inside it, with '..' only at the start");
	if (err == EILSEQ)
		return out_fail(c, CLI_DATAERR, NULL,
			"%s: a path must have no control characters, and at most %d bytes and %d levels",
			path, ARCHIVE_PATH_MAX, ARCHIVE_DEPTH_MAX);
	if (err == EFBIG)
		return out_fail(c, CLI_DATAERR, "split it into parts: split -b 8G FILE",
			"%s is too large: the limit is %llu bytes", path, (unsigned long long)FILE_BYTES_MAX);
	if (err == E2BIG)
		return out_fail(c, CLI_DATAERR, NULL, "%s has more than %d entries", path, ARCHIVE_ENTRIES_MAX);
	if (err == ENOSPC)
		return out_fail(c, CLI_IOERR, NULL,
			"cannot copy %s: not enough disk space; free some, or lower file.reserve", path);
	return out_fail(c, code, NULL, "cannot %s %s: %s", code == CLI_NOINPUT ? "read" : "copy", path, strerror(err));
}

/* Names the entry of a directory that caused the error. `code` is for errors without a code of their own. */
static int report_error(struct cli *c, const char *path, const struct file_source *s, int err, int code)
{
	struct buf where = BUF_INIT;

	escape_text(&where, bytes_str(s->is_stream ? "standard input" : path), false);
	if (s->walk.path[0] && err != EFBIG && err != E2BIG) {
		(void)buf_put_str(&where, "/");
		escape_text(&where, bytes_str(s->walk.path), false);
	}
	code = explain_error(c, buf_cstr(&where), err, code);
	buf_deinit(&where);
	return code;
}

static struct bytes get_last_component(const char *path)
{
	struct bytes all = bytes_str(path);
	const uint8_t *slash;

	while (all.len > 1 && all.at[all.len - 1] == '/')
		all.len--;
	slash = memrchr(all.at, '/', all.len);
	return slash ? bytes_from(all, (size_t)(slash + 1 - all.at)) : all;
}

void file_upload_derive_name(const char *path, struct buf *out)
{
	struct bytes name = get_last_component(path);
	char *real = bytes_eq(name, BYTES_LIT(".")) || bytes_eq(name, BYTES_LIT("..")) ? realpath(path, NULL) : NULL;
	size_t len;

	if (real)
		name = get_last_component(real);
	for (; name.len; name = bytes_from(name, len))
		if (unicode_decode(name, &len) >= 0x80 && len == 1)
			(void)buf_printf(out, "%%%02X", name.at[0]);
		else
			(void)buf_put(out, bytes_head(name, len));
	free(real);
}

static int choose_name(struct cli *c, const char *path, const char *name, struct file_offer *offer)
{
	const char *suffix = offer->attributes.kind == FILE_DIRECTORY ? FILE_ARCHIVE_SUFFIX : "";
	const size_t max = FILE_NAME_MAX - strlen(suffix);
	struct buf chosen = BUF_INIT;
	bool is_valid;

	if (name)
		(void)buf_put_str(&chosen, name);
	else
		file_upload_derive_name(path, &chosen);
	is_valid = chosen.len <= max && file_name_is_safe(buf_bytes(&chosen));
	if (is_valid)
		(void)snprintf(offer->name, sizeof(offer->name), "%s%s", buf_cstr(&chosen), suffix);
	buf_deinit(&chosen);
	if (!is_valid)
		return out_fail(c, CLI_USAGE, "send it under another name: --name NAME",
			"invalid file name for '%s': a name must have 1 to %zu bytes, must not start with '.', and "
			"must not "
			"contain '/' or control characters",
			path, max);
	return 0;
}

/* The caller calls close_source(), also after an error. */
static int open_source(struct cli *c, const char *path, const char *name, struct file_source *s)
{
	const bool is_stream = strcmp(path, "-") == 0;
	int fd = is_stream ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), err = errno;

	*s = (struct file_source){.fd = -1};
	if (fd >= 0)
		err = file_source_init(s, fd, is_stream);
	if (err)
		return report_error(c, path, s, err, CLI_NOINPUT);
	if (is_stream && !name)
		return out_fail(c, CLI_USAGE, NULL, "--name is required to send standard input");
	return choose_name(c, path, name, &s->offer);
}

static void close_source(const struct file_source *s)
{
	if (s->fd >= 0 && !s->is_stream)
		close(s->fd);
}

int file_upload_check(struct cli *c, const char *path, const char *name)
{
	struct file_source s;
	int code = open_source(c, path, name, &s);

	close_source(&s);
	return code;
}

struct reading {
	struct progress progress;
	uint64_t size;
};

static void draw_progress(void *arg, uint64_t bytes)
{
	struct reading *r = arg;

	if (r->size == 0 || !progress_is_due(&r->progress))
		return;
	progress_add_row(&r->progress, "reading", bytes, r->size);
	progress_draw(&r->progress);
}

/* The daemon deletes an abandoned upload only at its next start. */
static void abandon_upload(struct cli *c, int fd)
{
	if (ftruncate(fd, 0) != 0)
		out_note(c, "cannot free the disk space of the incomplete copy: %s", strerror(errno));
	close(fd);
}

static int fill_upload(struct cli *c, struct file_source *s, int *ret_fd)
{
	struct reading r = {.size = s->offer.size};
	int to = rpc_take_file(c), err;

	if (to < 0)
		return EPROTO;
	progress_begin(&r.progress, c);
	s->on_progress = draw_progress;
	s->arg = &r;
	err = file_source_copy(s, to);
	s->on_progress = NULL;
	s->arg = NULL;
	progress_clear(&r.progress);
	if (err)
		abandon_upload(c, to);
	else
		*ret_fd = to;
	return err;
}

static void note_changed_name(struct cli *c, const char *path, const struct file_offer *offer)
{
	char sent_as[FILE_NAME_MAX + 1];

	if (!text_is_utf8(get_last_component(path)))
		out_note(c, "the name is not UTF-8, so it is sent as %s", file_offer_inbox_name(offer, sent_as));
}

static int upload_source(struct cli *c, const char *path, const char *name, struct file_upload *u)
{
	const struct file_attributes *a = &u->offer.attributes;
	struct file_source s;
	json_t *upload = NULL;
	int code = open_source(c, path, name, &s), err;

	if (!code)
		code = rpc_call(c, "file.new", json_pack("{s:I}", "size", (json_int_t)s.offer.size), 0, &upload);
	if (!code && !name)
		note_changed_name(c, path, &s.offer);
	s.reserve_max = view_read_upload(upload).reserve_max;
	err = code ? 0 : fill_upload(c, &s, &u->fd);
	if (err)
		code = report_error(c, path, &s, err, CLI_IOERR);
	if (!code) {
		u->offer = s.offer;
		u->params = json_pack("{s:s, s:s, s:s}", "upload", view_read_upload(upload).id, "name", s.offer.name,
			"kind", file_kind_name(a->kind));
		/* A mode that limits nothing is the default for a file. A directory without one is private. */
		if (a->mode && (a->kind == FILE_DIRECTORY || a->mode != file_limit_mode(a->kind, 0777)))
			json_object_set_new(u->params, "mode", json_integer(a->mode));
		if (a->has_mtime)
			json_object_update_new(u->params, json_pack("{s:I, s:I}", "mtime_s",
				(json_int_t)(a->mtime_ns / 1000000000),
				"mtime_ns", (json_int_t)(a->mtime_ns % 1000000000)));
	}
	close_source(&s);
	json_decref(upload);
	return code;
}

int file_upload(struct cli *c, const char *path, const char *name, struct file_offer *ret_offer, json_t **ret_params)
{
	struct file_upload u = {.fd = -1};
	int code = upload_source(c, path, name, &u);

	if (!code) {
		*ret_offer = u.offer;
		*ret_params = json_incref(u.params);
	}
	file_upload_deinit(&u);
	return code;
}

static int keep_piece(void *content, struct bytes piece)
{
	(void)buf_put(content, piece); /* no maximum */
	return 0;
}

/* Like file_source_copy(), it reads the file twice. Its size and kind were known before it was opened. */
static int read_small_file(struct cli *c, const char *path, struct buf *content, struct file_offer *ret)
{
	struct file_source s;
	int code = open_source(c, path, NULL, &s), err = EAGAIN;

	s.on_piece = keep_piece;
	s.arg = content;
	if (!code && s.offer.size <= FILE_PACK_BYTES_MAX && s.offer.attributes.kind != FILE_DIRECTORY)
		err = file_source_hash(&s);
	*ret = s.offer;
	s.on_piece = NULL;
	if (!err)
		err = file_source_hash(&s);
	if (!err && !file_hash_eq(&ret->root, &s.offer.root))
		err = EAGAIN;
	if (!code && err)
		code = report_error(c, path, &s, err, CLI_NOINPUT);
	if (!code)
		note_changed_name(c, path, ret);
	close_source(&s);
	return code;
}

/* Appends the hash list to `content`, and writes both. Returns 0 or an errno. */
static int write_upload(struct cli *c, struct buf *content)
{
	const size_t size = content->len;
	const int to = rpc_take_file(c);
	struct file_hash hash;
	int err;

	if (to < 0)
		return EPROTO;
	for (uint32_t i = 0; i < file_pieces(size); i++) {
		file_hash_piece(bytes_of(content->data + (size_t)i * FILE_PIECE_BYTES, file_piece_len(size, i)), &hash);
		(void)buf_put(content, bytes_of(hash.at, sizeof(hash.at)));
	}
	err = file_write_all(to, buf_bytes(content));
	if (err)
		abandon_upload(c, to);
	else
		close(to);
	return err;
}

int file_upload_pack(struct cli *c, char *const *paths, size_t count, struct file_offer *ret_files, json_t **ret_params)
{
	struct buf content = BUF_INIT, lines = BUF_INIT;
	json_t *upload = NULL;
	int code = 0, err;

	for (size_t i = 0; i < count && !code; i++) {
		code = read_small_file(c, paths[i], &content, &ret_files[i]);
		file_pack_add(&lines, &ret_files[i]);
	}
	if (!code)
		code = rpc_call(c, "file.new", json_pack("{s:I}", "size", (json_int_t)content.len), 0, &upload);
	err = code ? 0 : write_upload(c, &content);
	if (err)
		code = explain_error(c, "the files", err, CLI_IOERR);
	if (!code)
		*ret_params = json_pack("{s:s, s:o, s:s}", "upload", view_read_upload(upload).id, "name",
			json_sprintf("%zu files", count), "pack", buf_cstr(&lines));
	json_decref(upload);
	buf_deinit(&content);
	buf_deinit(&lines);
	return code;
}

static int copy_upload(struct cli *c, struct file_upload *u)
{
	const int to = rpc_take_file(c);
	off_t at = 0;
	ssize_t n;

	if (to < 0)
		return EPROTO;
	do
		n = sendfile(to, u->fd, &at, (size_t)FILE_PIECE_BYTES);
	while (n > 0);
	if (n < 0) {
		const int err = errno;

		abandon_upload(c, to);
		return err;
	}
	close(u->fd);
	u->fd = to;
	return 0;
}

int file_upload_next(struct cli *c, const char *path, const char *name, struct file_upload *u)
{
	json_t *upload;
	int code, err;

	if (u->fd < 0)
		return upload_source(c, path, name, u);
	code = rpc_call(c, "file.new", json_pack("{s:I}", "size", (json_int_t)u->offer.size), 0, &upload);
	if (code)
		return code;
	json_object_set_new(u->params, "upload", json_string(view_read_upload(upload).id));
	json_decref(upload);
	err = copy_upload(c, u);
	return err ? out_fail(c, CLI_IOERR, NULL, "cannot copy %s to p2posd again: %s", path, strerror(err)) : 0;
}

void file_upload_deinit(struct file_upload *u)
{
	if (u->fd >= 0)
		close(u->fd);
	json_decref(u->params);
}
