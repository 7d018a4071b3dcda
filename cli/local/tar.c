/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/tar.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#define ZLIB_CONST
#include <zlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

#define BLOCK        TAR_BLOCK
#define GZIP_WINDOW  (MAX_WBITS + 16) /* the added 16 selects the gzip format */
#define MEMORY_LEVEL 8                /* zlib's default */

static const uint8_t zeros[2 * BLOCK];

/* Offsets and sizes of the ustar header (POSIX pax, "ustar Interchange Format"). */
static void field(char *head, size_t at, size_t size, const char *fmt, unsigned long long v)
{
	char text[32];

	(void)snprintf(text, sizeof(text), fmt, v);
	memcpy(head + at, text, strnlen(text, size));
}

static void encode_header(char head[TAR_BLOCK], const char *name, size_t size, int64_t mtime)
{
	unsigned long long sum = 0;

	memset(head, 0, BLOCK);
	memcpy(head, name, strnlen(name, TAR_NAME_MAX));
	field(head, 100, 8, "%07llo", 0600);
	field(head, 108, 8, "%07llo", 0);
	field(head, 116, 8, "%07llo", 0);
	field(head, 124, 12, "%011llo", size);
	field(head, 136, 12, "%011llo", (unsigned long long)mtime);
	head[156] = '0';
	memcpy(head + 257, "ustar\00000", 8);
	memset(head + 148, ' ', 8); /* the sum is taken with blanks in its own place */
	for (size_t i = 0; i < BLOCK; i++)
		sum += (unsigned char)head[i];
	field(head, 148, 7, "%06llo", sum);
	head[154] = '\0';
}

int tar_put(struct buf *out, const char *name, struct bytes content, int64_t mtime)
{
	char head[BLOCK];
	size_t before = out->len;
	int err;

	if (strlen(name) > TAR_NAME_MAX)
		return P2P_ERR_TOO_LARGE;
	encode_header(head, name, content.len, mtime);
	err = buf_put(out, bytes_of(head, BLOCK));
	if (!err)
		err = buf_put(out, content);
	if (!err && content.len % BLOCK)
		err = buf_put(out, bytes_of(zeros, BLOCK - content.len % BLOCK));
	if (err)
		buf_truncate(out, before);
	return err;
}

int tar_end(struct buf *out)
{
	return buf_put(out, bytes_of(zeros, sizeof(zeros)));
}

/* Runs deflate() or inflate() over `in` until the gzip stream ends. */
static int run_stream(z_stream *z, int (*step)(z_streamp, int), int flush, struct bytes in, struct buf *out)
{
	uint8_t piece[16384];
	int code;

	if (in.len > UINT_MAX)
		return P2P_ERR_TOO_LARGE;
	z->next_in = in.at;
	z->avail_in = (uInt)in.len;
	do {
		z->next_out = piece;
		z->avail_out = sizeof(piece);
		code = step(z, flush);
		if (code != Z_OK && code != Z_STREAM_END)
			return P2P_ERR_INVALID;
		if (buf_put(out, bytes_of(piece, sizeof(piece) - z->avail_out)))
			return P2P_ERR_TOO_LARGE;
	} while (code != Z_STREAM_END);
	return 0;
}

int tar_gzip(struct bytes in, struct buf *out)
{
	z_stream z = {0};
	int err;

	if (deflateInit2(&z, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WINDOW, MEMORY_LEVEL, Z_DEFAULT_STRATEGY) != Z_OK)
		return P2P_ERR_TOO_LARGE; /* out of memory */
	err = run_stream(&z, deflate, Z_FINISH, in, out);
	(void)deflateEnd(&z); /* only reports an unfinished stream */
	return err;
}

int tar_unzip(struct bytes in, struct buf *out)
{
	z_stream z = {0};
	int err;

	if (in.len < 2 || in.at[0] != 0x1f || in.at[1] != 0x8b)
		return buf_put(out, in);
	if (inflateInit2(&z, GZIP_WINDOW) != Z_OK)
		return P2P_ERR_TOO_LARGE; /* out of memory */
	err = run_stream(&z, inflate, Z_NO_FLUSH, in, out);
	(void)inflateEnd(&z); /* fails only for an uninitialized stream */
	return err;
}

gzFile tar_create(int fd, bool compress)
{
	return gzdopen(fcntl(fd, F_DUPFD_CLOEXEC, 0), compress ? "w" : "w0");
}

bool tar_write(void *out, struct bytes content)
{
	return gzfwrite(content.at, 1, content.len, out) == content.len;
}

static bool write_padding(gzFile out)
{
	return tar_write(out, bytes_of(zeros, (BLOCK - (size_t)gztell(out) % BLOCK) % BLOCK));
}

bool tar_write_header(gzFile out, const char *name, size_t size, int64_t mtime)
{
	char head[BLOCK];

	encode_header(head, name, size, mtime);
	return write_padding(out) && tar_write(out, bytes_of(head, BLOCK));
}

bool tar_finish(gzFile out)
{
	const bool ok = write_padding(out) && tar_write(out, bytes_of(zeros, sizeof(zeros)));

	return gzclose(out) == Z_OK && ok;
}

void tar_open(struct tar_reader *r, int take_fd, size_t max)
{
	*r = (struct tar_reader){.file = gzdopen(take_fd, "r"), .max = max, .end = SIZE_MAX};
	if (!r->file)
		mem_is_out();
}

bool tar_is_compressed(struct tar_reader *r)
{
	return !gzdirect(r->file);
}

static size_t read_stream(struct tar_reader *r, void *to, size_t size)
{
	size_t len = r->err ? 0 : gzfread(to, 1, size, r->file);
	int code;

	(void)gzerror(r->file, &code);
	if (!r->err && code == Z_OK && len < size) {
		/* If the input is cut where zlib's buffer is just full, only a further read reports that. */
		gzclearerr(r->file);
		len += gzfread((uint8_t *)to + len, 1, size - len, r->file);
		(void)gzerror(r->file, &code);
	}
	r->at += len;
	if (code != Z_OK)
		r->err = code == Z_ERRNO ? P2P_ERR_IO : P2P_ERR_INVALID;
	else if (r->at > r->max)
		r->err = P2P_ERR_TOO_LARGE;
	return r->err ? 0 : len;
}

static void skip_to(struct tar_reader *r, size_t position)
{
	uint8_t piece[16384];

	while (r->at < position && read_stream(r, piece, MIN(position - r->at, sizeof(piece))))
		continue;
}

bool tar_next(struct tar_reader *r, char *name, size_t *ret_size)
{
	char head[BLOCK], size[13] = "";
	unsigned long long len;

	do {
		skip_to(r, r->end == SIZE_MAX ? 0 : roundup(r->end, BLOCK));
		if (read_stream(r, head, BLOCK) < BLOCK || memcmp(head + 257, "ustar", 5) != 0)
			return false;
		len = strtoull(memcpy(size, head + 124, 12), NULL, 8);
		if (len > r->max - r->at) {
			r->err = P2P_ERR_TOO_LARGE;
			return false;
		}
		r->end = r->at + (size_t)len;
	} while (head[156] != '0' && head[156] != '\0');
	(void)snprintf(name, TAR_NAME_MAX + 1, "%.*s", TAR_NAME_MAX, head);
	*ret_size = (size_t)len;
	return true;
}

bool tar_read(struct tar_reader *r, size_t size, struct buf *out)
{
	const size_t before = out->len, wanted = MIN(size, r->end - r->at);

	if (wanted > 0)
		buf_truncate(out, before + read_stream(r, buf_grow(out, wanted), wanted));
	return out->len > before;
}

int tar_close(struct tar_reader *r, bool must_verify)
{
	skip_to(r, must_verify ? SIZE_MAX : 0);
	(void)gzclose(r->file); /* it reports nothing that a read has not */
	return r->err;
}

const char *tar_library_version(void)
{
	return zlibVersion();
}
