/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/diag/doctor.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cli/ui/out.h"

static const char *const words[] = {[DOCTOR_OK] = "ok", [DOCTOR_WARN] = "warn", [DOCTOR_FAIL] = "fail"};

bool doctor_is_repeated(const json_t *checks, size_t count, const char *name, const char *key, const char *value)
{
	for (size_t i = 0; i < count; i++) {
		const json_t *x = json_array_get(checks, i);

		if ((!name || strcmp(out_text(x, "name"), name) == 0) && strcmp(out_text(x, key), value) == 0)
			return true;
	}
	return false;
}

void doctor_say(struct doctor *d, enum doctor_result result, const char *name, const char *fix, const char *fmt, ...)
{
	char text[1200];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	/* A port, for example, is checked once for each of its addresses. */
	if (doctor_is_repeated(d->checks, json_array_size(d->checks), name, "text", text))
		return;
	d->failures += result == DOCTOR_FAIL;
	d->warnings += result == DOCTOR_WARN;
	json_array_append_new(d->checks, json_pack("{s:s,s:s,s:s,s:o}", "name", name, "result", words[result], "text",
						 text, "fix", fix ? json_string(fix) : json_null()));
}
