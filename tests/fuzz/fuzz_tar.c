/* SPDX-License-Identifier: Apache-2.0 */
/* The input is an untrusted support bundle, which is decompressed and read file by file. The input must also round-trip
 * as the content of an archive that we create. */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/local/tar.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool holds)
{
	if (!holds)
		abort();
}

/* Appends the content of all files. */
static int read_files(struct bytes archive, size_t max, struct buf *out)
{
	const int fd = memfd_create("archive", 0);
	char name[TAR_NAME_MAX + 1];
	struct tar_reader r;
	size_t size;

	must(archive.len == 0 || pwrite(fd, archive.at, archive.len, 0) == (ssize_t)archive.len);
	tar_open(&r, fd, max);
	while (tar_next(&r, name, &size)) {
		must(strlen(name) <= TAR_NAME_MAX);
		(void)tar_read(&r, size, out);
		must(out->len <= max);
	}
	return tar_close(&r, true);
}

static void pack(struct bytes in)
{
	struct buf tar = BUF_INIT, packed = BUF_INIT, back = BUF_INIT;

	must(tar_put(&tar, "a", in, 0) == 0 && tar_end(&tar) == 0 && tar_gzip(buf_bytes(&tar), &packed) == 0);
	must(read_files(buf_bytes(&packed), tar.len, &back) == 0 && bytes_eq(buf_bytes(&back), in));
	buf_deinit(&tar);
	buf_deinit(&packed);
	buf_deinit(&back);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf out = BUF_WITH_MAX(1024 * 1024);

	(void)read_files(bytes_of(data, size), out.max, &out);
	buf_reset(&out);
	(void)tar_unzip(bytes_of(data, size), &out);
	buf_deinit(&out);
	pack(bytes_of(data, size));
	return 0;
}
