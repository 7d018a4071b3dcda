/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_release.c: the input is a release manifest, validated as it is and after two trusted keys have signed it. The
 * file name of an accepted release must not escape its directory. */
#include <stdlib.h>

#include "proto/release/manifest.h"
#include "proto/release/version.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool holds)
{
	if (!holds)
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct release_host here = {.key_count = 2, .channel = BYTES_LIT("stable"), .system = BYTES_LIT("linux-amd64"),
		.now = {1795564800, 0}}; /* 2026-11-25 */
	struct buf text = BUF_INIT;
	struct key_pair keys[2];
	struct release r;

	for (int i = 0; i < 2; i++) {
		uint8_t seed[32];

		memset(seed, i + 7, sizeof(seed)); /* the corpus is signed with other keys */
		key_from_seed(seed, &keys[i]);
		key_public_of(&keys[i], &here.keys[i]);
	}
	require(release_validate(bytes_of(data, size), &here, &r) == RELEASE_UNSIGNED);
	require(buf_put(&text, bytes_of(data, size)) == 0);
	if (manifest_sign(&text, &keys[0]) == 0 && manifest_sign(&text, &keys[1]) == 0 &&
		release_validate(buf_bytes(&text), &here, &r) == RELEASE_NEWER) {
		require(version_rank(r.version) > 0 && r.size > 0 && r.size <= MANIFEST_FILE_MAX && r.sha256.len == 64);
		require(r.file.len > 0 && r.file.at[0] != '.' && !memchr(r.file.at, '/', r.file.len));
	}
	buf_deinit(&text);
	return 0;
}
