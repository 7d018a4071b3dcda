/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/publish/record.h"

#include <assert.h>
#include <jansson.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#define HASH_DIGITS ((size_t)2 * SNAPSHOT_HASH_BYTES)
#define STAMP_SIZE  124

static const char *print_stamp(const struct snapshot_stamp *s, char to[STAMP_SIZE])
{
	char hash[HASH_DIGITS + 1];

	(void)sodium_bin2hex(hash, sizeof(hash), s->hash, sizeof(s->hash));
	(void)snprintf(to, STAMP_SIZE, "[%lld,%lld,%d,\"%s\"]", (long long)s->reset, (long long)s->issued_at.sec,
		(int)s->issued_at.nsec, hash);
	return to;
}

struct bytes publish_record_print(const struct publish_record *r, char to[PUBLISH_RECORD_SIZE])
{
	char confirmed[STAMP_SIZE], reserved[STAMP_SIZE];

	assert(snapshot_stamp_cmp(&r->confirmed, &r->reserved) <= 0);
	(void)snprintf(to, PUBLISH_RECORD_SIZE, "[%s,%s]", print_stamp(&r->confirmed, confirmed),
		print_stamp(&r->reserved, reserved));
	return bytes_str(to);
}

static bool parse_stamp(json_t *array, struct snapshot_stamp *ret)
{
	json_int_t reset, sec, nsec;
	const char *hash;

	if (json_unpack(array, "[IIIs!]", &reset, &sec, &nsec, &hash) != 0)
		return false;
	if (reset < 0 || sec < 0 || nsec < 0 || nsec >= NS_PER_SEC)
		return false;
	if (strlen(hash) != HASH_DIGITS)
		return false;
	*ret = (struct snapshot_stamp){.reset = reset, .issued_at = {.sec = sec, .nsec = (int32_t)nsec}};
	return sodium_hex2bin(ret->hash, sizeof(ret->hash), hash, HASH_DIGITS, NULL, NULL, NULL) == 0;
}

struct publish_record publish_record_parse(struct bytes text)
{
	json_t *pair = json_loadb((const char *)text.at, text.len, 0, NULL);
	struct publish_record r = {0};
	bool is_valid = parse_stamp(json_array_get(pair, 0), &r.confirmed) &&
			parse_stamp(json_array_get(pair, 1), &r.reserved) &&
			snapshot_stamp_cmp(&r.confirmed, &r.reserved) <= 0;

	json_decref(pair);
	return is_valid ? r : (struct publish_record){0};
}
