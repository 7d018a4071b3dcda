/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a short text from a user, a file or a request: an address, id, duration, hex or base64 string, cluster
 * announcement or stored token. Whatever parses must respect its limits and, if it has an encoder, round-trip. */
#include <stdlib.h>

#include "config/config.h"
#include "proto/base/normalize.h"
#include "proto/base/text.h"
#include "proto/http/tokens.h"
#include "proto/messages/message.h"
#include "proto/multi/ip.h"
#include "proto/p2pos/cluster_note.h"
#include "proto/lease/wire.h"
#include "proto/p2pos/short_id.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool holds)
{
	if (!holds)
		abort();
}

static void addresses(struct bytes in)
{
	uint8_t ip[16], again[16];
	struct buf text = BUF_INIT;

	if (ip4_parse(in, ip))
		must(ip4_put(&text, ip) == 0 && ip4_parse(buf_bytes(&text), again) && memcmp(ip, again, 4) == 0);
	buf_reset(&text);
	if (ip6_parse(in, ip))
		must(ip6_put(&text, ip) == 0 && ip6_parse(buf_bytes(&text), again) && memcmp(ip, again, 16) == 0);
	buf_deinit(&text);
}

static void bytes_as_text(struct bytes in)
{
	struct buf text = BUF_INIT, back = BUF_INIT;

	must(text_base64(&text, in) == 0 && text_unbase64(&back, buf_bytes(&text)) == 0 && bytes_eq(buf_bytes(&back), in));
	buf_reset(&text);
	buf_reset(&back);
	must(text_hex(&text, in) == 0 && text_unhex(&back, buf_bytes(&text)) == 0 && bytes_eq(buf_bytes(&back), in));
	buf_reset(&text);
	buf_reset(&back);
	/* The encoding is canonical, so whatever decodes must encode to the same text. */
	if (text_unbase64(&back, in) == 0)
		must(text_base64(&text, buf_bytes(&back)) == 0 && bytes_eq(buf_bytes(&text), in));
	buf_reset(&text);
	must(text_escape(&text, in, 128) == 0 && text.len <= 4 * 128 + 3);
	for (size_t i = 0; i < text.len; i++)
		must(text.data[i] >= 0x20 && text.data[i] < 0x7f);
	buf_deinit(&text);
	buf_deinit(&back);
}

static void names(struct bytes in)
{
	struct cluster_note note, note_again;
	struct message_id id, id_again;
	struct short_id typed;
	char text[CLUSTER_NOTE_SIZE], id_text[MESSAGE_ID_TEXT_SIZE];

	if (cluster_note_parse(in, &note) == 0)
		must(cluster_note_parse(bytes_str(cluster_note_text(&note, text)), &note_again) == 0 &&
			strcmp(note.cluster_id, note_again.cluster_id) == 0);
	if (message_id_parse(in, &id) == 0)
		must(message_id_parse(bytes_str(message_id_text(&id, id_text)), &id_again) == 0 && message_id_eq(&id, &id_again));
	if (short_id_parse(in, &typed) == 0)
		must(typed.head.len + typed.tail.len <= in.len);
	must(!lease_name_is_valid(in) || in.len < LEASE_NAME_SIZE);
}

static void settings(struct bytes in)
{
	struct maddr_ip at[2];
	uint32_t ms;
	int count = config_parse_listen(in, at);

	must(count < 0 || count == 1 || count == 2);
	if (config_parse_duration(in, &ms) == 0)
		must(ms <= 24u * 60 * 60 * 1000);
}

static void stored_token(struct bytes in)
{
	struct tokens t = {0};
	uint8_t again[TOKEN_BYTES];

	if (tokens_load(&t, "name", in) == 0) {
		must(t.count == 1);
		token_store(&t.at[0], again);
		must(memcmp(again, in.at, TOKEN_HASH_BYTES) == 0);
	}
	tokens_deinit(&t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_of(data, size), text;
	struct plain_error flaw;

	addresses(in);
	bytes_as_text(in);
	names(in);
	settings(in);
	stored_token(in);
	if (plain_text(in, &text, &flaw) == 0)
		must(text.len > 0 && text.len <= in.len && text_is_utf8(text));
	return 0;
}
