/* SPDX-License-Identifier: Apache-2.0 */
/* migrate: converts the directory of a node of the Go implementation into a p2posd node (docs/guides/migrate.md).
 *
 * It imports the identity, the configuration and the database, and does not modify that directory. The Go
 * implementation stores only the member ids and no snapshot. The snapshot is therefore fetched from a running member,
 * or signed again by an admin if no member has it. The configuration is written last, so that an interrupted migration
 * can be completed by running it again. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/admin/fetch.h"
#include "cli/admin/signer.h"
#include "cli/cmd.h"
#include "cli/local/edit.h"
#include "cli/local/identity.h"
#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"

#define MEMBERS_BYTES_MAX (8 * 1024 * 1024) /* limits the output of p2posd --original */
#define EXIT_IN_USE       75
/* exists while the unit is enabled */
#define OLD_UNIT_LINK "/etc/systemd/system/multi-user.target.wants/p2pos.service"

struct migration {
	struct cli *c;
	const char *from;
	struct place place;
	json_t *doc;        /* the old configuration as JSON */
	struct config *cfg; /* the same, parsed */
	struct key_pair node;
	struct fetch_source *members; /* from the old database; not signed */
	size_t member_count;
	struct snapshot snapshot;
	bool has_snapshot;
	const char *snapshot_from; /* "member", "admin" or NULL */
	struct maddr member_at;    /* the member that provided the snapshot */
};

/* ---- the old configuration ---- */

static int refuse_config_errors(struct cli *c, const char *path, const struct config_report *r)
{
	const struct config_fault *f = config_first_error(r);

	return out_fail(c, CLI_CONFIG, "correct that file, then run the command again",
		"%s: %s%s%s", path, f ? f->pointer : "",
		f && f->pointer[0] ? ": " : "", f ? f->message : "invalid");
}

static int read_config(struct migration *m)
{
	char *path = secret_path(m->from, "config.json");
	struct config_report *report_result = xcalloc(1, sizeof(*report_result));
	struct buf text = BUF_SECRET(CONFIG_BYTES_MAX);
	int err = file_read(path, &text, NULL), code = 0;
	struct plain_error syntax_error;
	struct bytes plain;

	if (err)
		code = out_fail(m->c, err == P2P_ERR_NOT_FOUND ? CLI_NOINPUT : CLI_NOPERM,
			"give the working directory of the Go implementation, which contains config.json and sqlite.db",
			"cannot read %s: %s", path, err_text(err));
	else if (config_parse(buf_bytes(&text), m->cfg, report_result))
		code = refuse_config_errors(m->c, path, report_result);
	else if (key_private_parse_text(bytes_str(m->cfg->node_private_key), &m->node))
		code = out_fail(m->c, CLI_DATAERR,
			"a node that has never run has no identity to migrate: join the cluster as a new node",
			"%s has no node_private_key", path);
	else if (!m->cfg->system_keys.count)
		code = out_fail(m->c, CLI_CONFIG,
			"add the system public key to that file: p2posd needs it to verify snapshots",
			"%s has no system_pubkey", path);
	if (!code && plain_text(buf_bytes(&text), &plain, &syntax_error) == 0)
		m->doc = json_loadb((const char *)plain.at, plain.len, 0, NULL);
	buf_deinit(&text);
	free(report_result);
	free(path);
	return code;
}

/* ---- is the old service stopped? ---- */

/* Returns true if systemd would start the old node at the next boot, with the same key as this one. */
static bool is_old_unit_enabled(const char *from)
{
	static const char key[] = "\nWorkingDirectory=";
	struct buf text = BUF_WITH_MAX(65536);
	char *real = realpath(from, NULL);
	const char *at = file_read(OLD_UNIT_LINK, &text, NULL) == 0 ? strstr(buf_cstr(&text), key) : NULL;
	bool is = at && real && strncmp(at + sizeof(key) - 1, real, strlen(real)) == 0 &&
		  strchr("/\n", at[sizeof(key) - 1 + strlen(real)]);

	free(real);
	buf_deinit(&text);
	return is;
}

static int refuse_running(struct cli *c, const char *what)
{
	return out_fail(c, CLI_FAILED,
		"two nodes must not share a key; stop and disable the old service: systemctl disable --now p2pos",
		"%s", what);
}

/* ---- the old database ---- */

/* Executes the p2posd next to this program, or else the one in PATH. */
static void run_p2posd(const char *data_dir, const char *from, int out)
{
	char self[4096];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 16);
	char *slash;

	if (dup2(out, STDOUT_FILENO) < 0 || dup2(out, STDERR_FILENO) < 0)
		_exit(127);
	self[n > 0 ? n : 0] = '\0';
	slash = strrchr(self, '/');
	if (slash) {
		memcpy(slash + 1, "p2posd", sizeof("p2posd"));
		execl(self, "p2posd", "--data-dir", data_dir, "--original", from, (char *)NULL);
	}
	execlp("p2posd", "p2posd", "--data-dir", data_dir, "--original", from, (char *)NULL);
	_exit(127);
}

/* Returns the exit code of p2posd. `output` gets the members or an error message. */
static int run_import(struct migration *m, struct buf *output)
{
	int fd[2], status = 0;
	uint8_t chunk[4096];
	ssize_t n;
	pid_t pid;

	if (pipe(fd) != 0)
		return 127;
	pid = fork();
	if (pid == 0)
		run_p2posd(m->place.dir, m->from, fd[1]);
	close(fd[1]);
	while ((n = read(fd[0], chunk, sizeof(chunk))) > 0 || (n < 0 && errno == EINTR))
		(void)buf_put(output, bytes_of(chunk, n > 0 ? (size_t)n : 0)); /* truncated at the limit */
	close(fd[0]);
	while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return pid > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : 127;
}

/* Parses lines of the form "ID ADDRESS". */
static void read_members(struct migration *m, char *output)
{
	char *line;

	while ((line = strsep(&output, "\n"))) {
		char *addr = line + strcspn(line, " ");
		struct fetch_source one = {0};

		if (peer_id_parse(bytes_of(line, (size_t)(addr - line)), &one.peer))
			continue;
		(void)maddr_parse(bytes_str(*addr ? addr + 1 : addr), &one.seen); /* empty if it was never seen */
		if ((m->member_count & (m->member_count - 1)) == 0)
			m->members = xrealloc(m->members, (m->member_count ? 2 * m->member_count : 1) * sizeof(one));
		m->members[m->member_count++] = one;
	}
}

/* The import ran as root, but the service user must be able to write these files. */
static int chown_database_files(struct migration *m)
{
	DIR *dir = opendir(m->place.dir);
	const struct dirent *e;
	int code = 0;

	while (dir && !code && (e = readdir(dir)))
		if (strncmp(e->d_name, "p2pos.", 6) == 0) {
			char *path = secret_path(m->place.dir, e->d_name);

			code = place_hand_over(m->c, &m->place, path);
			free(path);
		}
	if (dir)
		closedir(dir);
	return code;
}

/* Returns the first line without the program name. */
static const char *first_line(char *text)
{
	static const char prefix[] = "p2posd: ";

	text[strcspn(text, "\n")] = '\0';
	return strncmp(text, prefix, sizeof(prefix) - 1) == 0 ? text + sizeof(prefix) - 1 : text;
}

static int import_database(struct migration *m)
{
	struct buf output = BUF_WITH_MAX(MEMBERS_BYTES_MAX);
	int status = run_import(m, &output), code = 0;
	char *text = xstrdup(buf_cstr(&output));

	if (status == EXIT_IN_USE)
		code = refuse_running(m->c, first_line(text));
	else if (status != 0)
		code = out_fail(m->c, CLI_CANTCREAT,
			"if p2posd is already running, stop it first: systemctl stop p2posd",
			"cannot import the database: %s", text[0] ? first_line(text) : "cannot run p2posd");
	else
		read_members(m, text);
	free(text);
	buf_deinit(&output);
	return code ? code : chown_database_files(m);
}

/* ---- identity and configuration ---- */

static int write_key(struct migration *m)
{
	char text[KEY_TEXT_SIZE];
	int code = secret_create_line(m->c, m->place.node_key, key_private_text(&m->node, text));
	struct peer_id id;

	mem_wipe(text, sizeof(text));
	key_pair_peer_id(&m->node, &id);
	if (!code)
		code = place_hand_over(m->c, &m->place, m->place.node_key);
	return code ? code : identity_require_peer(m->c, &m->place, &id);
}

/* The database may contain only ephemeral ports of the members, so an address that worked is added to
 * init_connections. */
static void add_bootstrap_address(const struct migration *m, json_t *doc)
{
	json_t *entries = json_object_get(doc, "init_connections");
	char text[MADDR_TEXT_MAX + 1];

	for (size_t i = 0; i < m->cfg->bootstrap_count; i++)
		if (m->cfg->bootstrap[i].type == BOOTSTRAP_MULTIADDR && maddr_eq(&m->cfg->bootstrap[i].maddr, &m->member_at))
			return;
	if (!json_is_array(entries)) {
		entries = json_array();
		json_object_set_new(doc, "init_connections", entries);
	}
	json_array_append_new(entries, json_pack("{s:s,s:s}", "type", "multiaddr", "address", maddr_text(&m->member_at, text)));
}

/* Writes the old configuration without the node key, which gets its own file, and without an empty admin proof. */
static int write_config(struct migration *m)
{
	json_t *doc = json_incref(m->doc);

	if (m->member_at.len)
		add_bootstrap_address(m, doc);
	json_object_del(doc, "node_private_key");
	if (!*m->cfg->admin_proof)
		json_object_del(doc, "admin_proof");
	return place_write_config(m->c, &m->place, doc);
}

/* ---- the snapshot ---- */

static int sign_snapshot(struct migration *m)
{
	struct snapshot_rules rules = {.cluster_id = m->cfg->cluster_id, .system = &m->cfg->system_keys.at[0],
		.source = SNAPSHOT_LOCAL, .now = cli_now()};
	struct member_list members = {0};
	enum snapshot_reason why;
	struct peer_id self;
	struct admin admin;
	int code = admin_read(m->c, NULL, &admin);

	if (code)
		return code;
	key_pair_peer_id(&m->node, &self);
	(void)member_list_add(&members, &self);
	for (size_t i = 0; i < m->member_count; i++)
		(void)member_list_add(&members, &m->members[i].peer); /* this node is a duplicate */
	if (snapshot_prepare(&m->snapshot, m->cfg->cluster_id, cli_now(), &members, &admin.proof, &admin.id, &why) ==
		0) {
		m->has_snapshot = true;
		m->snapshot_from = "admin";
		code = signer_sign_snapshot(m->c, &admin, NULL, &m->snapshot);
		if (!code)
			(void)snapshot_check(&m->snapshot, &rules, &why);
	}
	if (why != SNAPSHOT_OK)
		code = out_fail_reason(m->c, CLI_DATAERR, 1103, "admin_proof_invalid",
			"use the admin bundle that the installer of the Go implementation printed for this cluster",
			NULL,
			"this admin cannot sign for cluster %s: %s", m->cfg->cluster_id, snapshot_reason_text(why));
	member_list_deinit(&members);
	admin_deinit(&admin);
	return code;
}

/* The daemon loads this snapshot at its first start, as after `init`. */
static int obtain_snapshot(struct migration *m)
{
	int code = 0;

	if (fetch_snapshot(m->c, m->cfg, &m->node, m->members, m->member_count, &m->snapshot, &m->member_at) == 0) {
		m->has_snapshot = true;
		m->snapshot_from = "member";
	} else if (cli_given(m->c, "admin-key")) {
		code = sign_snapshot(m);
	}
	if (!code && m->has_snapshot)
		code = secret_write(m->c, m->place.first_snapshot, buf_bytes(&m->snapshot.raw));
	if (!code && m->has_snapshot)
		code = place_hand_over(m->c, &m->place, m->place.first_snapshot);
	return code;
}

/* ---- result and next step ---- */

/* Appends `word`, quoted for the shell if necessary. */
static void put_shell_word(struct buf *out, const char *word)
{
	bool is_plain = word[strcspn(word, " \t\n\"'$`\\&;|<>()*?[]#~")] == '\0';

	(void)buf_printf(out, is_plain ? "%s" : "'%s'", word);
}

static void put_next_command(const struct migration *m, struct buf *out)
{
	struct buf from = BUF_INIT, dir = BUF_INIT;

	put_shell_word(&from, m->from);
	put_shell_word(&dir, m->place.dir);
	if (!m->has_snapshot)
		(void)buf_printf(out, "p2posctl migrate %s%s%s --admin-key @admin.bundle", buf_cstr(&from),
			m->place.is_system ? "" : " --data-dir ", m->place.is_system ? "" : buf_cstr(&dir));
	else if (m->place.is_system)
		(void)buf_put_str(out, "systemctl enable --now p2posd");
	else
		(void)buf_printf(out, "p2posd --data-dir %s", buf_cstr(&dir));
	buf_deinit(&from);
	buf_deinit(&dir);
}

static void print_migrated(struct cli *c, json_t *r)
{
	const char *from = json_string_value(json_object_get(r, "list_from"));

	(void)c;
	printf("Cluster   %s, %lld members\nNode      %s (unchanged)\nConfig    %s\n",
		out_text(json_object_get(r, "cluster"), "id"),
		out_number(json_object_get(r, "cluster"), "members"), out_text(json_object_get(r, "node"), "peer_id"),
		out_text(json_object_get(r, "files"), "config"));
	if (!from)
		printf("\nNo running member provided the signed snapshot. Sign a new one with the admin bundle:\n");
	else
		printf("Snapshot  signed, from %s\n\nNext step:\n", strcmp(from, "admin") == 0 ? "this admin"
		: "a running member");
	printf("  %s\n", out_text(r, "next"));
}

static int report_result(struct migration *m, bool changed)
{
	char id[PEER_ID_TEXT_SIZE];
	struct buf next = BUF_INIT;
	struct peer_id self;
	json_t *r;

	key_pair_peer_id(&m->node, &self);
	put_next_command(m, &next);
	r = json_pack("{s:b,s:{s:s},s:{s:s,s:I},s:{s:s},s:s?,s:s}", "changed", changed, "node", "peer_id",
		peer_id_text(&self, id), "cluster", "id", m->cfg->cluster_id, "members",
		(json_int_t)(m->has_snapshot ? m->snapshot.member_count : m->member_count), "files", "config",
		m->place.config, "list_from", m->snapshot_from, "next", buf_cstr(&next));
	buf_deinit(&next);
	return out_result(m->c, r, CLI_OK, print_migrated);
}

static int migrate(struct migration *m)
{
	bool done;
	int code = read_config(m);

	if (!code && is_old_unit_enabled(m->from))
		code = refuse_running(m->c, "p2pos.service is enabled and would start the Go implementation again");
	if (!code)
		code = place_open(m->c, &m->place);
	if (!code)
		code = edit_lock(m->c, m->place.config);
	if (!code)
		code = identity_check_cluster(m->c, &m->place, m->cfg->cluster_id, &m->cfg->system_keys.at[0], &done);
	if (!code && !done)
		code = identity_begin_setup(m->c, &m->place);
	if (!code)
		code = import_database(m);
	if (!code)
		code = write_key(m);
	if (!code)
		code = obtain_snapshot(m);
	if (!code)
		code = done ? place_hand_over_config(m->c, &m->place) : write_config(m);
	return code ? code : report_result(m, !done);
}

int cmd_migrate(struct cli *c)
{
	struct migration m = {.c = c, .from = c->argv[0], .cfg = xcalloc(1, sizeof(*m.cfg))};
	int code = migrate(&m);

	snapshot_deinit(&m.snapshot);
	key_pair_deinit(&m.node);
	json_decref(m.doc);
	config_deinit(m.cfg);
	free(m.cfg);
	free(m.members);
	place_deinit(&m.place);
	return code;
}
