/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/file_pack.h"

#include <assert.h>

#include "proto/base/err.h"
#include "proto/base/scan.h"

static_assert(FILE_PACK_BYTES_MAX <= FILE_PIECE_BYTES, "a file of a pack has at most one piece");

void file_pack_add(struct buf *lines, const struct file_offer *file)
{
	char type[MESSAGE_TYPE_MAX + 1];

	if (lines->len)
		(void)buf_put_u8(lines, '\n');
	(void)buf_put(lines, file_attributes_print(&file->attributes, type));
	(void)buf_put_u8(lines, '\t');
	(void)file_offer_print(lines, file);
}

static int parse_line(struct bytes line, struct file_offer *ret)
{
	const struct bytes type = scan_until(&line, '\t');

	if (file_offer_parse(line, ret))
		return P2P_ERR_INVALID;
	file_attributes_parse(type, &ret->attributes);
	return ret->size > FILE_PACK_BYTES_MAX || ret->attributes.kind == FILE_DIRECTORY ? P2P_ERR_INVALID : 0;
}

int file_offer_list(const struct message *m, struct file_list *ret)
{
	struct bytes lines = m->body;
	struct file_offer offer;
	uint64_t total = 0;
	size_t count = 0;

	ret->count = 0;
	if (file_offer_read(m, &offer))
		return P2P_ERR_INVALID;
	if (!offer.is_pack) {
		ret->at[ret->count++] = offer;
		return 0;
	}
	for ((void)scan_until(&lines, '\n'); lines.len; count++) {
		if (count == FILE_PACK_FILES_MAX || parse_line(scan_until(&lines, '\n'), &ret->at[count]))
			return P2P_ERR_INVALID;
		total += ret->at[count].size;
	}
	if (count == 0 || total != offer.size || offer.attributes.kind != FILE_REGULAR)
		return P2P_ERR_INVALID;
	ret->count = count;
	return 0;
}

bool file_pack_matches(const struct file_offer *file, struct bytes content)
{
	struct file_hash piece, root;

	file_hash_piece(content, &piece);
	file_hash_list(content.len, &piece, file_pieces(content.len), &root);
	return file_hash_eq(&root, &file->root);
}
