/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/proxy/backoff.h"

/* Returns the index of `target`, or `count`. */
static size_t find_rejected(const struct proxy_backoff *b, const struct proxy_target *target)
{
	char text[PROXY_TARGET_SIZE];
	size_t i = 0;

	(void)proxy_format_target(target, text);
	while (i < b->count && strcmp(b->rejected[i], text) != 0)
		i++;
	return i;
}

/* Returns the entry of `target`, or NULL. */
static char *find_opened(struct proxy_backoff *b, const struct proxy_target *target)
{
	char text[PROXY_TARGET_SIZE];

	(void)proxy_format_target(target, text);
	for (size_t i = 0; i < PROXY_OPENED_MAX; i++)
		if (strcmp(b->opened[i], text) == 0)
			return b->opened[i];
	return NULL;
}

bool proxy_backoff_admit(struct proxy_backoff *b, const struct proxy_target *target, mono_t now)
{
	if (find_opened(b, target))
		return true;
	if (b->count < PROXY_REJECTED_MAX && find_rejected(b, target) == b->count)
		return true;
	if (!mono_reached(b->retry_at, now))
		return false;
	b->delay_ms = b->delay_ms < PROXY_BACKOFF_MS_MAX / 2 ? 2 * b->delay_ms : PROXY_BACKOFF_MS_MAX;
	b->retry_at = mono_add_ms(now, b->delay_ms);
	return true;
}

static void note_rejection(struct proxy_backoff *b, const struct proxy_target *target, mono_t now)
{
	if (b->count == 0) {
		b->delay_ms = PROXY_BACKOFF_MS_MIN;
		b->retry_at = mono_add_ms(now, b->delay_ms);
	}
	if (b->count < PROXY_REJECTED_MAX && find_rejected(b, target) == b->count)
		(void)proxy_format_target(target, b->rejected[b->count++]);
}

/* The login may work again. An unreachable destination must not use up the retries of the others. */
static void note_other_failure(struct proxy_backoff *b, const struct proxy_target *target, mono_t now)
{
	size_t at = find_rejected(b, target);

	if (at < b->count)
		memmove(b->rejected[at], b->rejected[--b->count], sizeof(b->rejected[at]));
	else if (b->count < PROXY_REJECTED_MAX)
		return; /* it was not a retry */
	b->retry_at = now;
}

void proxy_backoff_note(
	struct proxy_backoff *b, const struct proxy_target *target, const struct proxy_result *result, mono_t now)
{
	char *opened = find_opened(b, target);

	if (result->outcome == PROXY_OPEN) {
		b->count = 0;
		if (!opened)
			(void)proxy_format_target(target, b->opened[b->next_opened++ % PROXY_OPENED_MAX]);
	} else if (result->outcome == PROXY_WRONG_CREDENTIALS || result->outcome == PROXY_NEEDS_CREDENTIALS) {
		if (opened)
			opened[0] = '\0';
		b->rejection = *result;
		note_rejection(b, target, now);
	} else if (!opened) {
		note_other_failure(b, target, now);
	}
}

bool proxy_backoff_reset(struct proxy_backoff *b)
{
	bool was_active = b->count > 0;

	b->count = 0;
	return was_active;
}
