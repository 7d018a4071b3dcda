/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/param_error.h"

#include <stdio.h>
#include <string.h>

#define OPTION_NAME_SIZE 64

/* By default the option is the parameter without its unit and with '-' for '_'. These are the exceptions. */
static const struct {
	const char *param, *option;
} renamed[] = {
	{"in_reply_to", "reply"},
	{"life_s", "ttl"},
	{"margin_ms", "stop-margin"},
	{"peer", "with"},
	{"scopes", "scope"},
	{"tags", "tag"},
};

/* Milliseconds per unit of a duration parameter; 0 for any other parameter. */
static int64_t get_unit_ms(const char *param)
{
	const char *suffix = strrchr(param, '_');

	if (!suffix)
		return 0;
	if (strcmp(suffix, "_ms") == 0)
		return 1;
	return strcmp(suffix, "_s") == 0 ? 1000 : 0;
}

static void find_option(const char *param, char ret_option[OPTION_NAME_SIZE])
{
	const size_t len = get_unit_ms(param) ? (size_t)(strrchr(param, '_') - param) : strlen(param);

	for (size_t i = 0; i < sizeof(renamed) / sizeof(renamed[0]); i++) {
		if (strcmp(param, renamed[i].param) == 0) {
			(void)snprintf(ret_option, OPTION_NAME_SIZE, "%s", renamed[i].option);
			return;
		}
	}
	(void)snprintf(ret_option, OPTION_NAME_SIZE, "%.*s", (int)len, param);
	for (char *at = strchr(ret_option, '_'); at; at = strchr(at, '_'))
		*at = '-';
}

/* Writes a limit as the option accepts it: a duration in the largest unit that divides it, or a plain number. */
static void put_limit(struct buf *out, int64_t value, int64_t unit_ms)
{
	static const struct {
		const char *name;
		int64_t ms;
	} units[] = {{"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};
	int64_t ms = 0;
	size_t i = 0;

	if (__builtin_mul_overflow(value, unit_ms, &ms) || ms == 0) {
		(void)buf_printf(out, "%lld", (long long)value);
		return;
	}
	while (ms % units[i].ms != 0)
		i++;
	(void)buf_printf(out, "%lld%s", (long long)(ms / units[i].ms), units[i].name);
}

bool param_error_restate(const struct cli *c, const json_t *data, const char *message, struct buf *out)
{
	const char *param = json_string_value(json_object_get(data, "param"));
	const json_t *min = json_object_get(data, "min"), *max = json_object_get(data, "max");
	char option[OPTION_NAME_SIZE];
	size_t len;

	if (!param)
		return false;
	find_option(param, option);
	if (!cli_given(c, option))
		return false;
	if (json_is_integer(min) && json_is_integer(max)) {
		(void)buf_printf(out, "--%s must be between ", option);
		put_limit(out, json_integer_value(min), get_unit_ms(param));
		(void)buf_put_str(out, " and ");
		put_limit(out, json_integer_value(max), get_unit_ms(param));
		return true;
	}
	/* The text about a duration may contain numbers in the parameter's unit, so the parameter stays in it. */
	len = strlen(param);
	if (!get_unit_ms(param) && strncmp(message, param, len) == 0 && strncmp(message + len, ": ", 2) == 0)
		message += len + 2;
	(void)buf_printf(out, "--%s: %s", option, message);
	return true;
}
