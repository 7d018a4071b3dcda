/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/author_list.h"

#include <stdio.h>
#include <string.h>

/* Shorter than the line of any author, so that it always fits in place of one. */
#define SYSTEM_HAS_LEFT "-"

static struct bytes take_until(struct bytes *rest, char separator)
{
	const uint8_t *end = memchr(rest->at, separator, rest->len);
	const struct bytes part = end ? bytes_head(*rest, (size_t)(end - rest->at)) : *rest;

	*rest = bytes_from(*rest, part.len + 1);
	return part;
}

static struct author parse_line(struct bytes line, struct peer_id *server)
{
	const struct author a = author_parse(take_until(&line, '\t'));
	struct peer_id id;

	if (server && a.name.len && line.len && peer_id_parse(line, &id) == 0)
		*server = id;
	return a;
}

bool author_list_next(struct bytes *rest, struct author *ret, struct peer_id *server)
{
	while (rest->len > 0) {
		*ret = parse_line(take_until(rest, '\n'), server);
		if (ret->name.len)
			return true;
	}
	return false;
}

static bool add_line(struct author_list *l, struct bytes line)
{
	const size_t len = strlen(l->text);

	if (len + 1 + line.len >= sizeof(l->text))
		return false;
	(void)snprintf(l->text + len, sizeof(l->text) - len, "%s%.*s", len ? "\n" : "", (int)line.len, line.at);
	return true;
}

/* What the list has apart from one user. */
struct others {
	struct author_list list;
	size_t count;
	bool has_user, has_system_left;
};

static struct others find_others(const struct author_list *l, const char *author)
{
	const struct bytes name = author_parse(bytes_str(author)).name;
	struct others o = {0};

	for (struct bytes rest = bytes_str(l->text); rest.len > 0;) {
		const struct bytes line = take_until(&rest, '\n'), other = parse_line(line, NULL).name;

		if (bytes_eq(other, name)) {
			o.has_user = true;
			continue;
		}
		(void)add_line(&o.list, line); /* a part of the list fits */
		o.count += other.len > 0;
		o.has_system_left |= bytes_eq(line, BYTES_LIT(SYSTEM_HAS_LEFT));
	}
	return o;
}

bool author_list_has(const struct author_list *l, const char *author)
{
	return find_others(l, author).has_user;
}

static bool add_author(struct author_list *l, struct author a, const struct peer_id *server)
{
	char line[AUTHOR_TEXT_SIZE + PEER_ID_TEXT_SIZE], text[AUTHOR_TEXT_SIZE], id[PEER_ID_TEXT_SIZE];

	(void)snprintf(line, sizeof(line), "%s%s%s", author_write(a, text), server ? "\t" : "",
		server ? peer_id_text(server, id) : "");
	return add_line(l, bytes_str(line));
}

bool author_list_join(struct author_list *l, const char *author, const struct peer_id *server)
{
	const struct author a = author_parse(bytes_str(author));
	struct others o = find_others(l, author);

	if (o.has_user && !a.reason.len)
		return true;
	if (!add_author(&o.list, a, server) && !add_author(&o.list, (struct author){.name = a.name}, server))
		return o.has_user;
	*l = o.list;
	return true;
}

enum author_leave author_list_leave(struct author_list *l, const char *author, bool is_system)
{
	const struct others o = find_others(l, author);

	if (o.count == 0) /* also if an earlier release, which records no user, has begun the state */
		return AUTHOR_LEAVE_ENDS;
	if (o.has_user) {
		*l = o.list;
		if (is_system && !o.has_system_left)
			(void)add_line(l, BYTES_LIT(SYSTEM_HAS_LEFT));
		return AUTHOR_LEAVE_SHARED;
	}
	if (!is_system)
		return AUTHOR_LEAVE_FOREIGN;
	if (o.has_system_left)
		return AUTHOR_LEAVE_FOREIGN;
	return o.count == 1 ? AUTHOR_LEAVE_ENDS : AUTHOR_LEAVE_FOREIGN;
}
