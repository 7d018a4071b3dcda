/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_description.c: any text as a description, in the signed form and as a file. A file gives a valid description or
 * an error with a line. */
#include <assert.h>

#include "proto/base/jsontext.h"
#include "proto/description/diff.h"
#include "proto/description/edit.h"
#include "proto/description/file.h"

#define ID "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

static void query(const json_t *d, const struct snapshot *s)
{
	json_t *edited = description_edit(d);
	struct member_list members;

	(void)description_grants_service(d, "db", &s->members[0].peer);
	(void)description_find_admin_name(d, &s->members[0].peer);
	member_list_from_snapshot(&members, s, NULL);
	description_finish(edited, &members);
	assert(description_is_valid(edited));
	json_decref(description_diff(d, edited));
	member_list_deinit(&members);
	json_decref(edited);
}

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	json_t *doc = len ? jsontext_parse(bytes_of(at, len)) : NULL, *d;
	struct description_fault fault;
	const char *name = "web1";
	struct snapshot s;

	if (!doc || snapshot_parse(BYTES_LIT("{\"cluster_id\":\"prod\",\"members\":[\"" ID "\"]}"), &s, NULL)) {
		assert(!doc);
		return 0;
	}
	if (description_is_valid(doc))
		query(doc, &s);
	d = description_import(&(struct description_cluster){&s, &name}, doc, &fault);
	if (d)
		query(d, &s);
	else
		assert(fault.text[0] && description_find_line(bytes_of(at, len), fault.path) > 0);
	json_decref(d);
	json_decref(fault.path);
	json_decref(doc);
	snapshot_deinit(&s);
	return 0;
}
