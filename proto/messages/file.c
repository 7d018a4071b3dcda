/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/file.h"

#include <sodium.h>
#include <stdio.h>

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/keys/pb.h"
#include "proto/base/scan.h"
#include "proto/multi/varint.h"

enum {
	REQUEST_ROOT = 1,
	REQUEST_NUMBER,
	REQUEST_ALLOWS_REFERRAL,
	REQUEST_NEW_PIECE,
	REQUEST_PIECE_COUNT,
	REQUEST_CODE
};
enum { RESPONSE_NUMBER = 1, RESPONSE_DATA, RESPONSE_IS_GONE, RESPONSE_REFERRAL, RESPONSE_IS_THROTTLED };

uint32_t file_pieces(uint64_t size)
{
	return (uint32_t)((size + FILE_PIECE_BYTES - 1) / FILE_PIECE_BYTES);
}

size_t file_piece_len(uint64_t size, uint32_t piece)
{
	uint64_t left = size - (uint64_t)piece * FILE_PIECE_BYTES;

	return left < FILE_PIECE_BYTES ? (size_t)left : FILE_PIECE_BYTES;
}

int file_size_from_spooled(uint64_t kept, uint64_t *ret)
{
	const uint64_t each = FILE_PIECE_BYTES + sizeof(struct file_hash);
	uint64_t pieces = kept / each + (kept % each != 0);

	if (pieces > FILE_PIECES_MAX || kept < pieces * sizeof(struct file_hash))
		return P2P_ERR_INVALID;
	*ret = kept - pieces * sizeof(struct file_hash);
	return file_pieces(*ret) == pieces ? 0 : P2P_ERR_INVALID;
}

bool file_fits_disk(uint64_t size, uint64_t available, uint64_t capacity, uint64_t reserve_max)
{
	const uint64_t reserve = capacity / 10 < reserve_max ? capacity / 10 : reserve_max;

	return available >= size && available - size >= reserve;
}

void file_hash_piece(struct bytes piece, struct file_hash *ret)
{
	(void)crypto_generichash(ret->at, sizeof(ret->at), piece.at, piece.len, NULL, 0);
}

void file_hash_list(uint64_t size, const struct file_hash *list, size_t count, struct file_hash *ret)
{
	crypto_generichash_state h;
	uint8_t length[8];

	for (int i = 0; i < 8; i++)
		length[i] = (uint8_t)(size >> (8 * i));
	(void)crypto_generichash_init(&h, NULL, 0, sizeof(ret->at));
	(void)crypto_generichash_update(&h, length, sizeof(length));
	if (count)
		(void)crypto_generichash_update(&h, list->at, count * sizeof(*list));
	(void)crypto_generichash_final(&h, ret->at, sizeof(ret->at));
}

char *file_hash_text(const struct file_hash *h, char *to)
{
	return sodium_bin2hex(to, FILE_HASH_TEXT_SIZE, h->at, sizeof(h->at));
}

int file_hash_parse(struct bytes text, struct file_hash *ret)
{
	struct buf raw = BUF_WITH_MAX(sizeof(ret->at));
	int err = text.len == FILE_HASH_TEXT_SIZE - 1 ? text_unhex(&raw, text) : P2P_ERR_INVALID;

	if (!err)
		memcpy(ret->at, raw.data, sizeof(ret->at));
	buf_deinit(&raw);
	return err ? P2P_ERR_INVALID : 0;
}

bool file_name_is_safe(struct bytes name)
{
	if (name.len == 0 || name.len > FILE_NAME_MAX || name.at[0] == '.' || !text_is_utf8(name))
		return false;
	for (size_t i = 0; i < name.len; i++)
		if (name.at[i] < 0x20 || name.at[i] == 0x7f || name.at[i] == '/')
			return false;
	return true;
}

/* ---- offers ---- */

int file_offer_print(struct buf *out, const struct file_offer *o)
{
	char root[FILE_HASH_TEXT_SIZE];

	if (!file_name_is_safe(bytes_str(o->name)) || o->size > FILE_BYTES_MAX)
		return P2P_ERR_INVALID;
	return buf_printf(out, "%s %llu %s", file_hash_text(&o->root, root), (unsigned long long)o->size, o->name);
}

/* Parses the digits before a space. */
static int parse_size(struct bytes *text, uint64_t *ret)
{
	const bool has_leading_zero = bytes_starts(*text, BYTES_LIT("0")) && !bytes_starts(*text, BYTES_LIT("0 "));

	if (has_leading_zero || !number_take(text, FILE_BYTES_MAX, ret) || !scan_text(text, " "))
		return P2P_ERR_INVALID;
	return 0;
}

int file_offer_parse(struct bytes text, struct file_offer *ret)
{
	const size_t hash = FILE_HASH_TEXT_SIZE - 1;

	if (text.len < hash + 1 || text.at[hash] != ' ' || file_hash_parse(bytes_head(text, hash), &ret->root))
		return P2P_ERR_INVALID;
	text = bytes_from(text, hash + 1);
	if (parse_size(&text, &ret->size) || !file_name_is_safe(text))
		return P2P_ERR_INVALID;
	(void)text_copy(ret->name, sizeof(ret->name), text); /* a safe name always fits */
	ret->attributes = (struct file_attributes){0};
	ret->is_pack = false;
	return 0;
}

static const char *const kinds[] = {
	[FILE_REGULAR] = "file", [FILE_EXECUTABLE] = "executable", [FILE_DIRECTORY] = "directory"};

const char *file_kind_name(enum file_kind kind)
{
	return kinds[kind];
}

int file_kind_parse(struct bytes text, enum file_kind *ret)
{
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
		if (bytes_eq(text, bytes_str(kinds[i]))) {
			*ret = (enum file_kind)i;
			return 0;
		}
	return P2P_ERR_INVALID;
}

unsigned file_limit_mode(enum file_kind kind, unsigned mode)
{
	return (mode | 0700) & (kind == FILE_REGULAR ? 0644 : 0755);
}

struct bytes file_attributes_print(const struct file_attributes *a, char to[MESSAGE_TYPE_MAX + 1])
{
	char mtime[32] = "", mode[24] = "";

	if (!a->is_known)
		return BYTES_NONE;
	if (a->has_mtime)
		(void)snprintf(mtime, sizeof(mtime), "; mtime=%llu", (unsigned long long)a->mtime_ns);
	if (a->mode)
		(void)snprintf(mode, sizeof(mode), "; mode=%u", a->mode);
	(void)snprintf(to, MESSAGE_TYPE_MAX + 1, "text/plain; file=%s%s%s", kinds[a->kind], mtime, mode);
	return bytes_str(to);
}

void file_attributes_parse(struct bytes type, struct file_attributes *ret)
{
	size_t len = 0;
	uint64_t mode;

	*ret = (struct file_attributes){0};
	if (!scan_text(&type, "text/plain; file="))
		return;
	while (len < type.len && type.at[len] != ';')
		len++;
	ret->is_known = file_kind_parse(bytes_head(type, len), &ret->kind) == 0;
	type = bytes_from(type, len);
	ret->has_mtime = ret->is_known && scan_text(&type, "; mtime=") && number_take(&type, INT64_MAX, &ret->mtime_ns);
	if (ret->is_known && scan_text(&type, "; mode=") && number_take(&type, 07777, &mode))
		ret->mode = file_limit_mode(ret->kind, (unsigned)mode);
}

bool file_name_fits_kind(const char *name, enum file_kind kind)
{
	const size_t len = strlen(name), suffix = strlen(FILE_ARCHIVE_SUFFIX);

	return kind != FILE_DIRECTORY || (len > suffix && strcmp(name + len - suffix, FILE_ARCHIVE_SUFFIX) == 0);
}

int file_offer_read(const struct message *m, struct file_offer *ret)
{
	struct bytes rest = m->body;
	const struct bytes first = scan_until(&rest, '\n');

	if (file_offer_parse(first, ret))
		return P2P_ERR_INVALID;
	ret->is_pack = first.len < m->body.len;
	file_attributes_parse(m->type, &ret->attributes);
	return file_name_fits_kind(ret->name, ret->attributes.kind) ? 0 : P2P_ERR_INVALID;
}

char *file_offer_inbox_name(const struct file_offer *o, char to[FILE_NAME_MAX + 1])
{
	struct bytes name = bytes_str(o->name);

	if (o->attributes.kind == FILE_DIRECTORY)
		name.len -= strlen(FILE_ARCHIVE_SUFFIX);
	(void)text_copy(to, FILE_NAME_MAX + 1, name);
	return to;
}

char *file_number_name(const char *name, unsigned number, char to[FILE_STORED_MAX + 1])
{
	if (number > 1)
		(void)snprintf(to, FILE_STORED_MAX + 1, "%s.%u", name, number);
	else
		(void)snprintf(to, FILE_STORED_MAX + 1, "%s", name);
	return to;
}

/* Returns the length of `name` without an extension such as ".jpg" or ".tar.gz". A version number is none. */
static size_t measure_stem(const char *name)
{
	const char *dot = strrchr(name, '.');

	if (!dot || dot[1 + strspn(dot + 1, "0123456789")] == '\0')
		return strlen(name);
	return (size_t)(dot - name) - (dot - name > 4 && strncmp(dot - 4, ".tar", 4) == 0 ? 4 : 0);
}

char *file_copy_name(const char *name, unsigned number, char to[FILE_STORED_MAX + 1])
{
	const size_t stem = measure_stem(name);

	/* file_stored_parse() of every release accepts a longer name only if it ends in the number. */
	if (number == 1 || name[stem] == '\0' || strlen(name) + strlen(".copy1000") > FILE_NAME_MAX)
		return file_number_name(name, number, to);
	/* A bare number would turn app-1.5.tar.gz into what looks like version 1.5.2. */
	(void)snprintf(to, FILE_STORED_MAX + 1, "%.*s.copy%u%s", (int)stem, name, number, name + stem);
	return to;
}

char *file_candidate_name(const char *name, unsigned index, char to[FILE_STORED_MAX + 1])
{
	return index > FILE_COPIES_MAX ? file_copy_name(name, index - FILE_COPIES_MAX, to)
				       : file_number_name(name, index, to);
}

void file_stored_print(struct buf *out, const struct message_id *offer, const char *name)
{
	char id[MESSAGE_ID_TEXT_SIZE];

	(void)buf_printf(out, "%s%s %s", out->len ? "\n" : "", message_id_text(offer, id), name);
}

int file_stored_parse(struct bytes body, struct message_id *ret_offer, struct bytes *ret_name)
{
	const size_t id_len = MESSAGE_ID_TEXT_SIZE - 1;
	struct bytes name;
	size_t len;

	if (body.len <= id_len + 1 || body.at[id_len] != ' ')
		return P2P_ERR_INVALID;
	name = bytes_from(body, id_len + 1);
	/* The number of a copy can take a name beyond FILE_NAME_MAX. */
	len = name.len;
	while (len > FILE_NAME_MAX && (name.at[len - 1] == '.' || (name.at[len - 1] >= '0' && name.at[len - 1] <= '9')))
		len--;
	if (name.len > FILE_STORED_MAX || !file_name_is_safe(bytes_head(name, len)) ||
		message_id_parse(bytes_head(body, id_len), ret_offer))
		return P2P_ERR_INVALID;
	*ret_name = name;
	return 0;
}

/* ---- requests and responses ---- */

void file_request_encode(struct buf *out, const struct file_request *w)
{
	(void)pb_put_bytes(out, w->has_code ? REQUEST_CODE : REQUEST_ROOT,
		bytes_of(w->root.at, sizeof(w->root.at))); /* no maximum, cannot fail */
	(void)pb_put_uint(out, REQUEST_NUMBER, w->number);
	if (w->allows_referral)
		(void)pb_put_uint(out, REQUEST_ALLOWS_REFERRAL, 1);
	if (w->new_piece)
		(void)pb_put_uint(out, REQUEST_NEW_PIECE, w->new_piece);
	if (w->pieces_stored)
		(void)pb_put_uint(out, REQUEST_PIECE_COUNT, w->pieces_stored);
}

void file_response_encode(struct buf *out, const struct file_response *p)
{
	(void)pb_put_uint(out, RESPONSE_NUMBER, p->number); /* no maximum, cannot fail */
	if (p->is_throttled)
		(void)pb_put_uint(out, RESPONSE_IS_THROTTLED, 1);
	if (p->is_gone)
		(void)pb_put_uint(out, RESPONSE_IS_GONE, 1);
	else if (p->referral.len)
		(void)pb_put_bytes(out, RESPONSE_REFERRAL, peer_id_bytes(&p->referral));
	else
		(void)pb_put_bytes(out, RESPONSE_DATA, p->data);
}

void file_response_encode_header(struct buf *out, uint32_t number, size_t len)
{
	uint8_t raw[32];
	struct buf head = BUF_INIT;

	(void)pb_put_uint(&head, RESPONSE_NUMBER, number); /* no maximum, cannot fail */
	(void)buf_put(&head, bytes_of(raw, varint_write(RESPONSE_DATA << 3 | PB_BYTES, raw)));
	(void)buf_put(&head, bytes_of(raw, varint_write(len, raw)));
	(void)varint_put(out, head.len + len);
	(void)buf_put(out, buf_bytes(&head));
	buf_deinit(&head);
}

static uint32_t read_piece_number(const struct pb_field *f)
{
	return f->value <= FILE_PIECES_MAX ? (uint32_t)f->value : UINT32_MAX;
}

int file_request_parse(struct bytes raw, struct file_request *ret)
{
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;
	bool has_root = false;

	*ret = (struct file_request){0};
	while (pb_next(&pb, &f))
		if ((pb_is(&f, REQUEST_ROOT, PB_BYTES) || pb_is(&f, REQUEST_CODE, PB_BYTES)) &&
			f.data.len == sizeof(ret->root.at)) {
			memcpy(ret->root.at, f.data.at, f.data.len);
			has_root = true;
			ret->has_code = f.number == REQUEST_CODE;
		} else if (pb_is(&f, REQUEST_NUMBER, PB_VARINT)) {
			ret->number = read_piece_number(&f);
		} else if (pb_is(&f, REQUEST_ALLOWS_REFERRAL, PB_VARINT)) {
			ret->allows_referral = f.value != 0;
		} else if (pb_is(&f, REQUEST_NEW_PIECE, PB_VARINT)) {
			ret->new_piece = read_piece_number(&f);
		} else if (pb_is(&f, REQUEST_PIECE_COUNT, PB_VARINT)) {
			ret->pieces_stored = read_piece_number(&f);
		}
	if (pb.err || !has_root || ret->number == UINT32_MAX || ret->new_piece == UINT32_MAX ||
		ret->pieces_stored == UINT32_MAX)
		return P2P_ERR_INVALID;
	return 0;
}

int file_response_parse(struct bytes raw, struct file_response *ret)
{
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;
	int err = 0;

	*ret = (struct file_response){0};
	while (pb_next(&pb, &f))
		if (pb_is(&f, RESPONSE_NUMBER, PB_VARINT))
			ret->number = read_piece_number(&f);
		else if (pb_is(&f, RESPONSE_DATA, PB_BYTES))
			ret->data = f.data;
		else if (pb_is(&f, RESPONSE_IS_GONE, PB_VARINT))
			ret->is_gone = f.value != 0;
		else if (pb_is(&f, RESPONSE_IS_THROTTLED, PB_VARINT))
			ret->is_throttled = f.value != 0;
		else if (pb_is(&f, RESPONSE_REFERRAL, PB_BYTES) && peer_id_from_bytes(f.data, &ret->referral))
			err = P2P_ERR_INVALID;
	if (ret->referral.len) /* a response has either a referral or data */
		ret->data = BYTES_NONE;
	return err || pb.err || ret->number == UINT32_MAX ? P2P_ERR_INVALID : 0;
}
