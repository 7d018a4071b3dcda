/* SPDX-License-Identifier: Apache-2.0 */
/* The input is an untrusted support bundle, which is decompressed and read file by file. The input must also round-trip
 * as the content of an archive that we create. */
#include <stdlib.h>
#include <string.h>

#include "cli/local/tar.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool holds)
{
	if (!holds)
		abort();
}

static void read_files(struct bytes archive)
{
	char name[TAR_NAME_MAX + 1];
	struct bytes content, whole = archive;

	while (tar_next(&archive, name, &content)) {
		must(strlen(name) <= TAR_NAME_MAX);
		must(content.len <= whole.len && archive.len < whole.len);
	}
}

static void pack(struct bytes in)
{
	struct buf tar = BUF_INIT, packed = BUF_INIT, back = BUF_INIT;
	char name[TAR_NAME_MAX + 1];
	struct bytes archive, content;

	must(tar_put(&tar, "a", in, 0) == 0 && tar_end(&tar) == 0 && tar_gzip(buf_bytes(&tar), &packed) == 0);
	must(tar_unzip(buf_bytes(&packed), &back) == 0);
	archive = buf_bytes(&back);
	must(tar_next(&archive, name, &content) && bytes_eq(content, in));
	buf_deinit(&tar);
	buf_deinit(&packed);
	buf_deinit(&back);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf out = BUF_WITH_MAX(1024 * 1024);

	read_files(bytes_of(data, size));
	if (tar_unzip(bytes_of(data, size), &out) == 0)
		read_files(buf_bytes(&out));
	buf_deinit(&out);
	pack(bytes_of(data, size));
	return 0;
}
