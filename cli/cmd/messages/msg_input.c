/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/messages/msg_input.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/cmd/messages/msg.h"
#include "proto/base/rfc3339.h"
#include "proto/messages/outcome.h"
#include "proto/p2pos/metadata.h"

static void export_message_env(const json_t *m)
{
	static const char *const names[][2] = {{"P2POS_MSG_ID", "id"}, {"P2POS_MSG_FROM", "peer_id"},
		{"P2POS_MSG_FROM_NAME", "name"}, {"P2POS_MSG_TOPIC", "topic"}, {"P2POS_MSG_TYPE", "type"},
		{"P2POS_MSG_CREATED_AT", "created_at"}, {"P2POS_MSG_IN_REPLY_TO", "in_reply_to"},
		{"P2POS_MSG_SIGNED_BY", "signed_by"}, {"P2POS_MSG_EXPIRES_AT", "expires_at"}};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const json_t *v = json_object_get(m, names[i][1]);

		(void)setenv(names[i][0], json_is_string(v) ? json_string_value(v) : "", 1);
	}
}

/* The sender's name is not signed. Any member chooses its own, so only its form matters. */
static void export_verified_env(const struct verifier *v, const char *name)
{
	const struct message *m = &v->command;
	const struct bytes type = m->type.len ? m->type : BYTES_LIT(MESSAGE_TYPE_DEFAULT);
	char id[MESSAGE_ID_TEXT_SIZE], reply[MESSAGE_ID_TEXT_SIZE], from[PEER_ID_TEXT_SIZE], admin[PEER_ID_TEXT_SIZE];
	char created[RFC3339_SIZE], expires[RFC3339_SIZE];
	json_t *fields = json_pack("{s:s, s:s, s:s, s:s%, s:s%, s:s, s:s, s:s*, s:s}", "id",
		message_id_text(&m->id, id), "peer_id", peer_id_text(&m->from, from), "name",
		name && metadata_name_is_valid(bytes_str(name)) ? name : "", "topic",
		m->topic.len ? (const char *)m->topic.at : "", m->topic.len, "type", type.at, type.len, "created_at",
		rfc3339_text(wall_from_ms((uint64_t)m->created_ms), created), "expires_at",
		rfc3339_text(wall_from_ms((uint64_t)m->expires_ms), expires), "in_reply_to",
		m->is_reply ? message_id_text(&m->in_reply_to, reply) : NULL, "signed_by",
		peer_id_text(&v->admin, admin));

	export_message_env(fields);
	json_decref(fields);
}

/* Closes `fd`, which may be -1. */
static bool has_content(const struct msg_input *in, int fd, const struct view_attachment *file, bool needs_same_kind)
{
	char root[FILE_HASH_TEXT_SIZE];
	struct file_source s;
	bool is_same;

	if (fd < 0)
		return false;
	is_same = file_source_init(&s, fd, false) == 0 && s.offer.size == (uint64_t)file->size &&
		  needs_same_kind == (strcmp(file_kind_name(s.offer.attributes.kind), file->kind) == 0);
	s.on_progress = in->copy.on_progress;
	s.arg = in->copy.arg;
	is_same = is_same && file_source_hash(&s) == 0 && strcmp(file_hash_text(&s.offer.root, root), file->root) == 0;
	close(fd);
	return is_same;
}

static const char *make_private_copy(struct msg_input *in, const struct view_attachment *file, bool needs_same_kind)
{
	static char error[128];
	int err;

	in->copy.bytes_left = (uint64_t)file->size;
	err = private_copy_make(&in->copy, in->file_path);
	if (err) {
		(void)snprintf(error, sizeof(error), "cannot copy the file to the handler's state directory: %s",
			strerror(err));
		return error;
	}
	if (!has_content(in, open(in->copy.path, O_RDONLY | O_CLOEXEC), file, needs_same_kind))
		return "the file was changed while it was copied";
	memcpy(in->file_path, in->copy.path, sizeof(in->copy.path));
	return NULL;
}

/* Finds the file by its content, because names in the inbox are reused and files can be edited. Returns NULL and
 * sets `file_path`, or returns the reason why not. */
static const char *find_file(struct msg_input *in, const struct view_attachment *file)
{
	const bool is_directory = strcmp(file->kind, file_kind_name(FILE_DIRECTORY)) == 0;
	char name[FILE_STORED_MAX + 1];

	if (strcmp(file->state, "unknown") == 0)
		return "the file that the command means was not offered to this node";
	if (strcmp(file->state, "ambiguous") == 0)
		return "several nodes have sent a file with this name, or the history is too long to rule that out";
	if (!file->root)
		return "the signature does not cover the file; send it with --file";
	/* The second round accepts another executable bit: an earlier release may have stored the file. */
	for (int round = 0; file->inbox && round < (is_directory ? 1 : 2); round++)
		for (unsigned i = FILE_CANDIDATES_MAX; i > 0; i--) {
			(void)snprintf(in->file_path, sizeof(in->file_path), "%.*s/%s", PATH_MAX, file->inbox,
				file_candidate_name(file->name, i, name));
			if (has_content(in, private_copy_open_source(&in->copy, in->file_path), file, round == 0))
				return in->verifier ? make_private_copy(in, file, round == 0) : NULL;
		}
	return "the file is not in the inbox: its transfer failed, or it was removed or changed";
}

/* Replaces the name and the hash that p2posd has given. The hash also covers the size. */
static void read_signed_file(const struct message *command, struct view_attachment *file, char name[FILE_NAME_MAX + 1],
	char root[FILE_HASH_TEXT_SIZE])
{
	struct command_file f;

	if (!file->state || !command_file_init(&f, command)) {
		file->state = NULL;
		return;
	}
	if (f.by_hash && view_is_same(file->kind, file_kind_name(FILE_DIRECTORY)) &&
		file_name_fits_kind(f.offer.name, FILE_DIRECTORY))
		f.offer.attributes.kind = FILE_DIRECTORY;
	file->name = file_offer_inbox_name(&f.offer, name);
	file->root = f.by_hash || f.is_pinned ? file_hash_text(f.by_hash ? &f.offer.root : &f.pin, root) : NULL;
}

const char *msg_input_prepare(
	struct msg_input *in, const struct view_message *m, const struct view_attachment *file, unsigned attempt)
{
	const struct verifier *v = in->verifier;
	const bool needs_file = bytes_eq(v ? v->command.type : bytes_str(m->type), BYTES_LIT(OUTCOME_FILE_TYPE));
	const char *problem = needs_file ? "the command does not name a valid file" : NULL;
	char name[FILE_NAME_MAX + 1], root[FILE_HASH_TEXT_SIZE], number[24];
	struct view_attachment wanted = *file;

	in->copy.owner = v ? v->daemon : (struct ucred){.uid = geteuid(), .gid = getegid()};
	if (v) {
		in->copy.state_dir = v->dir;
		read_signed_file(&v->command, &wanted, name, root);
	}
	if (wanted.state)
		problem = find_file(in, &wanted);
	if (problem)
		in->file_path[0] = '\0';
	if (needs_file && problem)
		return problem;
	if (needs_file)
		(void)buf_put_str(&in->body, strrchr(in->file_path, '/') + 1);
	else if (v)
		(void)buf_put(&in->body, v->command.body);
	else if (msg_body(m->json, &in->body))
		buf_reset(&in->body); /* not expected: the daemon sends valid base64 */
	if (v)
		export_verified_env(v, m->peer_name);
	else
		export_message_env(m->json);
	(void)snprintf(number, sizeof(number), "%u", v ? v->attempt : attempt);
	(void)setenv("P2POS_MSG_ATTEMPT", number, 1);
	(void)setenv("P2POS_MSG_FILE", in->file_path, 1);
	(void)setenv("P2POS_MSG_FILE_NAME", wanted.state ? wanted.name : "", 1);
	(void)setenv("P2POS_MSG_FILE_ERROR", problem ? problem : "", 1);
	return NULL;
}

void msg_input_deinit(struct msg_input *in)
{
	if (in->verifier)
		private_copy_remove(&in->copy);
	buf_deinit(&in->body);
}
