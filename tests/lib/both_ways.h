/* SPDX-License-Identifier: Apache-2.0 */
/* both_ways.h: round-trip tests: decoding restores the value, and encoding it again gives the same bytes.
 *
 * Each kind of value has a test function. It generates a random value, encodes it into `meant`, decodes that, compares
 * the two values, and encodes the result into `read`. SEED=n and SEEDS=n select the seeds, as in seeds.h.
 *
 * A comparison proves nothing about a field that the test leaves zero. So each kind also lists the fields of its value:
 *
 *	assert_filled(v, FIELD(peer), FIELD(ts), LOCAL_FIELD(skipped));
 *
 * The test fails if the struct has a field that is not listed, or if a FIELD is zero for every seed. */
#ifndef P2POS_TESTS_LIB_BOTH_WAYS_H
#define P2POS_TESTS_LIB_BOTH_WAYS_H

#include <stddef.h>
#include <string.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"
#include "tests/lib/seeds.h"

#define BOTH_WAYS_ROUNDS 200 /* the number of seeds for each kind */

struct texts {
	struct buf meant, read;
};

static inline bool coin(struct rng *rng)
{
	return rng_below(rng, 2) == 0;
}

static inline wall_t any_time(struct rng *rng)
{
	/* Covers every number of fractional digits. */
	static const int32_t steps[] = {1, 10, 1000, 1000000, 100000000, 1000000000};
	int32_t step = steps[rng_below(rng, 6)];

	return (wall_t){(int64_t)rng_below(rng, 253402300799) + 1, (int32_t)rng_below(rng, (uint64_t)(1000000000 / step)) * step};
}

static inline struct peer_id any_peer(struct rng *rng)
{
	return person_id((uint8_t)rng_below(rng, 256));
}

static inline struct signature any_signature(struct rng *rng)
{
	struct signature s = {.form = coin(rng) ? SIGNATURE_GIVEN : SIGNATURE_NONE};

	if (s.form == SIGNATURE_GIVEN)
		rng_fill(rng, s.at, sizeof(s.at));
	return s;
}

static inline void any_word(struct rng *rng, char *to, size_t len_max)
{
	static const char letters[] = "abcxyzABCXYZ0189._-";
	size_t len = 1 + rng_below(rng, len_max);

	for (size_t i = 0; i < len; i++)
		to[i] = letters[rng_below(rng, sizeof(letters) - 1)];
	to[len] = '\0';
}

/* Generates a plausible name. */
static inline void any_name(struct rng *rng, char *to, size_t len_max)
{
	any_word(rng, to, len_max);
	for (char *c = to; *c; c++)
		*c = (char)(*c >= 'A' && *c <= 'Z' ? *c + ('a' - 'A') : *c);
	to[0] = 'n';
}

/* Generates UTF-8 text, including characters that JSON must escape. */
static inline void any_text(struct rng *rng, char *to, size_t size)
{
	static const char *const pieces[] = {"a", " ", "\"", "\\", "/", "\n", "\x01", "\x7f", "é", "€", "😀", "{", "]"};
	size_t room = rng_below(rng, size), len = 0;

	for (;;) {
		const char *piece = pieces[rng_below(rng, sizeof(pieces) / sizeof(pieces[0]))];

		if (len + strlen(piece) > room)
			break;
		memcpy(to + len, piece, strlen(piece));
		len += strlen(piece);
	}
	to[len] = '\0';
}

struct field {
	const char *name;
	size_t offset, size;
	bool is_encoded;
	bool was_set;
};

#define BOTH_WAYS_LISTS_MAX 8 /* uses of assert_filled() in one kind */

/* The lists of fields that the running kind has passed. */
static struct {
	struct field *fields;
	size_t count;
} field_lists[BOTH_WAYS_LISTS_MAX];

#define FIELD(name)       {#name, offsetof(value_type, name), sizeof(__typeof__(((value_type *)0)->name)), true, false}
#define LOCAL_FIELD(name) {#name, offsetof(value_type, name), sizeof(__typeof__(((value_type *)0)->name)), false, false}

/* Only GCC can tell padding from a field. With other compilers, an unlisted field goes unnoticed. GCC 12 gets it wrong
 * behind a large array of padded structs, such as struct maddr. */
#if __has_builtin(__builtin_clear_padding)
#define MARK_FIELD_BYTES(p) (memset(p, 0xff, sizeof(*(p))), __builtin_clear_padding(p))
#else
#define MARK_FIELD_BYTES(p) memset(p, 0, sizeof(*(p)))
#endif

#define assert_filled(value, ...)                                                                           \
	do {                                                                                                \
		typedef __typeof__(value) value_type;                                                       \
		static struct field fields[] = {__VA_ARGS__};                                               \
		value_type unlisted;                                                                        \
                                                                                                            \
		MARK_FIELD_BYTES(&unlisted);                                                                \
		note_fields(fields, sizeof(fields) / sizeof(fields[0]), &(value), &unlisted, sizeof(unlisted)); \
	} while (0)

static inline void note_fields(struct field *fields, size_t count, const void *value, void *unlisted, size_t size)
{
	size_t list = 0;

	while (field_lists[list].fields && field_lists[list].fields != fields)
		assert_true(++list < BOTH_WAYS_LISTS_MAX);
	field_lists[list].fields = fields;
	field_lists[list].count = count;
	for (struct field *f = fields; f < fields + count; f++) {
		for (size_t i = 0; i < f->size && !f->was_set; i++)
			f->was_set = ((const uint8_t *)value)[f->offset + i] != 0;
		memset((uint8_t *)unlisted + f->offset, 0, f->size);
	}
	for (size_t i = 0; i < size; i++)
		if (((const uint8_t *)unlisted)[i])
			fail_msg("the field at offset %zu of the struct with '%s' is not listed", i, fields[0].name);
}

static inline void assert_every_field_was_set(void)
{
	for (size_t list = 0; list < BOTH_WAYS_LISTS_MAX; list++)
		for (size_t i = 0; i < field_lists[list].count; i++)
			if (field_lists[list].fields[i].is_encoded && !field_lists[list].fields[i].was_set)
				fail_msg("the field '%s' was zero for every seed", field_lists[list].fields[i].name);
}

static inline void both_ways(void (*kind)(struct rng *rng, struct texts *t))
{
	memset(field_lists, 0, sizeof(field_lists));
	for (uint64_t seed = seeds_first(); seed < seeds_end(BOTH_WAYS_ROUNDS); seed++) {
		struct texts t = {BUF_INIT, BUF_INIT};
		struct rng_seeded rng;

		rng_seed(&rng, seed);
		kind(&rng.rng, &t);
		assert_bytes(buf_bytes(&t.meant), buf_bytes(&t.read));
		buf_deinit(&t.meant);
		buf_deinit(&t.read);
	}
	if (seeds_end(BOTH_WAYS_ROUNDS) - seeds_first() >= BOTH_WAYS_ROUNDS)
		assert_every_field_was_set();
}

/* A test for each kind, named after it, and the main() that runs them. */
#define BOTH_WAYS_TEST(kind)                                                                                \
	static void kind##_survives_a_round_trip(void **state)                                               \
	{                                                                                                    \
		(void)state;                                                                                 \
		both_ways(kind);                                                                             \
	}
#define BOTH_WAYS_ROW(kind) cmocka_unit_test(kind##_survives_a_round_trip),
#define BOTH_WAYS_TESTS(KINDS)                                                                              \
	KINDS(BOTH_WAYS_TEST)                                                                                \
	int main(void)                                                                                       \
	{                                                                                                    \
		const struct CMUnitTest tests[] = {KINDS(BOTH_WAYS_ROW)};                                     \
                                                                                                            \
		return cmocka_run_group_tests(tests, NULL, NULL);                                            \
	}

#endif
