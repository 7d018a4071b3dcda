/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/file.h"

static const char *read_text(const struct view_reader *r, const char *key)
{
	const char *text = view_read_text(r, key, VIEW_OPTIONAL);

	return text && *text ? text : "-";
}

struct view_file view_read_file(const json_t *message)
{
	const struct view_reader r = view_open(json_object_get(message, "file"), &(struct view_error){0});

	return (struct view_file){.json = r.object,
		.name = read_text(&r, "name"),
		.kind = read_text(&r, "kind"),
		.root = read_text(&r, "root"),
		.state = read_text(&r, "state"),
		.reason = read_text(&r, "reason"),
		.stored_as = view_read_text(&r, "stored_as", VIEW_OPTIONAL),
		.stalled = view_read_text(&r, "stalled", VIEW_OPTIONAL),
		.is_pack = view_read_flag(&r, "pack", VIEW_OPTIONAL),
		.size = (uint64_t)view_read_number(&r, "size", VIEW_REQUIRED)};
}

struct view_upload view_read_upload(const json_t *reply)
{
	const struct view_reader r = view_open(reply, &(struct view_error){0});
	struct view_upload u = {.id = read_text(&r, "upload"), .reserve_max = UINT64_MAX};

	if (json_is_integer(json_object_get(reply, "reserve")))
		u.reserve_max = (uint64_t)view_read_number(&r, "reserve", VIEW_REQUIRED);
	return u;
}

struct view_download view_read_download(const json_t *object)
{
	const struct view_reader r = view_open(object, &(struct view_error){0});

	return (struct view_download){.id = read_text(&r, "id"),
		.name = read_text(&r, "name"),
		.reason = read_text(&r, "reason"),
		.path = view_read_text(&r, "path", VIEW_OPTIONAL),
		.size = (uint64_t)view_read_number(&r, "size", VIEW_OPTIONAL),
		.bytes = (uint64_t)view_read_number(&r, "bytes", VIEW_OPTIONAL),
		.files = view_read_number(&r, "files", VIEW_OPTIONAL),
		.is_reached = view_read_flag(&r, "reached", VIEW_OPTIONAL),
		.is_done = view_is_same(read_text(&r, "type"), "file.done")};
}

struct view_progress view_read_progress(const json_t *event)
{
	const struct view_reader r = view_open(event, &(struct view_error){0});

	return (struct view_progress){.peer_id = read_text(&r, "peer_id"),
		.root = read_text(&r, "root"),
		.stored = (uint64_t)view_read_number(&r, "there", VIEW_OPTIONAL)};
}
