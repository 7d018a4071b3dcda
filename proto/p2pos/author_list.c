/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/author_list.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/scan.h"

/* These two lines are shorter than that of any author, so that they always fit in its place. */
#define SYSTEM_HAS_LEFT  "-"
#define REASON_HAS_ENDED "=" /* a user has ended one of several requests */

static struct author parse_line(struct bytes line, struct peer_id *server)
{
	const struct author a = author_parse(scan_until(&line, '\t'));
	struct peer_id id;

	if (server && a.name.len && line.len && peer_id_parse(line, &id) == 0)
		*server = id;
	return a;
}

bool author_list_next(struct bytes *rest, struct author *ret, struct peer_id *server)
{
	while (rest->len > 0) {
		*ret = parse_line(scan_until(rest, '\n'), server);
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

/* The line of a request with exactly this reason; NULL if there is none. */
static const uint8_t *find_request(const struct author_list *l, struct bytes name, struct bytes reason)
{
	for (struct bytes rest = bytes_str(l->text); rest.len > 0;) {
		const struct bytes line = scan_until(&rest, '\n');
		const struct author a = parse_line(line, NULL);

		if (bytes_eq(a.name, name) && bytes_eq(a.reason, reason))
			return line.at;
	}
	return NULL;
}

/* What the list has apart from one line. */
struct others {
	struct author_list list;
	size_t count, user_count; /* of all requests, and of those of one user */
	bool has_system_left, has_reason_ended;
};

static struct others find_others(const struct author_list *l, struct bytes name, const uint8_t *own)
{
	struct others o = {0};

	for (struct bytes rest = bytes_str(l->text); rest.len > 0;) {
		const struct bytes line = scan_until(&rest, '\n'), other = parse_line(line, NULL).name;

		if (line.at == own)
			continue;
		(void)add_line(&o.list, line); /* a part of the list fits */
		o.count += other.len > 0;
		o.has_system_left |= bytes_eq(line, BYTES_LIT(SYSTEM_HAS_LEFT));
		o.has_reason_ended |= bytes_eq(line, BYTES_LIT(REASON_HAS_ENDED));
		o.user_count += bytes_eq(other, name);
	}
	return o;
}

bool author_list_has(const struct author_list *l, const char *author)
{
	return find_others(l, author_parse(bytes_str(author)).name, NULL).user_count > 0;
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

	if (find_request(l, a.name, a.reason) || add_author(l, a, server))
		return true;
	return find_request(l, a.name, BYTES_NONE) || add_author(l, (struct author){.name = a.name}, server);
}

/* Returns the line of the request of `name` that a command with `reason` ends, or NULL. */
static const uint8_t *choose_request(const struct author_list *l, struct bytes name, struct bytes reason)
{
	const uint8_t *exact = find_request(l, name, reason);

	if (exact)
		return exact;
	if (find_others(l, name, NULL).has_reason_ended) /* the command may be repeated */
		return NULL;
	return find_request(l, name, BYTES_NONE);
}

static bool may_system_end(const struct author_list *l, struct author system, const struct others *all)
{
	struct author only;

	if (all->has_system_left)
		return false;
	if (all->count != 1)
		return false;
	(void)author_list_next(&(struct bytes){(const uint8_t *)l->text, strlen(l->text)}, &only, NULL);
	return choose_request(l, only.name, system.reason) != NULL;
}

enum author_leave author_list_leave(struct author_list *l, const char *author, bool is_system)
{
	const struct author a = author_parse(bytes_str(author));
	const uint8_t *own = choose_request(l, a.name, a.reason);
	const struct others rest = find_others(l, a.name, own);

	if (rest.count == 0) /* also if an earlier release, which records no user, has begun the state */
		return AUTHOR_LEAVE_ENDS;
	if (own) {
		*l = rest.list;
		if (is_system && !rest.has_system_left)
			(void)add_line(l, BYTES_LIT(SYSTEM_HAS_LEFT));
		if (rest.user_count > 0 && !rest.has_reason_ended)
			(void)add_line(l, BYTES_LIT(REASON_HAS_ENDED));
		return AUTHOR_LEAVE_SHARED;
	}
	if (rest.user_count > 0)
		return AUTHOR_LEAVE_FOREIGN;
	return is_system && may_system_end(l, a, &rest) ? AUTHOR_LEAVE_ENDS : AUTHOR_LEAVE_FOREIGN;
}
