/* SPDX-License-Identifier: Apache-2.0 */
/* What a member offers, wants and gives, and a code: what is understood can be said again and means the same. The first byte chooses
 * which of the four it is. */
#include "proto/messages/file_code.h"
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

static void check_want(struct bytes in, struct buf *out)
{
	struct file_want w, again;

	if (file_want_parse(in, &w))
		return;
	CHECK(w.number <= FILE_PIECES_MAX);
	file_want_print(out, &w);
	CHECK(out->len <= FILE_WANT_MAX);
	CHECK(file_want_parse(buf_bytes(out), &again) == 0 && again.number == w.number && file_hash_eq(&again.root, &w.root));
	CHECK(again.may_pass_on == w.may_pass_on && again.has == w.has && again.has_code == w.has_code && again.there == w.there);
}

static void check_part(struct bytes in, struct buf *out)
{
	struct file_part p, again;

	if (file_part_parse(in, &p))
		return;
	CHECK(p.number <= FILE_PIECES_MAX);
	file_part_print(out, &p);
	CHECK(file_part_parse(buf_bytes(out), &again) == 0 && again.number == p.number && again.is_gone == p.is_gone);
	CHECK(p.is_gone || (bytes_eq(again.data, p.data) && peer_id_eq(&again.ask, &p.ask)));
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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static void (*const checks[])(struct bytes in, struct buf *out) = {check_offer, check_want, check_part, check_code};
	struct buf out = BUF_INIT;
	uint64_t kept;

	if (size == 0)
		return 0;
	checks[data[0] % 4](bytes_of(data + 1, size - 1), &out);
	if (size >= sizeof(kept)) {
		memcpy(&kept, data, sizeof(kept));
		if (file_kept_size(kept, &kept) == 0)
			CHECK(kept <= FILE_BYTES_MAX);
	}
	buf_deinit(&out);
	return 0;
}
