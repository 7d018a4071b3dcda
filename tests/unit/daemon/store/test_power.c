/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates a power failure at any moment (R-11, R-50; FM-02, FM-08).
 *
 * The test runs a workload and records every call that changes a file. It then builds disk images for random
 * moments. Data that was synced before that moment is present. Any other sector may be missing, torn, or in any of
 * its versions, and a file creation or deletion may be missing until its directory was synced. Each image is opened
 * as at startup. Set IMAGES=100000 for more images, and SEED=n for different ones. */
#include "daemon/store/parts.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/store_bench.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SECTOR      512
#define FILE_MAX    (1024 * 1024)
#define IMAGES_FAST 500
#define LISTS       40

enum note_kind { NOTE_WRITE, NOTE_TRUNCATE, NOTE_SYNC, NOTE_UNLINK, NOTE_SYNC_DIR, NOTE_ACKNOWLEDGED };
enum file { DATABASE, WAL, FLOOR, FILES, NO_FILE };
static const char *const names[FILES] = {STORE_DB_NAME, STORE_DB_NAME "-wal", STORE_FLOOR_NAME};

struct io_record {
	enum note_kind kind;
	enum file file;
	uint64_t at, len; /* `at` is also the new length, or the number of the snapshot */
	uint8_t *data;
	bool is_settled, is_named; /* see find_settled() */
};
static struct io_record *records;
static size_t record_count, record_capacity;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* the store writes on a thread of its own */
static enum { PASS, RECORD, SKIP_SYNC } mode;

/* ---- recording ---- */

static void record_io(struct io_record n, const void *data)
{
	if (mode != RECORD || (n.file == NO_FILE && n.kind < NOTE_SYNC_DIR))
		return;
	if (data) {
		n.data = malloc(n.len);
		memcpy(n.data, data, n.len);
	}
	pthread_mutex_lock(&mutex);
	if (record_count == record_capacity) {
		record_capacity = record_capacity ? 2 * record_capacity : 1024;
		records = realloc(records, record_capacity * sizeof(*records));
	}
	records[record_count++] = n;
	pthread_mutex_unlock(&mutex);
}

static enum file file_named(const char *path)
{
	const char *name = strrchr(path, '/');

	for (enum file f = 0; f < FILES; f++)
		if (name && strcmp(name + 1, names[f]) == 0)
			return f;
	return NO_FILE;
}

static enum file file_of(int fd)
{
	char link[64], path[PATH_MAX];
	ssize_t len;

	if (mode != RECORD)
		return NO_FILE;
	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	len = readlink(link, path, sizeof(path) - 1);
	path[len > 0 ? len : 0] = '\0';
	return file_named(path);
}

/* These replace the functions of libc, also for SQLite. */
ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
	long done = syscall(SYS_pwrite64, fd, buf, n, offset);

	if (done > 0)
		record_io((struct io_record){.kind = NOTE_WRITE, .file = file_of(fd), .at = (uint64_t)offset, .len = (uint64_t)done}, buf);
	return done;
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
	return pwrite(fd, buf, n, offset);
}

int ftruncate(int fd, off_t length)
{
	record_io((struct io_record){.kind = NOTE_TRUNCATE, .file = file_of(fd), .at = (uint64_t)length}, NULL);
	return (int)syscall(SYS_ftruncate, fd, length);
}

int ftruncate64(int fd, off64_t length)
{
	return ftruncate(fd, length);
}

int fdatasync(int fildes)
{
	struct stat st;

	if (mode == RECORD && fstat(fildes, &st) == 0)
		record_io((struct io_record){.kind = S_ISDIR(st.st_mode) ? NOTE_SYNC_DIR : NOTE_SYNC, .file = file_of(fildes)}, NULL);
	return 0; /* the host's disk is not under test */
}

int fsync(int fd)
{
	return fdatasync(fd);
}

int unlink(const char *name)
{
	record_io((struct io_record){.kind = NOTE_UNLINK, .file = file_named(name)}, NULL);
	return (int)syscall(SYS_unlinkat, AT_FDCWD, name, 0);
}

/* ---- the workload ---- */

static void run_workload(struct store_bench *b)
{
	mode = RECORD;
	assert_ok(bench_open(b));
	for (unsigned n = 1; n <= LISTS; n++) {
		struct store_presence row = {
			.at = {1650000000 + n, 0}, .peer = bench_peer(n % 3), .kind = STORE_UP, .rtt_ms = -1};

		for (int i = 0; i < 20; i++)
			store_put_presence(b->store, &row);
		assert_ok(bench_snapshot(b, n, 1 + n * 7 % 90));
		record_io((struct io_record){.kind = NOTE_ACKNOWLEDGED, .file = NO_FILE, .at = n}, NULL);
		if (n % 10 == 0) { /* this checkpoints and removes the log */
			bench_close(b);
			assert_ok(bench_open(b));
		}
	}
	mode = PASS;
	bench_close(b);
}

/* ---- disk images ---- */

struct disk_file {
	uint8_t data[FILE_MAX];
	uint64_t len;
	bool exists;
	bool is_new;  /* the next write creates a file under an unused name */
	bool is_lost; /* its directory entry was lost: its writes vanish, or the previous file remains */
};
static struct disk_file disk[FILES];

static bool chance(struct rng *rng, unsigned percent)
{
	return rng_below(rng, 100) < percent;
}

static void put(struct disk_file *f, uint64_t at, const uint8_t *data, uint64_t len)
{
	if (at > f->len)
		memset(f->data + f->len, 0, at - f->len);
	memcpy(f->data + at, data, len);
	f->len = at + len > f->len ? at + len : f->len;
}

/* Applies `percent` of the sectors of a write, and tears a few of them. */
static void put_some(struct disk_file *f, const struct io_record *n, struct rng *rng, unsigned percent)
{
	for (uint64_t done = 0, len; done < n->len; done += len) {
		len = SECTOR - (n->at + done) % SECTOR;
		len = len < n->len - done ? len : n->len - done;
		if (chance(rng, percent))
			put(f, n->at + done, n->data + done, !n->is_settled && chance(rng, 3) ? len / 2 : len);
	}
}

/* Marks those of the first `end` records that are durable, because the file or its directory was synced later. */
static void find_settled(size_t end)
{
	bool file[FILES] = {false}, names_too = false;

	for (size_t i = end; i-- > 0;) {
		struct io_record *n = &records[i];

		if (n->kind == NOTE_SYNC_DIR)
			names_too = true;
		n->is_named = names_too;
		if (n->file == NO_FILE)
			continue;
		n->is_settled = file[n->file];
		if (n->kind == NOTE_SYNC)
			file[n->file] = true;
		else if (n->kind == NOTE_UNLINK)
			file[n->file] = false; /* a later sync belongs to another file */
	}
}

static void apply_record(struct disk_file *f, const struct io_record *n, struct rng *rng, unsigned percent)
{
	if (n->kind == NOTE_UNLINK) {
		f->is_new = true;
		if (n->is_named || chance(rng, percent))
			f->len = f->exists = 0;
		return;
	}
	if (f->is_new) {
		f->is_new = false;
		f->is_lost = !n->is_named && !chance(rng, percent);
		if (!f->is_lost) {
			f->exists = true;
			f->len = 0;
		}
	}
	if (f->is_lost)
		return;
	if (n->kind == NOTE_WRITE) {
		assert_true(n->at + n->len <= FILE_MAX);
		put_some(f, n, rng, n->is_settled ? 100 : percent);
	} else if (n->is_settled || chance(rng, percent)) {
		if (n->at > f->len)
			memset(f->data + f->len, 0, n->at - f->len);
		f->len = n->at;
	}
}

/* Builds the image after the first `end` records. Returns the newest snapshot that was acknowledged. */
static unsigned make_image(size_t end, struct rng *rng)
{
	static const unsigned shares[] = {0, 10, 50, 90, 100};
	unsigned percent = shares[rng_below(rng, 5)], acknowledged = 0;

	for (enum file f = 0; f < FILES; f++) {
		disk[f].len = disk[f].exists = disk[f].is_lost = 0;
		disk[f].is_new = true;
	}
	find_settled(end);
	for (size_t i = 0; i < end; i++) {
		if (records[i].kind == NOTE_ACKNOWLEDGED)
			acknowledged = (unsigned)records[i].at;
		else if (records[i].file != NO_FILE && records[i].kind != NOTE_SYNC)
			apply_record(&disk[records[i].file], &records[i], rng, percent);
	}
	return acknowledged;
}

/* Writes the image to the directory of `b`, and returns its checksum. */
static uint64_t write_image(const struct store_bench *b)
{
	uint64_t sum = 14695981039346656037u;

	(void)unlink(tempdir_path(&b->dir, STORE_DB_NAME "-shm"));
	for (enum file f = 0; f < FILES; f++) {
		const char *path = tempdir_path(&b->dir, names[f]);
		int fd;

		(void)unlink(path);
		sum = (sum ^ (disk[f].exists ? disk[f].len + 1 : 0)) * 1099511628211u;
		if (!disk[f].exists)
			continue;
		for (uint64_t i = 0; i < disk[f].len; i += 8)
			sum = (sum ^ *(const uint64_t *)(const void *)(disk[f].data + i)) * 1099511628211u;
		fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
		assert_int_equal(write(fd, disk[f].data, disk[f].len), disk[f].len);
		close(fd);
	}
	return sum;
}

static int by_value(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static void no_acknowledged_write_is_lost_in_a_power_failure(void **state)
{
	const char *many = getenv("IMAGES");
	size_t images = many ? strtoul(many, NULL, 10) : sample_count(IMAGES_FAST), distinct = 0;
	uint64_t *sums = calloc(images, sizeof(*sums));
	struct store_bench b;
	struct rng_seeded rng;

	(void)state;
	rng_seed(&rng, seeds_first());
	bench_make(&b);
	run_workload(&b);
	mode = SKIP_SYNC;
	for (size_t i = 0; i < images; i++) {
		size_t end = 1 + rng_below(&rng.rng, record_count);
		unsigned acknowledged = make_image(end, &rng.rng);
		char where[96];

		sums[i] = write_image(&b);
		snprintf(where, sizeof(where), "image %zu, cut behind %zu of %zu notes, list %u", i, end, record_count,
			acknowledged);
		assert_that(bench_open(&b) == 0, where);
		if (acknowledged) {
			assert_that(!b.start.was_damaged, where);
			assert_that(b.start.has_snapshot, where);
			assert_that(b.start.stamp.issued_at.sec >= 1600000000 + acknowledged, where);
			assert_that(b.start.floor.issued_at.sec >= 1600000000 + acknowledged, where);
		}
		bench_close(&b);
	}
	qsort(sums, images, sizeof(*sums), by_value);
	for (size_t i = 0; i < images; i++)
		distinct += i == 0 || sums[i] != sums[i - 1];
	print_message("%zu images, %zu of them distinct, of %zu notes\n", images, distinct, record_count);
	free(sums);
	bench_remove(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_acknowledged_write_is_lost_in_a_power_failure),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
