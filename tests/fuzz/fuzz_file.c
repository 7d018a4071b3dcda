/* SPDX-License-Identifier: Apache-2.0 */
/* The first byte selects a file offer, a request, a response or a transfer code. Whatever parses must round-trip. The
 * rest of the input is also parsed as attributes, a stored name, a report, an archive header and a pack. */
#include "proto/messages/archive.h"
#include "proto/messages/file_code.h"
#include "proto/messages/file_pack.h"
#include "proto/messages/outcome.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_offer(struct bytes in, struct buf *out)
{
	struct file_offer o, again;

	if (file_offer_parse(in, &o))
		return;
	CHECK(o.size <= FILE_BYTES_MAX && file_name_is_safe(bytes_str(o.name)));
	CHECK(file_offer_print(out, &o) == 0 && out->len <= FILE_OFFER_MAX);
	CHECK(file_offer_parse(buf_bytes(out), &again) == 0);
	CHECK(again.size == o.size && file_hash_eq(&again.root, &o.root) && strcmp(again.name, o.name) == 0);
}

static void check_pack(struct bytes in)
{
	struct file_list files;

	if (file_offer_list(&(struct message){.body = in}, &files))
		return;
	CHECK(files.count > 0 && files.count <= FILE_PACK_FILES_MAX);
	for (size_t i = 0; i < files.count; i++)
		CHECK(file_name_is_safe(bytes_str(files.at[i].name)) &&
			(files.count == 1 || files.at[i].size <= FILE_PACK_BYTES_MAX));
}

static void check_want(struct bytes in, struct buf *out)
{
	struct file_request w, again;

	if (file_request_parse(in, &w))
		return;
	CHECK(w.number <= FILE_PIECES_MAX);
	file_request_encode(out, &w);
	CHECK(out->len <= FILE_REQUEST_MAX);
	CHECK(file_request_parse(buf_bytes(out), &again) == 0 && again.number == w.number && file_hash_eq(&again.root, &w.root));
	CHECK(again.allows_referral == w.allows_referral && again.new_piece == w.new_piece && again.has_code == w.has_code && again.pieces_stored == w.pieces_stored);
}

static void check_part(struct bytes in, struct buf *out)
{
	struct file_response p, again;

	if (file_response_parse(in, &p))
		return;
	CHECK(p.number <= FILE_PIECES_MAX);
	file_response_encode(out, &p);
	CHECK(file_response_parse(buf_bytes(out), &again) == 0 && again.number == p.number && again.is_gone == p.is_gone);
	CHECK(p.is_gone || (bytes_eq(again.data, p.data) && peer_id_eq(&again.referral, &p.referral)));
}

static void check_code(struct bytes in, struct buf *out)
{
	char text[FILE_CODE_TEXT_SIZE];
	struct file_code c, again;

	(void)out;
	if (file_code_parse(in, &c))
		return;
	CHECK(file_code_parse(bytes_str(file_code_text(&c, text)), &again) == 0);
	CHECK(memcmp(c.secret, again.secret, sizeof(c.secret)) == 0 && c.node == again.node);
}

static void check_reports(struct bytes in, struct buf *out)
{
	char type[MESSAGE_TYPE_MAX + 1];
	struct file_attributes a, b;
	struct outcome o, again;
	struct message_id id;
	struct bytes name;

	file_attributes_parse(in, &a);
	file_attributes_parse(file_attributes_print(&a, type), &b);
	CHECK(a.is_known == b.is_known && a.kind == b.kind && a.has_mtime == b.has_mtime && a.mtime_ns == b.mtime_ns);
	if (file_stored_parse(in, &id, &name) == 0)
		CHECK(name.len <= FILE_STORED_MAX && name.at[0] != '.' && !memchr(name.at, '/', name.len));
	if (outcome_parse(in, &o))
		return;
	buf_reset(out);
	outcome_print(out, &o);
	CHECK(outcome_parse(buf_bytes(out), &again) == 0 && again.exit_code == o.exit_code);
	CHECK(bytes_eq(again.output, o.output));
}

/* Random bytes have no valid checksum, so they are also tried as the path of a well-formed header. */
static void check_archive(struct bytes in)
{
	uint8_t header[ARCHIVE_HEADER_MAX];
	struct archive_entry e = {0}, back;
	size_t len;

	if (archive_parse_header(in, &back, &len) == 0)
		CHECK(len <= in.len && archive_path_is_safe(bytes_str(back.path)) &&
			(!back.target[0] || archive_link_is_safe(bytes_str(back.path), bytes_str(back.target))));
	memcpy(e.path, in.at, in.len < ARCHIVE_PATH_MAX ? in.len : ARCHIVE_PATH_MAX);
	len = archive_print_header(&e, header);
	if (archive_parse_header(bytes_of(header, len), &back, &len) == 0)
		CHECK(strcmp(back.path, e.path) == 0 && e.path[0] != '/' && strncmp(e.path, "../", 3) != 0 &&
		      !strstr(e.path, "/../"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static void (*const checks[])(struct bytes in, struct buf *out) = {check_offer, check_want, check_part, check_code};
	struct buf out = BUF_INIT;
	uint64_t kept;

	if (size == 0)
		return 0;
	checks[data[0] % 4](bytes_of(data + 1, size - 1), &out);
	check_reports(bytes_of(data + 1, size - 1), &out);
	check_archive(bytes_of(data + 1, size - 1));
	check_pack(bytes_of(data + 1, size - 1));
	if (size >= sizeof(kept)) {
		memcpy(&kept, data, sizeof(kept));
		if (file_size_from_spooled(kept, &kept) == 0)
			CHECK(kept <= FILE_BYTES_MAX);
	}
	buf_deinit(&out);
	return 0;
}
