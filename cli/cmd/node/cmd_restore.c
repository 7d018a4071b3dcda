/* SPDX-License-Identifier: Apache-2.0 */
/* node restore: installs the files of a backup (cli/local/backup.h). node confirm: vouches for a restored sole voter.
 *
 * Everything is checked before the first write. No file is overwritten, so a failure is undone by deleting what was
 * created. Files that already have the right content are accepted, so an interrupted run can be repeated.
 *
 * The key of a generated archive is not marked as new (config/new_key.h). The archive may have been installed before,
 * on a disk that is lost, so the node must recover like any voter that has forgotten its promises. */
#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/node/backup_print.h"
#include "cli/local/backup.h"
#include "cli/local/identity.h"
#include "cli/local/json_input.h"
#include "cli/local/secret.h"
#include "cli/rpc.h"
#include "cli/process/child.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/mem.h"
#include "proto/cluster/restore.h"

#define SYSTEMCTL_MS 60000

struct target {
	const struct backup_entry *entry;
	char *file; /* owned */
	uid_t user;
	gid_t group;
	mode_t mode;
	bool exists, is_created;
};

struct restore {
	struct cli *c;
	struct place place;
	struct backup backup;
	struct target *targets; /* owned; in the order in which they are written */
	size_t count;
};

/* ---- planning ---- */

/* Returns NULL for a drop-in, if the node is not the system service. */
static char *find_file(const struct place *p, const struct backup_entry *e)
{
	const char *state = backup_path_below(e, BACKUP_STATE), *etc = backup_path_below(e, BACKUP_ETC);

	if (state)
		return secret_path(p->dir, state);
	if (etc)
		return secret_path(p->is_system ? BACKUP_ETC_DIR : p->dir, etc);
	return p->is_system ? secret_path(BACKUP_SYSTEMD_DIR, backup_path_below(e, BACKUP_SYSTEMD)) : NULL;
}

static int find_owner(struct cli *c, struct target *t, const char *user_name, const char *group_name)
{
	const struct passwd *user = getpwnam(user_name);
	const struct group *group = getgrnam(group_name);

	if (!user || !group)
		return out_fail(c, CLI_CANTCREAT, NULL,
			"nothing was restored: %s needs the %s %s, which does not exist here", t->file,
			user ? "group" : "user", user ? group_name : user_name);
	t->user = user->pw_uid;
	t->group = group->gr_gid;
	return 0;
}

static bool has_same_content(const struct target *t)
{
	struct stat st;

	if (t->entry->is_directory)
		return stat(t->file, &st) == 0 && S_ISDIR(st.st_mode);
	return backup_has_content(t->entry, t->file);
}

static int refuse_existing(struct cli *c, const char *file, const char *problem)
{
	return out_fail(c, CLI_CANTCREAT, "restore on a new machine, or stop p2posd and move the existing files away",
		"nothing was restored: %s %s", file, problem);
}

static int plan_entry(struct restore *r, const struct backup_entry *e)
{
	struct target *t = &r->targets[r->count];
	bool is_config = strcmp(e->path, BACKUP_CONFIG) == 0;
	struct stat st;

	*t = (struct target){.entry = e, .file = find_file(&r->place, e), .mode = e->mode};
	if (!t->file)
		return 0;
	r->count++;
	t->exists = lstat(t->file, &st) == 0;
	if (t->exists && !has_same_content(t))
		return refuse_existing(r->c, t->file, "exists and differs from the backup");
	if (is_config)
		t->mode = r->place.is_system ? 0640 : 0600;
	if (!r->place.is_system)
		return 0;
	return is_config ? find_owner(r->c, t, "root", PLACE_SERVICE_USER) : find_owner(r->c, t, e->user, e->group);
}

static bool has_file(const struct place *p, const char *name)
{
	char *file = secret_path(p->dir, name);
	bool exists = access(file, F_OK) == 0;

	free(file);
	return exists;
}

/* Is the node of a generated archive already set up here? Its configuration may have been edited since. */
static bool is_installed(const struct restore *r)
{
	const struct target key = {.entry = backup_find(&r->backup, BACKUP_KEY), .file = r->place.node_key};
	const struct buf *text = &backup_find(&r->backup, BACKUP_CONFIG)->content;
	struct cluster_identity first, now;
	json_t *generated, *current;

	if (!has_same_content(&key))
		return false;
	generated = json_loadb((const char *)text->data, text->len, 0, NULL);
	current = json_input_load(r->place.config, 0);
	first = identity_get_cluster(generated);
	now = identity_get_cluster(current);
	json_decref(generated);
	json_decref(current);
	return first.keys.count > 0 && identity_is_cluster(&r->place, &now, first.id, &first.keys.at[0]);
}

static int plan_targets(struct restore *r)
{
	const struct backup_entry *config = backup_find(&r->backup, BACKUP_CONFIG);
	struct peer_id node = PEER_ID_NONE;
	int code;

	(void)peer_id_parse(bytes_str(out_text(r->backup.node, "peer_id")), &node); /* backup_decode() has checked it */
	code = identity_require_peer(r->c, &r->place, &node);
	if (code)
		return code;
	if (backup_is_generated(&r->backup)) {
		if (is_installed(r))
			return 0;
		if (has_file(&r->place, "p2pos.db") || identity_has_had_membership(&r->place))
			return refuse_existing(r->c, r->place.dir, "already has a node's database");
	}
	/* A running daemon has these files. SQLite would also apply a stale one to the restored database. */
	if (has_file(&r->place, "p2pos.db-wal") || has_file(&r->place, "messages.db-wal"))
		return refuse_existing(r->c, r->place.dir, "already has a node's database");
	if (has_file(&r->place, "messages.db") && !backup_find(&r->backup, BACKUP_CONTACTS))
		return refuse_existing(r->c, r->place.dir, "already has another node's messages");
	r->targets = xcalloc(r->backup.count, sizeof(*r->targets));
	for (size_t i = 0; !code && i < r->backup.count; i++)
		if (&r->backup.entries[i] != config)
			code = plan_entry(r, &r->backup.entries[i]);
	/* The configuration comes last, because p2posd.service does not start without it. */
	return code ? code : plan_entry(r, config);
}

/* ---- writing ---- */

/* Returns false with errno set. */
static bool write_target(const struct place *p, struct target *t)
{
	if (!t->exists && t->entry->is_directory) {
		t->is_created = mkdir(t->file, 0700) == 0;
		if (!t->is_created || chmod(t->file, t->mode) != 0)
			return false;
	} else if (!t->exists) {
		t->is_created = file_create_with(t->file, backup_write_content, (void *)t->entry, t->mode) == 0;
		if (!t->is_created)
			return false;
	}
	return !p->is_system || lchown(t->file, t->user, t->group) == 0;
}

static int write_targets(struct restore *r)
{
	int code = 0;

	for (size_t i = 0; !code && i < r->count; i++)
		if (!write_target(&r->place, &r->targets[i]))
			code = out_fail(r->c, CLI_CANTCREAT, NULL, "nothing was restored: cannot write %s: %s",
				r->targets[i].file, strerror(errno));
	for (size_t i = r->count; code && i-- > 0;)
		if (r->targets[i].is_created)
			(void)remove(r->targets[i].file);
	return code;
}

/* The lock keeps a run that fails from deleting files on which a concurrent one relies. */
static int install_files(struct restore *r)
{
	bool has_made_dir = !r->place.is_system && mkdir(r->place.dir, 0700) == 0;
	int lock = -1;
	int code = place_lock(r->c, &r->place, &lock);

	if (!code)
		code = plan_targets(r);
	if (!code)
		code = write_targets(r);
	if (!code)
		code = place_hand_over_config(r->c, &r->place);
	place_unlock(lock);
	if (code && has_made_dir)
		(void)rmdir(r->place.dir);
	return code;
}

static bool switch_unit(struct cli *c, const char *unit, bool is_on)
{
	char *const enable[] = {"systemctl", "enable", (char *)unit, NULL};
	char *const disable[] = {"systemctl", "disable", "--now", "--", (char *)unit, NULL};
	struct child_result result = child_run(is_on ? enable : disable, SYSTEMCTL_MS);

	if (result.code != 0)
		out_note(c, "warning: %s is not %s: the request to systemd %s", unit, is_on ? "enabled" : "disabled",
			result.reason);
	return result.code == 0;
}

/* Debian starts a unit when its package is installed. A failure usually means that it is not installed yet. */
static void disable_service_units(const struct restore *r, const json_t *units)
{
	for (size_t i = 0; r->place.is_system && i < json_array_size(units); i++) {
		const char *unit = json_string_value(json_array_get(units, i));

		if (switch_unit(r->c, unit, false))
			out_note(r->c, "stopped and disabled %s, which may run only on the holder", unit);
	}
}

/* Returns the units that could not be enabled. Nothing is started, because the old machine may still be running. */
static json_t *enable_units(const struct restore *r)
{
	json_t *failed = json_array(), *unit;
	size_t i;

	json_array_foreach (json_object_get(r->backup.node, "units"), i, unit)
		if (r->place.is_system && !switch_unit(r->c, json_string_value(unit), true))
			json_array_append(failed, unit);
	return failed;
}

/* ---- the command ---- */

/* An earlier release did not record the number of voters. */
static void warn_of_sole_voter(struct cli *c, const struct backup *b)
{
	const json_t *voters = json_object_get(b->node, "voters");

	if (backup_is_generated(b) || (voters && json_integer_value(voters) != 1))
		return;
	out_note(c, "note: the backup %s a single voter, so the node stays degraded until it reaches a member.",
		voters ? "shows" : "may show");
	out_note(c, "If it is still the only voter, confirm that after the start: p2posctl node confirm");
}

static int add_confirmation(struct cli *c, struct backup *b)
{
	const json_int_t voters = json_integer_value(json_object_get(b->node, "voters"));

	if (voters > 1)
		return out_fail(
			c, CLI_DATAERR, NULL, "--sole-voter does not apply: the backup shows %lld voters", voters);
	if (!backup_is_generated(b))
		(void)backup_add(b, BACKUP_STATE RESTORE_MARKER, 0600, PLACE_SERVICE_USER, PLACE_SERVICE_USER);
	return 0;
}

static void print_valid(struct cli *c, json_t *r)
{
	backup_print(c, r);
	printf("The backup is valid. Nothing was changed.\n");
}

static void print_restored(struct cli *c, json_t *r)
{
	struct buf units = BUF_INIT;
	const json_t *v;
	size_t i;

	backup_print(c, r);
	if (json_is_true(json_object_get(r, "generated")))
		printf("%s. To start the node:\n",
			json_is_true(json_object_get(r, "changed")) ? "Installed" : "Already installed");
	else
		printf("Restored. Make sure that the old machine stays off, then start the node:\n");
	json_array_foreach (json_object_get(r, "units"), i, v) {
		const char *unit = json_string_value(v);

		/* A hook must run only when the node enters its state. */
		if (strcmp(unit, "p2posd.service") != 0 && !bytes_starts(bytes_str(unit), BYTES_LIT("p2pos-hook@")))
			(void)buf_printf(&units, strchr(unit, '\\') ? " '%s'" : " %s", unit);
	}
	if (cli_given(c, "data-dir"))
		printf("  p2posd --data-dir %s\n", cli_value(c, "data-dir"));
	else
		printf("  systemctl enable --now p2posd%s\n", buf_cstr(&units));
	buf_deinit(&units);
}

/* Without the key, p2posd would create another one, and not be a member. */
static int require_key(struct restore *r)
{
	enum node_key_source source;
	struct peer_id id;
	const int code = identity_find_peer(r->c, &r->place, &id, &source);

	if (code || !peer_id_is_none(&id))
		return code;
	return out_fail(r->c, CLI_CONFIG, "put it back, and repeat this command",
		"the files are restored, but the node key is missing: the credential p2pos.node-key, or %s",
		r->place.node_key);
}

static int restore_files(struct restore *r)
{
	bool is_changed = false;
	json_t *result, *failed;
	int code = 0;

	if (cli_given(r->c, "data-dir"))
		place_init(&r->place, cli_value(r->c, "data-dir"));
	else
		code = place_open(r->c, &r->place);
	if (!code)
		code = install_files(r);
	if (!code && json_is_true(json_object_get(r->backup.node, "external_key")))
		code = require_key(r);
	if (code)
		return code;
	for (size_t i = 0; i < r->count; i++)
		is_changed |= r->targets[i].is_created;
	if (!backup_is_generated(&r->backup)) /* only the running voters can tell whether this applies */
		out_note(r->c, "note: if most voters are restored, the next run of a job can need --rerun, "
			       "and every change since the backup is undone: stopped services start, and revoked "
			       "admins can sign.");
	failed = enable_units(r);
	code = json_array_size(failed) ? CLI_FAILED : CLI_OK;
	result = backup_describe(&r->backup);
	disable_service_units(r, json_object_get(result, "service_units"));
	json_object_set_new(result, "changed", json_boolean(is_changed));
	json_object_set_new(result, "not_enabled", failed);
	return out_result(r->c, result, code, print_restored);
}

/* The spool is on the disk that will hold the database, because /tmp may be in memory or read-only. */
static int read_backup(struct cli *c, struct backup *b)
{
	char *dir = xstrdup(cli_given(c, "data-dir") ? cli_value(c, "data-dir") : CLI_STATE_DEFAULT);
	int fd, code = secret_open(c, "the backup", c->argv[0], &fd);

	if (!cli_given(c, "dry-run"))
		b->spool_dir = access(dir, F_OK) == 0 ? dir : dirname(dir);
	if (!code && !backup_decode(b, fd))
		code = out_fail(c, b->has_io_error ? CLI_CANTCREAT : CLI_DATAERR, NULL, "cannot restore %s: %s",
			c->argv[0], b->error);
	b->spool_dir = NULL;
	free(dir);
	return code;
}

int cmd_node_restore(struct cli *c)
{
	struct restore r = {.c = c};
	int code = read_backup(c, &r.backup);

	if (!code && cli_given(c, "sole-voter"))
		code = add_confirmation(c, &r.backup);
	else if (!code)
		warn_of_sole_voter(c, &r.backup);
	if (!code && cli_given(c, "dry-run"))
		code = out_result(c, backup_describe(&r.backup), CLI_OK, print_valid);
	else if (!code)
		code = restore_files(&r);
	for (size_t i = 0; i < r.count; i++)
		free(r.targets[i].file);
	free(r.targets);
	backup_deinit(&r.backup);
	place_deinit(&r.place);
	return code;
}

static void print_confirmed(struct cli *c, json_t *r)
{
	(void)c;
	(void)r;
	printf("Confirmed: this node is the only voter.\n");
}

int cmd_node_confirm(struct cli *c)
{
	static const char question[] = "If voters were added after the backup, a lease can have two holders. Is this "
				       "node still the only voter?";
	json_t *r = NULL;
	int code = c->yes ? 0 : out_require_consent(c, question);

	if (!code)
		code = rpc_call(c, "node.confirm", NULL, 0, &r);
	return code ? code : out_result(c, r, CLI_OK, print_confirmed);
}
