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
	AT_TARGET = 157,
	AT_MAGIC = 257
};
enum { TYPE_FILE = '0', TYPE_LINK = '2', TYPE_DIRECTORY = '5', TYPE_LONG_TARGET = 'K', TYPE_LONG_NAME = 'L' };

#define NAME_BYTES    100 /* a longer path or link target precedes its header as an entry of its own */
#define COMPONENT_MAX 255
#define MAGIC         "ustar  "

bool archive_path_is_safe(struct bytes path)
{
	size_t start = 0, depth = 0;

	if (path.len == 0 || path.len > ARCHIVE_PATH_MAX)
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

bool archive_link_is_safe(struct bytes path, struct bytes target)
{
	size_t start = 0, parents = 0;

	if (target.len == 0 || target.len > ARCHIVE_PATH_MAX || target.at[0] == '/')
		return false;
	for (size_t i = 0; i < path.len; i++)
		parents += path.at[i] == '/';
	for (size_t i = 0; i <= target.len; i++) {
		struct bytes part = bytes_of(target.at + start, i - start);

		if (i < target.len && (target.at[i] < 0x20 || target.at[i] == 0x7f))
			return false;
		if (i < target.len && target.at[i] != '/')
			continue;
		if (bytes_eq(part, BYTES_LIT(".."))) {
			if (parents == 0)
				return false;
			parents--;
		} else if (part.len && !bytes_eq(part, BYTES_LIT("."))) {
			parents = 0;
		}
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

/* `to` is a block that is zeroed, except for a link target. */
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

/* Returns the number of bytes written, which is 0 if `text` fits into its field of the header. */
static size_t put_long_text(uint8_t *to, uint8_t type, struct bytes text)
{
	if (text.len <= NAME_BYTES)
		return 0;
	put_block(to, BYTES_LIT("././@LongLink"), type, 0644, text.len + 1, 0);
	memcpy(to + ARCHIVE_BLOCK, text.at, text.len);
	return ARCHIVE_BLOCK + text.len + 1 + archive_padding(text.len + 1);
}

/* If `in` starts with an entry of `type`, gets its text and skips it. Returns false if no block follows that entry. */
static bool get_long_text(struct bytes *in, uint8_t type, struct bytes *ret)
{
	const uint64_t size = get_octal(in->at + AT_SIZE, 11), len = ARCHIVE_BLOCK + size + archive_padding(size);

	if (in->at[AT_TYPE] != type)
		return true;
	if (size == 0 || len + ARCHIVE_BLOCK > in->len)
		return false;
	*ret = bytes_of(in->at + ARCHIVE_BLOCK, (size_t)size - 1);
	*in = bytes_from(*in, (size_t)len);
	return true;
}

static struct bytes get_field(const uint8_t *field)
{
	return bytes_of(field, strnlen((const char *)field, NAME_BYTES));
}

size_t archive_print_header(const struct archive_entry *e, uint8_t to[ARCHIVE_HEADER_MAX])
{
	const struct bytes path = bytes_str(e->path), target = bytes_str(e->target);
	size_t at;

	memset(to, 0, ARCHIVE_HEADER_MAX);
	at = put_long_text(to, TYPE_LONG_TARGET, target);
	at += put_long_text(to + at, TYPE_LONG_NAME, path);
	memcpy(to + at + AT_TARGET, target.at, target.len < NAME_BYTES ? target.len : NAME_BYTES);
	put_block(to + at, path,
		target.len                  ? TYPE_LINK
		: e->kind == FILE_DIRECTORY ? TYPE_DIRECTORY
					    : TYPE_FILE,
		file_limit_mode(e->kind, ~e->denied), e->size, e->mtime);
	return at + ARCHIVE_BLOCK;
}

int archive_parse_header(struct bytes in, struct archive_entry *ret, size_t *ret_len)
{
	uint8_t expected[ARCHIVE_HEADER_MAX] = {0};
	struct archive_entry e = {.kind = FILE_REGULAR};
	struct bytes rest = in, path = BYTES_NONE, target = BYTES_NONE;
	const uint8_t *block;
	size_t len;

	if (bytes_eq(in, bytes_of(expected, ARCHIVE_END_BYTES)))
		return P2P_ERR_NOT_FOUND;
	if (in.len < ARCHIVE_BLOCK || !get_long_text(&rest, TYPE_LONG_TARGET, &target) ||
		!get_long_text(&rest, TYPE_LONG_NAME, &path))
		return P2P_ERR_INVALID;
	block = rest.at;
	path = path.len ? path : get_field(block);
	target = target.len ? target : get_field(block + AT_TARGET);
	if (!archive_path_is_safe(path) || (block[AT_TYPE] == TYPE_LINK && !archive_link_is_safe(path, target)))
		return P2P_ERR_INVALID;
	(void)text_copy(e.path, sizeof(e.path), path);
	if (block[AT_TYPE] == TYPE_LINK)
		(void)text_copy(e.target, sizeof(e.target), target);
	else if (block[AT_TYPE] == TYPE_DIRECTORY)
		e.kind = FILE_DIRECTORY;
	else if (get_octal(block + AT_MODE, 7) & 0100)
		e.kind = FILE_EXECUTABLE;
	if (!e.target[0])
		e.denied = file_limit_mode(e.kind, 0777) & ~(unsigned)get_octal(block + AT_MODE, 7);
	e.size = e.kind == FILE_DIRECTORY || e.target[0] ? 0 : get_octal(block + AT_SIZE, 11);
	e.mtime = (int64_t)get_octal(block + AT_MTIME, 11);
	/* This one comparison rejects hard links, devices, setuid bits and wrong checksums. */
	len = archive_print_header(&e, expected);
	if (len > in.len || memcmp(in.at, expected, len) != 0)
		return P2P_ERR_INVALID;
	*ret = e;
	*ret_len = len;
	return 0;
}
