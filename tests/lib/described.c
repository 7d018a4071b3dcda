/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/described.h"

#include <stdio.h>

#include "proto/base/jsontext.h"
#include "proto/description/edit.h"
#include "tests/lib/p2ptest.h"

void described_seal(struct snapshot *s, json_t *wanted, const struct key_pair *admin)
{
	struct buf text = BUF_INIT;
	struct signature sig;

	snapshot_put_description(s, wanted);
	if (wanted) {
		snapshot_description_text(&text, s);
		signature_make(admin, buf_bytes(&text), &s->description.sig);
		buf_reset(&text);
	}
	assert_ok(snapshot_signed_text(&text, s));
	signature_make(admin, buf_bytes(&text), &sig);
	buf_deinit(&text);
	assert_ok(snapshot_seal(s, sig.at));
}

void described_seal_step(struct snapshot *s, const struct snapshot *parent, unsigned step, const struct key_pair *admin)
{
	json_t *wanted = description_edit(parent->granted);
	char value[16];

	(void)snprintf(value, sizeof(value), "%u", step);
	assert_true(description_set_tag(wanted, &s->members[step % s->member_count].peer,
		(struct metadata_tag){BYTES_LIT("step"), bytes_str(value)}));
	described_seal(s, wanted, admin);
	json_decref(wanted);
}

void described_strip(struct buf *out, struct bytes message)
{
	json_t *doc = jsontext_parse(message), *inner = json_object_get(doc, "snapshot"), *s = inner ? inner : doc;

	if (json_object_del(s, "description") == 0) {
		(void)json_object_del(json_object_get(s, "basis"), "description"); /* only an approver has one */
		assert_ok(jsontext_put(out, doc));
	} else {
		assert_ok(buf_put(out, message));
	}
	json_decref(doc);
}
