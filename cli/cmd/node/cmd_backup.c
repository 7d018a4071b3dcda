/* SPDX-License-Identifier: Apache-2.0 */
/* node backup: collects the files of a running node in one archive (cli/local/backup.h). */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <grp.h>
#include <libgen.h>
#include <poll.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/node/backup_print.h"
#include "cli/local/backup.h"
#include "cli/local/identity.h"
#include "cli/local/secret.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/rfc3339.h"

#define COPY_MS (INT64_C(11) * 60000) /* the daemon gives up after ten minutes */
#define READ_MS 10000                 /* for the reader of a pipe, which may also wait for this program to end */

struct collection {
	struct cli *c;
	struct place place;
	struct backup backup;
	size_t bytes; /* of the files; in the end, of the archive */
};

static int fail_read(struct cli *c, const char *file, bool is_denied, const char *reason)
{
	return out_fail(c, is_denied ? CLI_NOPERM : CLI_NOINPUT, is_denied ? "use sudo" : NULL,
		"no backup was written: cannot read %s: %s", file, reason);
}

static int fail_errno(struct cli *c, const char *file)
{
	int error = errno;

	return fail_read(c, file, error == EACCES, strerror(error));
}

/* The files of a node with its own data directory would belong to root if it were restored as the system service. */
static struct backup_entry *add_owned(struct collection *k, const char *path, const struct stat *st)
{
	const struct passwd *user = k->place.is_system ? getpwuid(st->st_uid) : NULL;
	const struct group *group = k->place.is_system ? getgrgid(st->st_gid) : NULL;

	return backup_add(
		&k->backup, path, st->st_mode, user ? user->pw_name : "root", group ? group->gr_name : "root");
}

/* The copy cannot change between its checksum and its place in the archive. */
static int copy_to_spool(struct collection *k, const char *file, struct backup_entry *e)
{
	const int from = open(file, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	int error;

	if (from < 0)
		return fail_errno(k->c, file);
	error = file_copy_all(from, fileno(e->file));
	close(from);
	e->size = (size_t)lseek(fileno(e->file), 0, SEEK_CUR) - e->offset;
	return error ? out_fail(k->c, CLI_IOERR, NULL, "no backup was written: cannot copy %s to %s: %s", file,
			       k->place.dir, strerror(error))
		     : 0;
}

static int fail_backup(struct collection *k)
{
	return out_fail(k->c, k->backup.has_io_error ? CLI_CANTCREAT : CLI_DATAERR, NULL, "no backup was written: %s",
		k->backup.error);
}

/* Adds one file or directory. A symbolic link is followed, because its target may be missing on the new machine. */
static int add_file(struct collection *k, const char *file, const char *path)
{
	struct backup_entry *e;
	struct stat st;
	int err;

	if (stat(file, &st))
		return fail_errno(k->c, file);
	if (!S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode))
		return fail_read(k->c, file, false, "it is not a regular file");
	if (k->backup.count >= BACKUP_ENTRIES_MAX || k->bytes + (uint64_t)st.st_size > BACKUP_BYTES_MAX)
		return out_fail(k->c, CLI_FAILED, NULL,
			"no backup was written: %s exceeds the limit of %d files or %zu MiB", file, BACKUP_ENTRIES_MAX,
			BACKUP_BYTES_MAX >> 20);
	e = add_owned(k, path, &st);
	e->is_directory = S_ISDIR(st.st_mode);
	if (e->is_directory)
		return 0;
	k->bytes += (size_t)st.st_size;
	if (!backup_reserve(&k->backup, e, (size_t)st.st_size))
		return fail_backup(k);
	if (e->file)
		return copy_to_spool(k, file, e);
	err = file_read(file, &e->content, NULL);
	return err ? fail_read(k->c, file, err == P2P_ERR_DENIED, err_text(err)) : 0;
}

/* Adds the entries of `dir` that match `pattern`, under the archive's directory `parent`. */
static int add_children(struct collection *k, const char *dir, const char *parent, const char *pattern)
{
	struct dirent **list = NULL;
	int count = scandir(dir, &list, NULL, alphasort);
	int code = count < 0 && errno != ENOENT ? fail_errno(k->c, dir) : 0;

	for (int i = 0; i < count; i++) {
		const char *name = list[i]->d_name;
		char *file = secret_path(dir, name), *path = secret_path(parent, name);

		if (!code && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && fnmatch(pattern, name, 0) == 0)
			code = add_file(k, file, path);
		free(file);
		free(path);
		free(list[i]);
	}
	free((void *)list);
	return code;
}

/* The same with everything below them, breadth first. */
static int add_trees(struct collection *k, const char *dir, const char *parent, const char *pattern)
{
	size_t i = k->backup.count;
	int code = add_children(k, dir, parent, pattern);

	for (; !code && i < k->backup.count; i++) {
		const char *path = k->backup.entries[i].path;
		char *below = secret_path(dir, path + strlen(parent) + 1);

		if (k->backup.entries[i].is_directory)
			code = add_children(k, below, path, "*");
		free(below);
	}
	return code;
}

/* The other drop-ins of these units belong to the application. */
static int add_guards(struct collection *k)
{
	glob_t found = {0};
	int code = 0;

	(void)glob(BACKUP_SYSTEMD_DIR "/*.d/" BACKUP_GUARDS, 0, NULL, &found);
	for (size_t i = 0; !code && i < found.gl_pathc; i++) {
		char *file = found.gl_pathv[i], *path = secret_path("systemd", file + sizeof(BACKUP_SYSTEMD_DIR));

		if (!backup_find(&k->backup, path)) {
			const char *dir = dirname(file), *parent = dirname(path);

			code = add_file(k, dir, parent);
			code = code ? code : add_children(k, dir, parent, BACKUP_GUARDS);
		}
		free(path);
	}
	globfree(&found);
	return code;
}

static int add_configuration(struct collection *k)
{
	int code;

	if (!k->place.is_system) {
		code = add_file(k, k->place.config, BACKUP_CONFIG);
		return code ? code : add_trees(k, k->place.dir, "etc", "services");
	}
	code = add_trees(k, BACKUP_ETC_DIR, "etc", "*");
	if (!code)
		code = add_trees(k, BACKUP_SYSTEMD_DIR, "systemd", "p2pos*.d");
	return code ? code : add_guards(k);
}

static struct backup_entry *add_state(struct collection *k, const char *path)
{
	return backup_add(&k->backup, path, 0600, PLACE_SERVICE_USER, PLACE_SERVICE_USER);
}

/* The daemon's user can write to this directory, so root must not follow a link there. */
static int add_state_file(struct collection *k, const char *path)
{
	char *file = secret_path(k->place.dir, path + strlen(BACKUP_STATE));
	struct buf content = BUF_SECRET(BACKUP_PARSED_MAX);
	int err = file_read_nofollow(file, &content, NULL), code = 0;

	if (err == P2P_ERR_MISMATCH && strcmp(path, BACKUP_KEY) == 0)
		err = P2P_ERR_NOT_FOUND; /* a link to a mounted secret is an external key, like a credential */
	if (!err)
		buf_swap(&add_state(k, path)->content, &content);
	else if (err != P2P_ERR_NOT_FOUND)
		code = fail_read(k->c, file, err == P2P_ERR_DENIED, err_text(err));
	buf_deinit(&content);
	free(file);
	return code;
}

static int add_database(struct collection *k, const char *path, json_t *take_params)
{
	struct backup_entry *e;
	json_t *r = NULL;
	struct stat st;
	int code = rpc_call(k->c, "db.backup", take_params, COPY_MS, &r), fd;

	if (code)
		return code;
	json_decref(r);
	fd = rpc_take_file(k->c);
	if (fd < 0)
		return fail_read(k->c, "the database", false, "p2posd passed no copy");
	e = add_state(k, path);
	e->file = fdopen(fd, "r"); /* the copy has no name, so it does not change */
	if (!e->file || fstat(fd, &st))
		return fail_errno(k->c, "the database");
	e->size = (size_t)st.st_size;
	return 0;
}

/* The daemon marks its copy, so that the restored node recovers its voter state before it votes. */
static int add_databases(struct collection *k)
{
	char *messages = secret_path(k->place.dir, &BACKUP_CONTACTS[strlen(BACKUP_STATE)]);
	int code = add_database(k, BACKUP_DATABASE, NULL);

	if (!code && access(messages, F_OK) == 0)
		code = add_database(k, BACKUP_CONTACTS, json_pack("{s:b}", "contacts", 1));
	free(messages);
	return code;
}

static json_t *list_enabled_units(const struct place *p)
{
	json_t *units = json_array(), *seen = json_object(), *v;
	glob_t found = {0};
	const char *name;

	if (p->is_system && glob(BACKUP_SYSTEMD_DIR "/*.wants/p2pos*", 0, NULL, &found) == 0)
		for (size_t i = 0; i < found.gl_pathc; i++)
			json_object_set_new(seen, strrchr(found.gl_pathv[i], '/') + 1, json_true());
	json_object_foreach (seen, name, v) /* several units may want the same one */
		json_array_append_new(units, json_string(name));
	json_decref(seen);
	globfree(&found);
	return units;
}

/* Records what the configuration relies on and the backup does not contain. */
static void note_left_out(struct collection *k, const json_t *config)
{
	static const char *const keys[] = {"cert", "key"};
	json_t *files = json_array();

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		const char *file = json_string_value(json_object_get(json_object_get(config, "wss"), keys[i]));

		if (file && *file &&
			!(k->place.is_system && bytes_starts(bytes_str(file), BYTES_LIT(BACKUP_ETC_DIR "/"))))
			json_array_append_new(files, json_string(file));
	}
	json_object_set_new(k->backup.node, "left_out", files);
}

/* Beside a credential, node.key may be left over from an earlier identity. */
static int add_key(struct collection *k)
{
	enum node_key_source source;
	struct peer_id id;
	int code = identity_find_peer(k->c, &k->place, &id, &source);

	if (!code && source == NODE_KEY_FILE && access(k->place.node_key, F_OK) != 0 &&
		!identity_runs_with_credential(&k->place))
		return out_fail(k->c, CLI_FAILED, "put it back, or set CREDENTIALS_DIRECTORY as for p2posd",
			"no backup was written: %s is missing",
			k->place.node_key);
	if (!code && (source == NODE_KEY_FILE || identity_is_in_key_file(&k->place, &id)))
		code = add_state_file(k, BACKUP_KEY);
	json_object_set_new(k->backup.node, "external_key",
		json_boolean(source != NODE_KEY_CONFIG && !backup_find(&k->backup, BACKUP_KEY)));
	return code;
}

static int describe_node(struct collection *k)
{
	json_t *id = NULL, *hello = NULL, *list = NULL;
	struct view_members members = {0};
	struct view_error error;
	bool is_drained = false;
	size_t voters = 0;
	char now[RFC3339_SIZE];
	int code = rpc_call(k->c, "node.id", NULL, 0, &id);
	const char *name = out_name(id, "peer_id");

	if (!code)
		code = rpc_call(k->c, "rpc.hello", NULL, 0, &hello);
	if (!code)
		code = rpc_call(k->c, "member.list", NULL, 0, &list);
	if (!code && view_decode_members(list, &members, &error))
		code = reply_fail(k->c, "member.list", &error);
	for (size_t i = 0; i < members.count; i++) {
		voters += !members.at[i].is_non_voting;
		is_drained |= members.at[i].is_self && members.at[i].is_drained;
	}
	view_members_deinit(&members);
	if (!code) /* a contested name ends in a question mark */
		k->backup.node = json_pack("{s:s, s:o?, s:s, s:I, s:o, s:I, s:b}", "peer_id", out_text(id, "peer_id"), "name",
			name ? json_stringn(name, strcspn(name, "?")) : NULL, "created_at",
			rfc3339_text((wall_t){cli_now().sec, 0}, now), "data_format",
			(json_int_t)out_number(hello, "data_format"), "units", list_enabled_units(&k->place), "voters",
			(json_int_t)voters, "drained", is_drained);
	json_decref(list);
	json_decref(id);
	json_decref(hello);
	return code;
}

static int collect(struct collection *k)
{
	/* The floor is read before the database, so that it is not the newer of the two. */
	static const char *const files[] = {BACKUP_FLOOR, BACKUP_INVITATION, BACKUP_KEY_RECORD};
	json_t *config = NULL;
	int code = describe_node(k);

	if (!code)
		code = add_key(k);
	for (size_t i = 0; !code && i < sizeof(files) / sizeof(files[0]); i++)
		code = add_state_file(k, files[i]);
	if (!code)
		code = add_databases(k);
	if (!code)
		code = add_configuration(k);
	if (!code)
		code = place_read_config(k->c, &k->place, &config);
	if (!code)
		note_left_out(k, config);
	json_decref(config);
	return code;
}

void backup_print(const struct cli *c, const json_t *result)
{
	const json_t *services = json_object_get(result, "services"), *v;
	size_t i;

	out_whole(c, "Node      ", result);
	printf("Created   %s\nServices  %s", out_text(result, "created_at"), json_array_size(services) ? "" : "none");
	json_array_foreach (services, i, v)
		printf("%s%s", i ? ", " : "", json_string_value(v));
	putchar('\n');
	if (json_is_true(json_object_get(result, "drained")))
		out_note(c, "warning: the backup was made during a drain, so a restored node is drained until you "
			    "undrain it");
	if (json_is_true(json_object_get(result, "external_key")))
		out_note(c, "warning: the backup lacks the node key; copy the credential p2pos.node-key separately");
	json_array_foreach (json_object_get(result, "left_out"), i, v)
		if (json_is_string(v))
			out_note(c, "warning: the backup lacks %s; copy it separately", json_string_value(v));
}

void backup_report_saved(struct cli *c)
{
	json_decref(reply_try(c, "db.backup", json_pack("{s:b}", "saved", 1)));
}

static void print_written(struct cli *c, json_t *r)
{
	backup_print(c, r);
	printf("Wrote %s (%lld bytes). It contains secrets; keep it on another machine.\n", c->argv[0],
		out_number(r, "bytes"));
}

static bool fill_archive(void *arg, int fd)
{
	struct collection *k = arg;
	const bool ok = backup_write(&k->backup, cli_now().sec, true, fd);

	k->bytes = (size_t)lseek(fd, 0, SEEK_CUR);
	return ok;
}

static int write_archive(struct cli *c, struct collection *k)
{
	int err = file_create_with(c->argv[0], fill_archive, k, 0600);
	json_t *r;

	if (err)
		return out_fail(c, CLI_CANTCREAT,
			err == P2P_ERR_EXISTS ? "existing backups are never overwritten: choose another file name"
					      : NULL,
			"cannot create %s: %s", c->argv[0], strerror(err == P2P_ERR_EXISTS ? EEXIST : errno));
	backup_report_saved(c);
	r = backup_describe(&k->backup);
	json_object_set_new(r, "path", json_string(c->argv[0]));
	json_object_set_new(r, "bytes", json_integer((json_int_t)k->bytes));
	return out_result(c, r, CLI_OK, print_written);
}

/* A small archive fits into the pipe, so the write succeeds although an upload fails before it has read a byte. */
static int pipe_archive(struct cli *c, const struct backup *b)
{
	int unread, err = backup_write(b, cli_now().sec, true, STDOUT_FILENO) ? 0 : errno;
	const int64_t until_ms = cli_clock_ms() + READ_MS;
	struct pollfd out = {.fd = STDOUT_FILENO};
	struct stat st;
	const bool is_pipe = fstat(out.fd, &st) == 0 && S_ISFIFO(st.st_mode);

	while (!err && is_pipe && ioctl(out.fd, FIONREAD, &unread) == 0 && unread > 0) {
		if (cli_clock_ms() >= until_ms)
			return 0;
		err = out.revents & POLLERR ? EPIPE
					    : 0; /* as of the last turn, so the reader has left with bytes unread */
		(void)poll(&out, 1, 10);
	}
	if (err)
		return out_fail(c, CLI_IOERR, is_pipe ? "check the program that reads the pipe" : NULL,
			"the backup was not saved: %s", strerror(err));
	backup_report_saved(c);
	return 0;
}

int cmd_node_backup(struct cli *c)
{
	struct collection k = {.c = c};
	bool is_piped = strcmp(c->argv[0], "-") == 0;
	int code;

	if (is_piped && (c->tty || c->json || c->field))
		return out_fail(
			c, CLI_USAGE, NULL, "the archive cannot be written to a terminal or as JSON: name a file");
	if (is_piped)
		secret_protect_stdout();
	place_locate(c, &k.place);
	k.backup.spool_dir = k.place.dir;
	code = collect(&k);
	if (!code && !backup_prepare(&k.backup))
		code = fail_backup(&k);
	if (!code)
		code = is_piped ? pipe_archive(c, &k.backup) : write_archive(c, &k);
	backup_deinit(&k.backup);
	place_deinit(&k.place);
	return code;
}
