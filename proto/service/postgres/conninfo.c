/* SPDX-License-Identifier: Apache-2.0 */
/* conninfo.c: edits primary_conninfo. */
#include <inttypes.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/service/postgres/rules.h"

#define BLANKS " \t\r\n\f\v"

/* The end of the value at `p`, by the rules of libpq; NULL if a quote or an escape is left open. */
static const char *skip_value(const char *p)
{
	bool is_quoted = *p == '\'';

	for (p += is_quoted; *p && (is_quoted ? *p != '\'' : !strchr(BLANKS, *p)); p++)
		if (*p == '\\' && !*++p)
			return NULL;
	return !is_quoted ? p : *p ? p + 1 : NULL;
}

static bool is_replaced(const char *key, size_t len)
{
	static const char *const keys[] = {"host", "hostaddr", "port", "application_name"};

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		if (strlen(keys[i]) == len && strncmp(keys[i], key, len) == 0)
			return true;
	return false;
}

static void unquote_value(struct buf *out, const char *value, const char *end)
{
	bool is_quoted = *value == '\'';

	buf_reset(out);
	for (const char *p = value + is_quoted; p < end - is_quoted; p++) {
		p += *p == '\\';
		(void)buf_put_u8(out, (uint8_t)*p);
	}
}

int pg_conninfo_redirect(
	struct buf *out, struct buf *password, const char *conninfo, const char *host, uint32_t port, const char *name)
{
	size_t before = out->len;

	for (const char *p = conninfo + strspn(conninfo, BLANKS); *p; p += strspn(p, BLANKS)) {
		const char *key = p, *value;
		size_t len = strspn(key, "abcdefghijklmnopqrstuvwxyz_");

		p += len + strspn(p + len, BLANKS);
		value = len && *p == '=' ? p + 1 + strspn(p + 1, BLANKS) : NULL;
		p = value ? skip_value(value) : NULL;
		if (!p) {
			buf_truncate(out, before);
			return P2P_ERR_INVALID;
		}
		if (password && len == strlen("password") && strncmp(key, "password", len) == 0)
			unquote_value(password, value, p);
		else if (p > value && !is_replaced(key, len))
			(void)buf_printf(out, "%.*s=%.*s ", (int)len, key, (int)(p - value), value);
	}
	return buf_printf(out, "host=%s port=%" PRIu32 " application_name=%s", host, port, name);
}
