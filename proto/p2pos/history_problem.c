/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/history_problem.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"

static void copy_printable(char *to, size_t size, const char *from, char lowest)
{
	(void)text_copy(to, size, bytes_str(from));
	for (; *to; to++)
		if (*to < lowest || *to > '~')
			*to = '?';
}

struct history_problem history_make_problem(const char *code, const char *subject, const char *text)
{
	struct history_problem p;

	copy_printable(p.code, sizeof(p.code), code, '!');
	copy_printable(p.subject, sizeof(p.subject), subject, '!');
	copy_printable(p.text, sizeof(p.text), text, ' ');
	return p;
}

const char *history_problem_text(const struct history_problem *p, char to[HISTORY_TEXT_MAX])
{
	int len = snprintf(to, HISTORY_TEXT_MAX, "%s%s%s: ", p->code, p->subject[0] ? " " : "", p->subject);

	(void)text_copy(to + len, HISTORY_TEXT_MAX - (size_t)len, bytes_str(p->text));
	return to;
}

bool history_read_problem(struct bytes reason, struct history_problem *ret)
{
	char code[HISTORY_TEXT_MAX], *subject, *colon;

	(void)text_copy(code, sizeof(code), reason);
	colon = strstr(code, ": ");
	if (!colon)
		return false;
	*colon = '\0';
	subject = code + strcspn(code, " ");
	if (*subject)
		*subject++ = '\0';
	*ret = history_make_problem(code, subject, colon + 2);
	return true;
}
