/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/outcome.h"

#include <assert.h>

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/messages/file_pack.h"
#include "proto/base/scan.h"

#define BACKOFF_MS_MIN   1000
#define BACKOFF_MS_MAX   60000
#define HEADER_BYTES_MAX 1024 /* of a reply, without its body and standard error */

static const char *const states[] = {[OUTCOME_OK] = "ok", [OUTCOME_RETRYING] = "retrying", [OUTCOME_FAILED] = "failed"};

const char *outcome_state_name(enum outcome_state state)
{
	return states[state];
}

static struct bytes keep_end(struct bytes text, size_t max)
{
	return text.len > max ? bytes_from(text, text.len - max) : text;
}

size_t outcome_errors_room(size_t output_len)
{
	const size_t room = MESSAGE_BYTES_MAX - HEADER_BYTES_MAX - output_len;

	assert(output_len <= (size_t)MESSAGE_BODY_MAX);
	return room < OUTCOME_ERRORS_MAX ? room : OUTCOME_ERRORS_MAX;
}

void outcome_print(struct buf *out, const struct outcome *o)
{
	const struct bytes errors = keep_end(o->errors, o->state == OUTCOME_OK ? 0 : OUTCOME_OUTPUT_MAX);
	char id[MESSAGE_ID_TEXT_SIZE];

	(void)buf_printf(out, "%s exit=%u attempt=%u id=%s\n", states[o->state], o->exit_code, o->attempt,
		message_id_text(&o->id, id));
	(void)buf_put(out, keep_end(o->output, OUTCOME_OUTPUT_MAX - errors.len));
	(void)buf_put(out, errors);
}

int outcome_parse(struct bytes body, struct outcome *ret)
{
	const size_t id_len = MESSAGE_ID_TEXT_SIZE - 1;
	struct outcome o = {.state = OUTCOME_OK};
	uint64_t code, attempt;

	if (scan_text(&body, states[OUTCOME_FAILED]))
		o.state = OUTCOME_FAILED;
	else if (scan_text(&body, states[OUTCOME_RETRYING]))
		o.state = OUTCOME_RETRYING;
	else if (!scan_text(&body, states[OUTCOME_OK]))
		return P2P_ERR_INVALID;
	if (!scan_text(&body, " exit=") || !number_take(&body, 255, &code) || !scan_text(&body, " attempt=") ||
		!number_take(&body, UINT32_MAX, &attempt) || !scan_text(&body, " id=") || body.len <= id_len ||
		message_id_parse(bytes_head(body, id_len), &o.id) || body.at[id_len] != '\n')
		return P2P_ERR_INVALID;
	o.exit_code = (unsigned)code;
	o.attempt = (unsigned)attempt;
	o.output = bytes_from(body, id_len + 1);
	if ((code == 0) != (o.state == OUTCOME_OK) || o.output.len > OUTCOME_OUTPUT_MAX)
		return P2P_ERR_INVALID;
	*ret = o;
	return 0;
}

bool outcome_make_message(const struct message *command, const struct outcome *o, struct buf *body, struct message *ret)
{
	const bool is_dead_letter = o->state == OUTCOME_FAILED && (o->attempt > 0 || o->rejection);

	if (o->state == OUTCOME_OK && o->output.len) {
		*ret = (struct message){.to = command->from,
			.body = o->output,
			.errors = keep_end(o->errors, outcome_errors_room(o->output.len)),
			.attempt = o->attempt,
			.is_reply = true,
			.in_reply_to = command->id,
			.type = command->wants_receipt ? BYTES_LIT(OUTCOME_REPLY_TYPE) : BYTES_NONE};
		return true;
	}
	/* Reports about reports could bounce between two nodes forever. */
	if ((!is_dead_letter && !command->wants_receipt) || bytes_eq(command->topic, BYTES_LIT(OUTCOME_TOPIC)))
		return false;
	outcome_print(body, o);
	*ret = (struct message){.to = command->from, .topic = BYTES_LIT(OUTCOME_TOPIC), .body = buf_bytes(body)};
	if (o->state == OUTCOME_RETRYING)
		return true;
	ret->rejection = o->rejection;
	ret->errors = keep_end(o->errors, OUTCOME_ERRORS_MAX);
	if (o->errors.len || o->output.len > OUTCOME_OUTPUT_MAX)
		ret->output = keep_end(o->output, OUTCOME_FAILURE_OUTPUT_MAX);
	return true;
}

bool outcome_find_command(const struct message *m, struct message_id *ret)
{
	struct outcome o;

	if (m->is_reply && (m->attempt || bytes_eq(m->type, BYTES_LIT(OUTCOME_REPLY_TYPE)))) {
		*ret = m->in_reply_to;
		return true;
	}
	if (!bytes_eq(m->topic, BYTES_LIT(OUTCOME_TOPIC)) || outcome_parse(m->body, &o))
		return false;
	*ret = o.id;
	return true;
}

bool outcome_read_status(const struct message *m, struct message_id *ret_id, struct command_status *ret)
{
	struct outcome o;

	if (m->is_reply && m->attempt) {
		*ret_id = m->in_reply_to;
		*ret = (struct command_status){COMMAND_DONE, m->attempt};
		return true;
	}
	if (!bytes_eq(m->topic, BYTES_LIT(OUTCOME_TOPIC)) || outcome_parse(m->body, &o))
		return false;
	if (o.state == OUTCOME_RETRYING)
		return false;
	*ret_id = o.id;
	*ret = (struct command_status){COMMAND_DONE, o.attempt};
	if (o.state == OUTCOME_FAILED)
		ret->state = o.attempt ? COMMAND_FAILED : COMMAND_REJECTED;
	return true;
}

int64_t outcome_backoff_ms(unsigned attempt)
{
	int64_t ms = BACKOFF_MS_MIN;

	for (unsigned i = 1; i < attempt && ms < BACKOFF_MS_MAX; i++)
		ms *= 2;
	return ms < BACKOFF_MS_MAX ? ms : BACKOFF_MS_MAX;
}

bool command_file_init(struct command_file *f, const struct message *command)
{
	struct bytes name = text_trim(command->body), type = command->type;

	*f = (struct command_file){
		.sender = command->from, .by_hash = bytes_eq(command->type, BYTES_LIT(OUTCOME_FILE_TYPE))};
	f->is_pinned = scan_text(&type, OUTCOME_PIN_TYPE) && file_hash_parse(type, &f->pin) == 0;
	if (f->by_hash)
		return file_offer_parse(command->body, &f->offer) == 0;
	return command->topic.len && file_name_is_safe(name) && text_copy(f->offer.name, sizeof(f->offer.name), name);
}

static bool matches(const struct command_file *f, const struct file_offer *o)
{
	char wanted[FILE_NAME_MAX + 1], name[FILE_NAME_MAX + 1];

	if (f->by_hash)
		return file_hash_eq(&o->root, &f->offer.root) && strcmp(o->name, f->offer.name) == 0;
	return strcmp(file_offer_inbox_name(o, name), file_offer_inbox_name(&f->offer, wanted)) == 0;
}

static bool find_match(const struct command_file *f, const struct message *offer, struct file_offer *ret)
{
	struct file_list files;

	(void)file_offer_list(offer, &files); /* an invalid offer has none */
	for (size_t i = 0; i < files.count; i++)
		if (matches(f, &files.at[i])) {
			*ret = files.at[i];
			return true;
		}
	return false;
}

bool command_file_consider(struct command_file *f, const struct message *offer, bool is_earlier, bool is_pending)
{
	const bool is_from_sender = peer_id_eq(&offer->from, &f->sender);
	struct file_offer o;

	if (offer->is_reply || !find_match(f, offer, &o))
		return false;
	if (f->is_found && f->is_earlier) {
		f->is_ambiguous = !peer_id_eq(&offer->from, &f->offered_by);
		return f->is_ambiguous;
	}
	if (!is_from_sender && (f->by_hash || !is_earlier))
		return false;
	f->is_found = true;
	f->is_earlier = is_earlier;
	f->is_pending = is_pending && is_from_sender; /* other nodes must not be able to delay a command */
	f->offer = o;
	f->offered_by = offer->from;
	return is_from_sender && is_earlier;
}

void command_file_give_up(struct command_file *f)
{
	/* Without a hash, an offer that was not considered may be the one that the command means. */
	if (f->is_found && !f->by_hash && !f->is_pinned)
		f->is_ambiguous = true;
}

enum command_file_result command_file_result(const struct command_file *f)
{
	if (f->is_ambiguous)
		return COMMAND_FILE_AMBIGUOUS;
	if (!f->is_found || (f->is_pinned && !file_hash_eq(&f->pin, &f->offer.root)))
		return COMMAND_FILE_UNKNOWN;
	return f->is_pending ? COMMAND_FILE_PENDING : COMMAND_FILE_DONE;
}

const char *command_file_state(const struct command_file *f)
{
	static const char *const names[] = {[COMMAND_FILE_UNKNOWN] = "unknown",
		[COMMAND_FILE_AMBIGUOUS] = "ambiguous",
		[COMMAND_FILE_PENDING] = "pending",
		[COMMAND_FILE_DONE] = "done"};

	return names[command_file_result(f)];
}
