/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/service_text.h"

#include <stdarg.h>
#include <stdio.h>

#include "cli/ui/wrap.h"

const char *service_format_node(const struct cli *c, const json_t *object, const char *key, char to[OUT_WHO_SIZE])
{
	const char *name = out_name(object, key), *id = json_string_value(json_object_get(object, key));

	if (!id)
		return "-";
	return name ? name : out_peer(c, id, to);
}

const char *service_format_gap(const json_t *ms, char to[SERVICE_GAP_SIZE])
{
	long long value = json_integer_value(ms);

	if (!json_is_integer(ms))
		return "-";
	if (value < 1000)
		(void)snprintf(to, SERVICE_GAP_SIZE, "%lld ms", value);
	else
		(void)snprintf(to, SERVICE_GAP_SIZE, "%.1f s", (double)value / 1000);
	return to;
}

__attribute__((format(printf, 3, 0))) static void print_formatted(
	void (*print)(const char *lead, const char *text), const char *lead, const char *fmt, va_list args)
{
	json_t *text = json_vsprintf(fmt, args);

	print(lead, text ? json_string_value(text) : "");
	json_decref(text);
}

void service_print_line(const char *lead, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	print_formatted(wrap_print, lead, fmt, args);
	va_end(args);
}

void service_print_advice(const char *lead, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	print_formatted(wrap_print_advice, lead, fmt, args);
	va_end(args);
}
