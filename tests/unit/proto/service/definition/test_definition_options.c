/* SPDX-License-Identifier: Apache-2.0 */
/* The hashes below are released, so do not update them. With another definition hash, a cluster reports that the
 * definitions differ during an upgrade. With another reload key, `service set` restarts a supervisor for nothing. */
#include "proto/service/definition/definition.h"

#include <string.h>

#include "tests/lib/p2ptest.h"

#define OPTIONS_MAX 4
#define UNIT        {"unit", "app"}
#define ADDRESS     {"address", "192.0.2.10/24@eth0"}
#define POSTGRES    {"postgres", "/db"}
#define ASYNC       {"synchronous", "0"} /* the default of the release that has given these hashes */
#define COMMAND     {"--", "app"} /* only as the first option */

/* The last option of a row is the one that it is about. */
static const struct sample {
	const char *hash, *reload_key;
	struct definition_option options[OPTIONS_MAX];
} samples[] = {
	{"7422722447e550fe", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT}},
	{"ab6337644c99c371", "130204a4ee2dcb7a46809f5e31dab167", {ADDRESS}},
	{"98433600ff8d9a7d", "ff1d6ce854d3deb57311af630b5ebae1", {POSTGRES, ASYNC}},
	{"9eb3ff2a8d070dc8", "593ba35a5507ee3838b9195193e4c936", {POSTGRES}},
	{"34c09ebce0c89c38", "67fa44e9c84360dc33f9bb6dbfa56f2d", {ADDRESS, {"route", "default dev a"}}},
	{"566603c96f6214c7", "9f437606a5cce2fc92103872f59eec20", {{"no-fencing", ""}, {"ocf", "a:b"}}},
	{"ec12506a92efb191", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"check", "true"}}},
	{"be6839aa727cbcfb", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"ready", "true"}}},
	{"5503d1f7a011e800", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"require", "true"}}},
	{"8fbc9d8cb889bd76", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"check-interval", "3s"}}},
	{"3befbc3ba4094d4c", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"check-timeout", "3s"}}},
	{"3453dd7533620220", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"fall", "3"}}},
	{"73b7a6f22e19f2b4", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"rise", "3"}}},
	{"cf9f945b2f5cc163", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"start-timeout", "3s"}}},
	{"f34767c71eb344df", "55c835054907c74cca221dcb8d7340f3", {UNIT, {"rank", "true"}}},
	{"7422722447e550fe", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"priority", "3"}}},
	{"9b09237ef709fb88", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"failback", "3s"}}},
	{"13a7f568441683ad", "2107a059fdc100ec9c21f55dfc1b9096", {UNIT, {"on-change", "true"}}},
	{"4573b110f56b67ca", "63004f43ea7a0e8c3c4052e36ead9968", {ADDRESS, {"tiebreaker", "192.0.2.1"}}},
	{"a0a4b39792c7d066", "d422ff2f873fb1a39c21f55dfc1b9096", {UNIT, {"stop-margin", "900ms"}, {"term", "3s"}}},
	{"932e8122e9f1a6ba", "7d8f6220342ded1d9c21f55dfc1b9096", {UNIT, {"stop-margin", "1s"}}},
	{"9b236e34e62619a3", "08cc921ece6d63219c21f55dfc1b9096", {UNIT, {"stop-timeout", "9s"}}},
	{"027af601a3b5a119", "6761d8a0e4bfb0fdee018608c3e684b2", {UNIT, {"watchdog", "/dev/w"}}},
	{"3988234178a0fc1b", "3b1c5bc3ce0e48a894903dbaec87b710", {UNIT, {"no-fencing", ""}}},
	{"5552526c98b22586", "55925add63af4ac2920ec311975545de", {POSTGRES, {"synchronous", ""}}},
	{"55ad5b1dd4f127a0", "5c290df2ca6ae70b9ba11bcecac4d6b5", {POSTGRES, {"synchronous", "2"}}},
	{"e95c3a373ba44e30", "1e24d0cdd316111c4be8a2c398481ea8", {POSTGRES, ASYNC, {"max-lag", "2MiB"}}},
	{"9eb3ff2a8d070dc8", "593ba35a5507ee3838b9195193e4c936",
		{POSTGRES, {"synchronous", ""}, {"async-fallback", ""}}},
	{"98433600ff8d9a7d", "c00503a5c868a2d207df6d121c585858", {POSTGRES, ASYNC, {"no-promote", ""}}},
	{"98433600ff8d9a7d", "1dcb419b405672f8734ea0bbfebd588c", {POSTGRES, ASYNC, {"no-sync", ""}}},
	{"98433600ff8d9a7d", "ff1d6ce854d3deb57311af630b5ebae1",
		{POSTGRES, ASYNC, {"replication-address", "db1.example"}}},
	{"2fffd1ffca541872", "130204a4ee2dcb7a46809f5e31dab167", {ADDRESS, {"probe", "443"}}},
	{"b265d00377a797b8", "3306e71634e1827ddb784cdc64d90159", {COMMAND, {"user", "app"}}},
	{"3bed30f7d9b8b6d6", "095497cae6caa92205376e93c5aa8bab", {COMMAND, {"workdir", "/srv"}}},
	{"53fe74f6c6f26cc8", "8625e263237dc80c2dafa60517f7d63a", {COMMAND, {"env", "A=b"}}},
	{"8a6e03b57d8f5a54", "06e363edc175dff7b3691e0b0197dd77", {COMMAND, {"local-env", "A=b"}}},
	{"7b4c1c175ccb5c6d", "1417974d1cbff96f1ab439127aab7cc5",
		{COMMAND, {"on-change", "true"}, {"repeat-hook", "5s"}}},
	{"16511e554bb702aa", "51b44868b7c379261e5995643c731709",
		{ADDRESS, {"tiebreaker", "192.0.2.1"}, {"term", "3s"}}},
};

#define EACH_SAMPLE(s) for (const struct sample *s = samples; s < samples + sizeof(samples) / sizeof(samples[0]); s++)

static size_t count_options(const struct sample *s)
{
	size_t count = 0;

	while (count < OPTIONS_MAX && s->options[count].name)
		count++;
	return count;
}

static struct definition apply(const struct definition *base, const struct definition_option *options, size_t count)
{
	struct definition_error error = {""};
	const size_t words = strcmp(options->name, "--") == 0;
	const struct definition_edit edit = {options + words, count - words, (char *const *)&options->value, words};
	struct definition d = {0};

	assert_that(definition_apply(base, &edit, &d, &error) == 0, error.text);
	return d;
}

static void expect_hashes(const struct definition *d, const struct sample *s)
{
	char hash[DEFINITION_HASH_SIZE], key[DEFINITION_KEY_SIZE];

	definition_hash(d, hash);
	definition_make_reload_key(d, "context", key);
	assert_string_equal(hash, s->hash);
	assert_string_equal(key, s->reload_key);
}

static void each_option_has_its_released_hashes_also_in_a_file(void **state)
{
	(void)state;
	EACH_SAMPLE (s) {
		struct definition given = apply(NULL, s->options, count_options(s)), read;
		struct definition_error error;
		struct buf text = BUF_INIT;

		expect_hashes(&given, s);
		assert_ok(definition_print(&text, &given));
		assert_ok(definition_parse(buf_bytes(&text), &read, &error));
		expect_hashes(&read, s);
		definition_deinit(&given);
		definition_deinit(&read);
		buf_deinit(&text);
	}
}

static const struct sample *find_sample(const char *flag)
{
	EACH_SAMPLE (s)
		if (strcmp(s->options[count_options(s) - 1].name, flag) == 0)
			return s;
	fail_msg("--%s has no sample", flag);
	return NULL;
}

static void check_option(const char *flag, const char *key, bool needs_postgres)
{
	const struct sample *s = find_sample(flag);
	const struct definition_option with_unit[] = {UNIT, s->options[count_options(s) - 1]};
	struct definition with = apply(NULL, s->options, count_options(s));
	struct definition without = apply(&with, &(struct definition_option){"unset", flag}, 1), refused;
	struct definition_error error;

	assert_int_equal(strlen(flag), strlen(key));
	for (size_t i = 0; flag[i]; i++)
		assert_int_equal(key[i], flag[i] == '-' ? '_' : flag[i]);
	assert_non_null(json_object_get(with.json, key));
	assert_null(json_object_get(without.json, key));
	if (needs_postgres) {
		assert_err(definition_apply(NULL, &(struct definition_edit){with_unit, 2, NULL, 0}, &refused, &error),
			P2P_ERR_INVALID);
		assert_non_null(strstr(error.text, "needs --postgres"));
	}
	definition_deinit(&with);
	definition_deinit(&without);
}

static void each_row_of_the_table_has_a_sample_and_can_be_set_and_unset(void **state)
{
	(void)state;
#define X(flag, key, member, type, min, max, argument, fallback, scope, effect, needs, help)                           \
	check_option(flag, key, strcmp(#needs, "POSTGRES") == 0);
	DEFINITION_OPTIONS(X)
#undef X
#define X(id, flag, argument, repeats, help) assert_non_null(find_sample(flag));
	DEFINITION_RESOURCE_OPTIONS(X)
#undef X
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_option_has_its_released_hashes_also_in_a_file),
		cmocka_unit_test(each_row_of_the_table_has_a_sample_and_can_be_set_and_unset),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
