/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/web/download.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/messages/file_source.h"
#include "cli/rpc.h"
#include "config/file.h"
#include "proto/base/text.h"
#include "proto/http/attachment.h"
#include "proto/view/file.h"
#include "proto/view/message.h"

struct stored_file {
	char dir[PATH_MAX];
	char name[FILE_NAME_MAX + 1]; /* of the first copy */
	struct file_offer offer;
};

static int read_offer(const json_t *list, int64_t number, struct stored_file *ret)
{
	const struct view_page page = view_read_page(list);
	const struct view_message m = view_read_message(json_array_get(page.messages, 0));
	const struct view_file file = view_read_file(m.json);
	const char *dir = m.is_sent ? page.spool : page.inbox;

	if (m.number != number)
		return ENOENT;
	if (!file_name_is_safe(bytes_str(file.name)))
		return ENOENT;
	if (!dir || file_hash_parse(bytes_str(file.root), &ret->offer.root))
		return ENOTCONN; /* an earlier release */
	if (file_kind_parse(bytes_str(file.kind), &ret->offer.attributes.kind))
		return ENOTCONN;
	ret->offer.size = file.size;
	(void)text_copy(ret->offer.name, sizeof(ret->offer.name), bytes_str(file.name));
	if (!file_name_fits_kind(ret->offer.name, ret->offer.attributes.kind))
		return ENOENT;
	(void)text_copy(ret->dir, sizeof(ret->dir), bytes_str(dir));
	if (m.is_sent)
		(void)snprintf(ret->name, sizeof(ret->name), "%s" ATTACHMENT_PICTURE_SUFFIX, file.root);
	else
		(void)file_offer_inbox_name(&ret->offer, ret->name);
	return 0;
}

static int fetch_offer(struct cli *c, int64_t number, struct stored_file *ret)
{
	char reason[32];
	json_t *list;
	int err;

	if (number < 1 || number == INT64_MAX)
		return ENOENT;
	if (rpc_try(c, "file.list", json_pack("{s:I, s:i}", "before", (json_int_t)number + 1, "limit", 1), 0, &list,
		    reason))
		return ENOTCONN;
	rpc_close(c);
	err = read_offer(list, number, ret);
	json_decref(list);
	return err;
}

/* Opens that copy of the name if it has the offered size. The caller closes `ret->fd`. */
static int open_copy(const struct stored_file *r, int64_t copy, struct file_source *ret)
{
	char stored[FILE_STORED_MAX + 1], path[PATH_MAX + FILE_STORED_MAX + 1];
	int fd;

	(void)file_candidate_name(r->name, (unsigned)copy, stored);
	(void)snprintf(path, sizeof(path), "%s/%s", r->dir, stored);
	fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return errno == EACCES ? EACCES : ENOENT;
	if (file_source_init(ret, fd, false) == 0 && ret->offer.size == r->offer.size)
		return 0;
	close(fd);
	return ENOENT;
}

static bool has_content(struct file_source *s, const struct file_offer *offer)
{
	return file_source_hash(s) == 0 && file_hash_eq(&s->offer.root, &offer->root);
}

static const char *find_image_type(int fd)
{
	uint8_t start[ATTACHMENT_START_BYTES];
	ssize_t n = pread(fd, start, sizeof(start), 0);

	return n > 0 ? attachment_image_type(bytes_of(start, (size_t)n)) : NULL;
}

int download_find(struct cli *c, struct ui_link *link, bool *ret_is_image)
{
	struct stored_file r = {0};
	bool was_denied = false;
	int err = fetch_offer(c, link->number, &r);

	if (err)
		return err;
	for (link->copy = FILE_CANDIDATES_MAX; link->copy > 0; link->copy--) {
		struct file_source s;
		bool is_found;

		err = open_copy(&r, link->copy, &s);
		was_denied |= err == EACCES;
		if (err)
			continue;
		is_found = has_content(&s, &r.offer);
		if (is_found)
			*ret_is_image = find_image_type(s.fd) != NULL;
		close(s.fd);
		if (is_found)
			return 0;
	}
	return was_denied ? EACCES : ENOENT;
}

/* The response lags by one piece, so that the last one is sent only if the hash is right. */
struct sending {
	int to;
	struct buf held;
};

static int send_piece(void *arg, struct bytes piece)
{
	struct sending *s = arg;
	int err = file_write_all(s->to, buf_bytes(&s->held));

	buf_reset(&s->held);
	(void)buf_put(&s->held, piece); /* the buffer is unlimited */
	return err;
}

int download_send(struct cli *c, const struct ui_link *link, int to)
{
	struct sending sending = {.to = to};
	struct stored_file r = {0};
	struct file_source s;
	int err = fetch_offer(c, link->number, &r);

	if (!err)
		err = open_copy(&r, link->copy, &s);
	if (err)
		return err;
	attachment_put_head(&sending.held, r.offer.name, r.offer.size, find_image_type(s.fd));
	s.on_piece = send_piece;
	s.arg = &sending;
	if (has_content(&s, &r.offer))
		(void)file_write_all(to, buf_bytes(&sending.held)); /* the browser may have cancelled */
	buf_deinit(&sending.held);
	close(s.fd);
	return 0;
}
