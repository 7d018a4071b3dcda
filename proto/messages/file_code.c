/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/file_code.h"

#include <sodium.h>

#include "proto/base/err.h"

#define LETTERS    25
#define GROUP      5
#define BITS       5  /* per character */
#define DATA_BYTES 14 /* secret and node */
#define BYTES      16 /* with the checksum, of whose 16 bits 13 are written */
#define LAST_MASK  ((uint8_t)(0xff << 3))

static const char alphabet[] = "0123456789abcdefghjkmnpqrstvwxyz";

static void put_checksum(uint8_t raw[BYTES])
{
	struct file_hash h;

	file_hash_piece(bytes_of(raw, DATA_BYTES), &h);
	raw[DATA_BYTES] = h.at[0];
	raw[DATA_BYTES + 1] = h.at[1] & LAST_MASK;
}

static uint16_t hash_node(const struct peer_id *holder)
{
	struct file_hash h;

	file_hash_piece(peer_id_bytes(holder), &h);
	return (uint16_t)(h.at[0] << 8 | h.at[1]);
}

void file_code_make(struct file_code *ret, const struct peer_id *holder, struct rng *rng)
{
	rng_fill(rng, ret->secret, sizeof(ret->secret));
	ret->node = hash_node(holder);
}

char *file_code_text(const struct file_code *c, char *to)
{
	uint8_t raw[BYTES + 1] = {0};
	char *at = to;

	memcpy(raw, c->secret, sizeof(c->secret));
	raw[12] = (uint8_t)(c->node >> 8);
	raw[13] = (uint8_t)c->node;
	put_checksum(raw);
	for (int i = 0; i < LETTERS; i++) {
		int bit = i * BITS;
		unsigned two = (unsigned)raw[bit / 8] << 8 | raw[bit / 8 + 1];

		if (i && i % GROUP == 0)
			*at++ = '-';
		*at++ = alphabet[two >> (16 - BITS - bit % 8) & 31];
	}
	*at = '\0';
	return to;
}

/* Returns the value of a character or of its accepted variants, or -1. */
static int decode_character(char c)
{
	const char *at;

	if (c >= 'A' && c <= 'Z')
		c = (char)(c - 'A' + 'a');
	if (c == 'o')
		c = '0';
	if (c == 'i' || c == 'l')
		c = '1';
	at = c ? strchr(alphabet, c) : NULL;
	return at ? (int)(at - alphabet) : -1;
}

int file_code_parse(struct bytes text, struct file_code *ret)
{
	uint8_t raw[BYTES + 1] = {0}, check[BYTES];
	int count = 0;

	for (size_t i = 0; i < text.len; i++) {
		int value = decode_character((char)text.at[i]), bit = count * BITS;

		if (text.at[i] == '-' || text.at[i] == ' ')
			continue;
		if (value < 0 || count++ == LETTERS)
			return P2P_ERR_INVALID;
		value <<= 16 - BITS - bit % 8;
		raw[bit / 8] |= (uint8_t)(value >> 8);
		raw[bit / 8 + 1] |= (uint8_t)value;
	}
	memcpy(check, raw, BYTES);
	put_checksum(check);
	if (count != LETTERS || memcmp(check, raw, BYTES) != 0)
		return P2P_ERR_INVALID;
	memcpy(ret->secret, raw, sizeof(ret->secret));
	ret->node = (uint16_t)(raw[12] << 8 | raw[13]);
	return 0;
}

bool file_code_matches_node(const struct file_code *c, const struct peer_id *holder)
{
	return c->node == hash_node(holder);
}

void file_code_proof(
	const struct file_code *c, const struct peer_id *requester, const struct peer_id *holder, struct file_hash *ret)
{
	static const char domain[] = "p2pos/file-code";
	crypto_generichash_state h;

	(void)crypto_generichash_init(&h, NULL, 0, sizeof(ret->at));
	(void)crypto_generichash_update(&h, (const uint8_t *)domain, sizeof(domain));
	(void)crypto_generichash_update(&h, c->secret, sizeof(c->secret));
	(void)crypto_generichash_update(&h, &requester->len, 1);
	(void)crypto_generichash_update(&h, requester->at, requester->len);
	(void)crypto_generichash_update(&h, holder->at, holder->len);
	(void)crypto_generichash_final(&h, ret->at, sizeof(ret->at));
}
