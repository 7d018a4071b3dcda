/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/messages/file_source.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "config/file.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define WRITEBACK_BYTES (8 << 20)

/* ---- directory trees ---- */

static int compare_names(const void *a, const void *b, void *names)
{
	return strcmp((const char *)names + *(const uint32_t *)a, (const char *)names + *(const uint32_t *)b);
}

/* Appends the names in `dir` to `names`, and their offsets in sorted order to `order`. */
static int list_names(struct tree_walk *w, int dir, struct buf *names, struct buf *order)
{
	int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), err = 0;
	DIR *d = fd < 0 ? NULL : fdopendir(fd);

	if (!d) {
		err = errno;
		if (fd >= 0)
			close(fd);
		return err;
	}
	while (!err) {
		const uint32_t at = (uint32_t)names->len;
		const struct dirent *e;

		errno = 0;
		e = readdir(d);
		if (!e) {
			err = errno;
			break;
		}
		if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
			continue;
		(void)buf_put(order, bytes_of(&at, sizeof(at)));
		(void)buf_put(names, bytes_of(e->d_name, strlen(e->d_name) + 1));
		err = ++w->count > ARCHIVE_ENTRIES_MAX ? E2BIG : 0;
	}
	closedir(d);
	if (order->len)
		qsort_r(order->data, order->len / sizeof(uint32_t), sizeof(uint32_t), compare_names, names->data);
	return err;
}

static bool is_supported(const struct stat *st)
{
	return S_ISREG(st->st_mode) || S_ISDIR(st->st_mode);
}

static int read_link(struct tree_entry *e)
{
	if (readlinkat(e->parent, e->name, e->target, sizeof(e->target) - 1) < 0)
		return errno == ENOENT || errno == EINVAL ? EAGAIN : errno;
	return archive_link_is_safe(bytes_str(e->path), bytes_str(e->target)) ? 0 : EXDEV;
}

static int open_entry(struct tree_entry *e)
{
	if (!archive_path_is_safe(bytes_str(e->path)))
		return EILSEQ;
	/* Opening a device can have side effects, so the type is checked before as well as after. */
	if (fstatat(e->parent, e->name, &e->st, AT_SYMLINK_NOFOLLOW) == 0 && !is_supported(&e->st))
		return S_ISLNK(e->st.st_mode) ? read_link(e) : ENOTSUP;
	e->fd = openat(e->parent, e->name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (e->fd < 0 || fstat(e->fd, &e->st) != 0)
		return errno == ENOENT ? EAGAIN : errno;
	return is_supported(&e->st) ? 0 : ENOTSUP;
}

/* NOLINTNEXTLINE(misc-no-recursion): open_entry() limits the depth to ARCHIVE_DEPTH_MAX */
static int walk_directory(struct tree_walk *w, int dir)
{
	const size_t len = strlen(w->path);
	struct buf names = BUF_INIT, order = BUF_INIT;
	int err = list_names(w, dir, &names, &order);

	for (size_t i = 0; i < order.len && !err; i += sizeof(uint32_t)) {
		struct tree_entry e = {.path = w->path, .parent = dir, .fd = -1};
		uint32_t at;

		memcpy(&at, order.data + i, sizeof(at));
		e.name = (const char *)names.data + at;
		(void)snprintf(w->path + len, sizeof(w->path) - len, "%s%s", len ? "/" : "", e.name);
		err = open_entry(&e);
		if (!err && w->enter)
			err = w->enter(w->arg, &e);
		if (!err && S_ISDIR(e.st.st_mode))
			err = walk_directory(w, e.fd);
		if (!err && w->leave)
			err = w->leave(w->arg, &e);
		if (e.fd >= 0)
			close(e.fd);
	}
	if (!err)
		w->path[len] = '\0';
	buf_deinit(&names);
	buf_deinit(&order);
	return err;
}

int tree_walk(struct tree_walk *w, int dir)
{
	w->path[0] = '\0';
	w->count = 0;
	return walk_directory(w, dir);
}

/* ---- one pass over a source ---- */

struct pass {
	struct file_source *source;
	int copy;           /* -1: only the hash is wanted */
	uint8_t *expected;  /* if set, the source is compared with `copy` instead of being written */
	uint8_t *piece;
	size_t len;         /* of the piece so far */
	uint64_t done;      /* in earlier pieces */
	struct buf hashes;
};

static bool is_disk_full(int fd, size_t size, uint64_t reserve_max)
{
	struct statvfs v;

	return fstatvfs(fd, &v) == 0 &&
	       !file_fits_disk(size, (uint64_t)v.f_bavail * v.f_frsize, (uint64_t)v.f_blocks * v.f_frsize, reserve_max);
}

static int flush_piece(struct pass *p)
{
	const struct file_source *s = p->source;
	const struct bytes piece = bytes_of(p->piece, p->len);
	const uint64_t at = p->done;
	struct file_hash hash;

	p->done += p->len;
	p->len = 0;
	if (p->done > (s->is_stream ? FILE_BYTES_MAX : s->offer.size))
		return s->is_stream ? EFBIG : EAGAIN;
	if (p->expected) {
		if (pread(p->copy, p->expected, piece.len, (off_t)at) != (ssize_t)piece.len)
			return EIO;
		return memcmp(p->expected, piece.at, piece.len) == 0 ? 0 : EAGAIN;
	}
	if (s->on_progress)
		s->on_progress(s->arg, p->done);
	if (p->copy < 0) {
		file_hash_piece(piece, &hash);
		(void)buf_put(&p->hashes, bytes_of(hash.at, sizeof(hash.at)));
		return s->on_piece ? s->on_piece(s->arg, piece) : 0;
	}
	/* The disk starts now, so that little is left for the daemon's fsync(), which also reports any error. */
	if (p->done % WRITEBACK_BYTES == 0 || piece.len < FILE_PIECE_BYTES)
		(void)sync_file_range(p->copy, 0, 0, SYNC_FILE_RANGE_WRITE);
	if (s->is_stream && is_disk_full(p->copy, piece.len, s->reserve_max))
		return ENOSPC;
	return file_write_all(p->copy, piece);
}

static int add_bytes(struct pass *p, struct bytes data)
{
	int err = 0;

	while (data.len && !err) {
		size_t len = data.len < FILE_PIECE_BYTES - p->len ? data.len : FILE_PIECE_BYTES - p->len;

		memcpy(p->piece + p->len, data.at, len);
		p->len += len;
		data = bytes_from(data, len);
		err = p->len == FILE_PIECE_BYTES ? flush_piece(p) : 0;
	}
	return err;
}

static int add_until_end(struct pass *p, int fd)
{
	int err = 0;

	while (!err) {
		ssize_t n = read(fd, p->piece + p->len, FILE_PIECE_BYTES - p->len);

		if (n == 0)
			break;
		if (n < 0 && errno != EINTR)
			return errno == EAGAIN ? EIO : errno;
		p->len += n > 0 ? (size_t)n : 0;
		err = p->len == FILE_PIECE_BYTES ? flush_piece(p) : 0;
	}
	return err;
}

static int add_file(struct pass *p, int fd, uint64_t size)
{
	const uint64_t end = p->done + p->len + size;
	struct stat before, after;
	int err = fstat(fd, &before) != 0 || lseek(fd, 0, SEEK_SET) != 0 ? errno : add_until_end(p, fd);

	if (err || fstat(fd, &after) != 0)
		return err ? err : errno;
	if (p->done + p->len != end || memcmp(&before.st_mtim, &after.st_mtim, sizeof(after.st_mtim)) != 0)
		return EAGAIN;
	return 0;
}

static enum file_kind get_kind(const struct stat *st)
{
	if (S_ISDIR(st->st_mode))
		return FILE_DIRECTORY;
	return S_ISREG(st->st_mode) && st->st_mode & S_IXUSR ? FILE_EXECUTABLE : FILE_REGULAR;
}

static int64_t clamp_mtime(const struct stat *st)
{
	const int64_t seconds = st->st_mtim.tv_sec;

	return seconds < 0 ? 0 : seconds > ARCHIVE_MTIME_MAX ? ARCHIVE_MTIME_MAX : seconds;
}

static size_t print_header(const struct tree_entry *e, uint8_t to[ARCHIVE_HEADER_MAX], uint64_t *ret_size)
{
	struct archive_entry a = {.kind = get_kind(&e->st), .mtime = clamp_mtime(&e->st),
		.size = S_ISREG(e->st.st_mode) ? (uint64_t)e->st.st_size : 0};

	a.denied = ~e->st.st_mode & 0077;
	(void)text_copy(a.path, sizeof(a.path), bytes_str(e->path));
	(void)text_copy(a.target, sizeof(a.target), bytes_str(e->target));
	*ret_size = a.size;
	return archive_print_header(&a, to);
}

static const uint8_t zeros[ARCHIVE_END_BYTES];

static int add_entry(void *arg, const struct tree_entry *e)
{
	uint8_t header[ARCHIVE_HEADER_MAX];
	uint64_t size;
	size_t len = print_header(e, header, &size);
	int err = add_bytes(arg, bytes_of(header, len));

	if (!err && S_ISREG(e->st.st_mode))
		err = add_file(arg, e->fd, size);
	return err ? err : add_bytes(arg, bytes_of(zeros, archive_padding(size)));
}

static int add_source(struct pass *p)
{
	struct file_source *s = p->source;
	int err;

	if (s->is_stream)
		return add_until_end(p, s->fd);
	if (s->offer.attributes.kind != FILE_DIRECTORY)
		return add_file(p, s->fd, s->offer.size);
	s->walk = (struct tree_walk){.enter = add_entry, .arg = p};
	err = tree_walk(&s->walk, s->fd);
	return err ? err : add_bytes(p, bytes_of(zeros, sizeof(zeros)));
}

static int run_pass(struct file_source *s, int copy, bool compares)
{
	struct pass p = {.source = s, .copy = copy, .piece = xmalloc(FILE_PIECE_BYTES),
		.expected = compares ? xmalloc(FILE_PIECE_BYTES) : NULL};
	int err = add_source(&p);

	if (!err && p.len)
		err = flush_piece(&p);
	if (s->is_stream)
		s->offer.size = p.done;
	if (!err && p.done != s->offer.size)
		err = EAGAIN;
	if (!err && copy < 0)
		file_hash_list(p.done, (const struct file_hash *)p.hashes.data, file_pieces(p.done), &s->offer.root);
	buf_deinit(&p.hashes);
	free(p.piece);
	free(p.expected);
	return err;
}

int file_source_hash(struct file_source *s)
{
	return run_pass(s, -1, false);
}

struct hashing {
	int copy;
	uint64_t size;
	struct file_hash *list;
	_Atomic uint32_t next; /* the first piece that no thread has taken */
	_Atomic int err;
};

static void *hash_pieces(void *arg)
{
	struct hashing *h = arg;
	uint8_t *piece = xmalloc(FILE_PIECE_BYTES);

	for (uint32_t i; !h->err && (i = h->next++) < file_pieces(h->size);) {
		const size_t len = file_piece_len(h->size, i);

		if (pread(h->copy, piece, len, (off_t)i * FILE_PIECE_BYTES) == (ssize_t)len)
			file_hash_piece(bytes_of(piece, len), &h->list[i]);
		else
			h->err = EIO;
	}
	free(piece);
	return NULL;
}

/* Timestamps miss writes through mmap() and writes within one clock tick, so the copy is also compared with the
 * source. That finds changes to a directory as well. Hashing costs most, so a second thread shares it. */
int file_source_copy(struct file_source *s, int to)
{
	const int err = run_pass(s, to, false);
	const uint32_t count = err ? 0 : file_pieces(s->offer.size);
	struct hashing h = {.copy = to, .size = s->offer.size, .list = xcalloc(count + 1, sizeof(*h.list)), .err = err};
	pthread_t thread;
	const bool has_thread = count > 1 && pthread_create(&thread, NULL, hash_pieces, &h) == 0;
	const int changed = err || s->is_stream ? 0 : run_pass(s, to, true);

	if (changed)
		h.err = changed;
	(void)hash_pieces(&h);
	if (has_thread)
		(void)pthread_join(thread, NULL);
	file_hash_list(h.size, h.list, count, &s->offer.root);
	if (!h.err)
		h.err = file_write_all(to, bytes_of(h.list, count * sizeof(*h.list)));
	free(h.list);
	return h.err;
}

static int measure_entry(void *arg, const struct tree_entry *e)
{
	uint8_t header[ARCHIVE_HEADER_MAX];
	uint64_t *total = arg, size;

	*total += print_header(e, header, &size);
	*total += size + archive_padding(size);
	return *total > FILE_BYTES_MAX ? EFBIG : 0;
}

int file_source_init(struct file_source *s, int fd, bool is_stream)
{
	struct stat st;

	*s = (struct file_source){.fd = fd, .is_stream = is_stream};
	if (is_stream)
		return 0;
	if (fstat(fd, &st) != 0)
		return errno;
	if (!is_supported(&st))
		return ENOTSUP;
	s->offer.attributes = (struct file_attributes){.is_known = true, .kind = get_kind(&st), .has_mtime = true,
		.mtime_ns = (uint64_t)clamp_mtime(&st) * 1000000000 + (uint64_t)st.st_mtim.tv_nsec,
		.mode = file_limit_mode(get_kind(&st), st.st_mode)};
	if (S_ISREG(st.st_mode)) {
		s->offer.size = (uint64_t)st.st_size;
		return s->offer.size > FILE_BYTES_MAX ? EFBIG : 0;
	}
	s->offer.size = ARCHIVE_END_BYTES;
	s->walk = (struct tree_walk){.enter = measure_entry, .arg = &s->offer.size};
	return tree_walk(&s->walk, fd);
}
