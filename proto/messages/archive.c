/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/archive.h"

#include "proto/base/err.h"
#include "proto/base/text.h"

/* Offsets in a tar header. */
enum {
	AT_MODE = 100,
	AT_UID = 108,
	AT_GID = 116,
	AT_SIZE = 124,
	AT_MTIME = 136,
	AT_SUM = 148,
	AT_TYPE = 156,
	AT_MAGIC = 257
};
enum { TYPE_FILE = '0', TYPE_DIRECTORY = '5', TYPE_LONG_NAME = 'L' };

#define NAME_BYTES    100 /* a longer path precedes its header as an entry of TYPE_LONG_NAME */
#define COMPONENT_MAX 255
#define MAGIC         "ustar  "

bool archive_path_is_safe(struct bytes path)
{
	size_t start = 0, depth = 0;

	if (path.len == 0 || path.len > ARCHIVE_PATH_MAX || !text_is_utf8(path))
		return false;
	for (size_t i = 0; i <= path.len; i++) {
		struct bytes part = bytes_of(path.at + start, i - start);

		if (i < path.len && (path.at[i] < 0x20 || path.at[i] == 0x7f))
			return false;
		if (i < path.len && path.at[i] != '/')
			continue;
		if (part.len == 0 || part.len > COMPONENT_MAX || bytes_eq(part, BYTES_LIT(".")) ||
			bytes_eq(part, BYTES_LIT("..")) || ++depth > ARCHIVE_DEPTH_MAX)
			return false;
		start = i + 1;
	}
	return true;
}

size_t archive_padding(uint64_t size)
{
	return (size_t)((ARCHIVE_BLOCK - size % ARCHIVE_BLOCK) % ARCHIVE_BLOCK);
}

static void put_octal(uint8_t *to, size_t digits, uint64_t value)
{
	for (size_t i = digits; i > 0; i--, value >>= 3)
		to[i - 1] = (uint8_t)('0' + (value & 7));
}

/* Other characters than digits give a value that is printed differently, which the caller detects. */
static uint64_t get_octal(const uint8_t *from, size_t digits)
{
	uint64_t value = 0;

	for (size_t i = 0; i < digits; i++)
		value = value << 3 | (from[i] & 7U);
	return value;
}

/* `to` is a zeroed block. */
static void put_block(uint8_t *to, struct bytes name, uint8_t type, unsigned mode, uint64_t size, int64_t mtime)
{
	unsigned sum = 0;

	memcpy(to, name.at, name.len < NAME_BYTES ? name.len : NAME_BYTES);
	put_octal(to + AT_MODE, 7, mode);
	put_octal(to + AT_UID, 7, 0);
	put_octal(to + AT_GID, 7, 0);
	put_octal(to + AT_SIZE, 11, size);
	put_octal(to + AT_MTIME, 11, (uint64_t)mtime);
	memset(to + AT_SUM, ' ', 8);
	to[AT_TYPE] = type;
	memcpy(to + AT_MAGIC, MAGIC, sizeof(MAGIC));
	for (size_t i = 0; i < ARCHIVE_BLOCK; i++)
		sum += to[i];
	put_octal(to + AT_SUM, 6, sum);
	to[AT_SUM + 6] = 0;
}

size_t archive_print_header(const struct archive_entry *e, uint8_t to[ARCHIVE_HEADER_MAX])
{
	struct bytes path = bytes_str(e->path);
	size_t at = 0;

	memset(to, 0, ARCHIVE_HEADER_MAX);
	if (path.len > NAME_BYTES) {
		put_block(to, BYTES_LIT("././@LongLink"), TYPE_LONG_NAME, 0644, path.len + 1, 0);
		memcpy(to + ARCHIVE_BLOCK, path.at, path.len);
		at = ARCHIVE_BLOCK + path.len + 1 + archive_padding(path.len + 1);
	}
	put_block(to + at, path, e->kind == FILE_DIRECTORY ? TYPE_DIRECTORY : TYPE_FILE,
		e->kind == FILE_REGULAR ? 0644 : 0755, e->size, e->mtime);
	return at + ARCHIVE_BLOCK;
}

int archive_parse_header(struct bytes in, struct archive_entry *ret, size_t *ret_len)
{
	uint8_t expected[ARCHIVE_HEADER_MAX] = {0};
	struct archive_entry e = {.kind = FILE_REGULAR};
	const uint8_t *block = in.at;
	struct bytes path;
	size_t len;

	if (bytes_eq(in, bytes_of(expected, ARCHIVE_END_BYTES)))
		return P2P_ERR_NOT_FOUND;
	if (in.len < ARCHIVE_BLOCK)
		return P2P_ERR_INVALID;
	path = bytes_of(block, strnlen((const char *)block, NAME_BYTES));
	if (block[AT_TYPE] == TYPE_LONG_NAME) {
		uint64_t size = get_octal(block + AT_SIZE, 11), at = ARCHIVE_BLOCK + size + archive_padding(size);

		if (size == 0 || at + ARCHIVE_BLOCK > in.len)
			return P2P_ERR_INVALID;
		path = bytes_of(block + ARCHIVE_BLOCK, (size_t)size - 1);
		block += at;
	}
	if (!archive_path_is_safe(path))
		return P2P_ERR_INVALID;
	(void)text_copy(e.path, sizeof(e.path), path);
	if (block[AT_TYPE] == TYPE_DIRECTORY)
		e.kind = FILE_DIRECTORY;
	else if (get_octal(block + AT_MODE, 7) & 0100)
		e.kind = FILE_EXECUTABLE;
	e.size = e.kind == FILE_DIRECTORY ? 0 : get_octal(block + AT_SIZE, 11);
	e.mtime = (int64_t)get_octal(block + AT_MTIME, 11);
	/* This one comparison rejects links, devices, setuid bits and wrong checksums. */
	len = archive_print_header(&e, expected);
	if (len > in.len || memcmp(in.at, expected, len) != 0)
		return P2P_ERR_INVALID;
	*ret = e;
	*ret_len = len;
	return 0;
}
