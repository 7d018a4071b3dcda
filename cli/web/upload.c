/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/web/upload.h"

#include <errno.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/messages/file.h"

void upload_end(struct upload *u)
{
	if (u->fd >= 0)
		close(u->fd);
	*u = (struct upload)UPLOAD_NONE;
}

void upload_give_up(struct upload *u)
{
	if (u->fd >= 0)
		(void)!ftruncate(u->fd, 0); /* the daemon unlinks the file at its next start */
	upload_end(u);
}

void upload_begin(struct upload *u, int take_fd, const char *name, uint64_t size)
{
	upload_give_up(u);
	u->fd = take_fd;
	u->size = size;
	(void)text_copy(u->name, sizeof(u->name), bytes_str(name));
}

/* Parses the number after "NAME/". */
static int parse_piece_number(const struct upload *u, struct bytes which, uint32_t *ret)
{
	struct bytes name = bytes_str(u->name), digits = bytes_from(which, name.len + 1);
	uint64_t n;

	if (u->fd < 0 || !bytes_starts(which, name) || which.len <= name.len || which.at[name.len] != '/')
		return P2P_ERR_NOT_FOUND;
	if (!number_parse(digits, FILE_PIECES_MAX, &n))
		return P2P_ERR_INVALID;
	*ret = (uint32_t)n;
	return n < file_pieces(u->size) ? 0 : P2P_ERR_INVALID;
}

static int write_at(int fd, struct bytes what, uint64_t at)
{
	while (what.len) {
		ssize_t n = pwrite(fd, what.at, what.len, (off_t)at);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return errno == ENOSPC || errno == EDQUOT ? P2P_ERR_FULL : P2P_ERR_IO;
		what = bytes_from(what, (size_t)n);
		at += (uint64_t)n;
	}
	return 0;
}

int upload_put(const struct upload *u, struct bytes which, struct bytes piece)
{
	struct file_hash hash;
	uint32_t i = 0;
	int err = parse_piece_number(u, which, &i);

	if (!err && piece.len != file_piece_len(u->size, i))
		err = P2P_ERR_INVALID;
	if (!err)
		err = write_at(u->fd, piece, (uint64_t)i * FILE_PIECE_BYTES);
	if (err)
		return err;
	file_hash_piece(piece, &hash);
	return write_at(u->fd, bytes_of(hash.at, sizeof(hash.at)), u->size + i * sizeof(hash));
}
