/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/probe.h"

#include <string.h>

#include "proto/base/text.h"

static struct bytes cut_at(struct bytes text, char separator)
{
	const uint8_t *at = text.len ? memchr(text.at, separator, text.len) : NULL;

	return at ? bytes_head(text, (size_t)(at - text.at)) : text;
}

static bool skip_prefix(struct bytes *text, struct bytes prefix)
{
	if (!bytes_starts(*text, prefix))
		return false;
	*text = bytes_from(*text, prefix.len);
	return true;
}

bool probe_parse(const struct http1_head *h, struct probe *ret)
{
	struct bytes path = cut_at(h->target, '?'), name;
	struct probe p = {.kind = PROBE_HEALTH};

	if (!bytes_eq(h->method, BYTES_LIT("GET")) && !bytes_eq(h->method, BYTES_LIT("HEAD")) &&
		!bytes_eq(h->method, BYTES_LIT("OPTIONS")))
		return false;
	if (skip_prefix(&path, BYTES_LIT("/lease/")))
		p.kind = PROBE_LEASE;
	else if (skip_prefix(&path, BYTES_LIT("/service/")))
		p.kind = PROBE_SERVICE;
	else if (!skip_prefix(&path, BYTES_LIT("/health")) || path.len > 0)
		return false;
	name = cut_at(path, '/');
	path = bytes_from(path, name.len);
	if (p.kind == PROBE_SERVICE && skip_prefix(&path, BYTES_LIT("/standby")))
		p.kind = PROBE_STANDBY;
	if (path.len > 0 || (p.kind != PROBE_HEALTH && name.len == 0) || !text_copy(p.name, sizeof(p.name), name))
		return false;
	*ret = p;
	return true;
}
