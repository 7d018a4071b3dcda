/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/resource.h"

#include <stdarg.h>
#include <stdio.h>

void resource_refuse(struct resource_error *ret, enum cli_exit code, const char *format, ...)
{
	static const char hint[] = "the requirements are in docs/guides/service-resources.md";
	va_list args;

	*ret = (struct resource_error){.code = code};
	va_start(args, format);
	(void)vsnprintf(ret->message, sizeof(ret->message), format, args);
	va_end(args);
	/* The default hints of these codes are about the node and its configuration. */
	if (code == CLI_NOINPUT || code == CLI_CONFIG || code == CLI_UNAVAILABLE)
		(void)snprintf(ret->hint, sizeof(ret->hint), "%s", hint);
}

void resource_format(char ret[RESOURCE_TEXT_SIZE], const char *format, ...)
{
	va_list args;

	va_start(args, format);
	(void)vsnprintf(ret, RESOURCE_TEXT_SIZE, format, args);
	va_end(args);
}

uint32_t resource_hash(const char *text)
{
	uint32_t hash = 2166136261u;

	for (; *text; text++)
		hash = (hash ^ (unsigned char)*text) * 16777619u;
	return hash;
}
