/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/tar.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#define ZLIB_CONST
#include <zlib.h>

#include "proto/base/err.h"

#define BLOCK        512
#define GZIP_WINDOW  (MAX_WBITS + 16) /* the added 16 selects the gzip format */
#define MEMORY_LEVEL 8                /* zlib's default */

/* Offsets and sizes of the ustar header (POSIX pax, "ustar Interchange Format"). */
static void field(char *head, size_t at, size_t size, const char *fmt, unsigned long long v)
{
	char text[32];

	(void)snprintf(text, sizeof(text), fmt, v);
	memcpy(head + at, text, strnlen(text, size));
}

int tar_put(struct buf *out, const char *name, struct bytes content, int64_t mtime)
{
	static const uint8_t zeros[BLOCK];
	char head[BLOCK] = {0};
	unsigned long long sum = 0;
	size_t before = out->len;
	int err;

	if (strlen(name) > TAR_NAME_MAX)
		return P2P_ERR_TOO_LARGE;
	memcpy(head, name, strlen(name));
	field(head, 100, 8, "%07llo", 0600);
	field(head, 108, 8, "%07llo", 0);
	field(head, 116, 8, "%07llo", 0);
	field(head, 124, 12, "%011llo", content.len);
	field(head, 136, 12, "%011llo", (unsigned long long)mtime);
	head[156] = '0';
	memcpy(head + 257, "ustar\00000", 8);
	memset(head + 148, ' ', 8); /* the sum is taken with blanks in its own place */
	for (size_t i = 0; i < BLOCK; i++)
		sum += (unsigned char)head[i];
	field(head, 148, 7, "%06llo", sum);
	head[154] = '\0';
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
	static const uint8_t zeros[2 * BLOCK];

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

bool tar_next(struct bytes *archive, char *name, struct bytes *ret_content)
{
	while (archive->len >= BLOCK && archive->at[0]) {
		const char *head = (const char *)archive->at;
		char size[13] = "", *end;
		unsigned long long len, whole;

		memcpy(size, head + 124, 12);
		len = strtoull(size, &end, 8);
		if (len > archive->len - BLOCK)
			return false;
		whole = BLOCK + (len + BLOCK - 1) / BLOCK * BLOCK;
		memcpy(name, head, TAR_NAME_MAX);
		name[TAR_NAME_MAX] = '\0';
		*ret_content = bytes_of(archive->at + BLOCK, (size_t)len);
		*archive = whole < archive->len ? bytes_from(*archive, (size_t)whole) : BYTES_NONE;
		if (head[156] == '0' || head[156] == '\0')
			return true;
	}
	return false;
}

const char *tar_library_version(void)
{
	return zlibVersion();
}
