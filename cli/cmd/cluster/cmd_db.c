/* SPDX-License-Identifier: Apache-2.0 */
/* db: the upkeep of the node's database. It works on while the node goes on. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/node/backup_print.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/mem.h"

#define CHORE_MS (11 * 60000) /* the node itself gives up after ten minutes */

static void print_checked(struct cli *c, json_t *r)
{
	const json_t *p;
	size_t i;

	(void)c;
	if (json_is_true(json_object_get(r, "ok")))
		printf("the database passed the integrity check\n");
	json_array_foreach(json_object_get(r, "problems"), i, p)
		printf("FAIL  %s\n", json_string_value(p));
}

int cmd_db_check(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "db.check", NULL, CHORE_MS, &r);

	if (code)
		return code;
	return out_result(c, r, json_is_true(json_object_get(r, "ok")) ? CLI_OK : CLI_FAILED, print_checked);
}

static void print_backup(struct cli *c, json_t *r)
{
	(void)c;
	printf("written to %s", out_text(r, "path"));
	if (json_is_integer(json_object_get(r, "bytes")))
		printf(", %lld bytes", (long long)json_integer_value(json_object_get(r, "bytes")));
	putchar('\n');
}

/* The path is the caller's and so is the file: the daemon, which may see and write another part of the
 * file system, hands over an open copy. */
int cmd_db_backup(struct cli *c)
{
	const char *path = c->argv[0];
	int to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600), from, code, e;
	char *full;
	json_t *r;

	if (to < 0)
		return out_fail_error(c, RPC_ERR_STORAGE,
			errno == EEXIST ? "existing backups are never overwritten: choose another file name"
			: NULL, NULL,
			"cannot create %s: %s", path, strerror(errno));
	code = rpc_call(c, "db.backup", NULL, CHORE_MS, &r);
	from = code ? -1 : rpc_take_file(c);
	e = code ? 0 : from < 0 ? EPROTO : file_copy_all(from, to);
	if (!code && !e && fsync(to) != 0)
		e = errno;
	if (from >= 0)
		close(from);
	if (close(to) != 0 && !e)
		e = errno;
	if (!code && e) {
		json_decref(r);
		code = out_fail_error(c, RPC_ERR_STORAGE, NULL, NULL, "cannot write %s: %s", path, strerror(e));
	}
	if (code) {
		(void)unlink(path); /* half a copy would look like one */
		return code;
	}
	backup_report_saved(c);
	full = path[0] == '/' ? xstrdup(path) : realpath(path, NULL); /* one that was given whole stays as it is */
	if (!full || json_object_set_new(r, "path", json_string(full)))
		json_object_set_new(r, "path", json_string(path)); /* a directory above is in no UTF-8 */
	free(full);
	return out_result(c, r, CLI_OK, print_backup);
}

static void print_compacted(struct cli *c, json_t *r)
{
	(void)c;
	printf("%lld bytes before, %lld after\n", (long long)json_integer_value(json_object_get(r, "bytes_before")),
		(long long)json_integer_value(json_object_get(r, "bytes_after")));
}

int cmd_db_compact(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "db.compact", NULL, CHORE_MS, &r);

	return code ? code : out_result(c, r, CLI_OK, print_compacted);
}
