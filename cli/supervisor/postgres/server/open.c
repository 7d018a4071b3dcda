/* SPDX-License-Identifier: Apache-2.0 */
/* open.c: finds the owner, the configuration and the programs of a data directory. */
#include <errno.h>
#include <glob.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/postgres/server/server.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

#define VERSION_MAX 99 /* the programs of a later version are not tried for an empty directory */

static bool names_datadir(struct pg_server *s, const char *config)
{
	char *rest, *line, path[PG_PATH_SIZE];

	if (!pg_read_file(s, "", config, &s->output))
		return false;
	for (rest = (char *)buf_cstr(&s->output); (line = strsep(&rest, "\n"));)
		if (sscanf(line, " data_directory%*[ \t=]'%1023[^']", path) == 1 && pg_is_same_file(path, s->datadir))
			return true;
	return false;
}

/* Also finds the version, if that is not known. */
static bool find_cluster(struct pg_server *s)
{
	char pattern[64];
	glob_t found = {0};

	(void)snprintf(
		pattern, sizeof(pattern), "/etc/postgresql/%s/*/postgresql.conf", s->version[0] ? s->version : "*");
	(void)glob(pattern, 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc && !s->cluster[0]; i++)
		if (names_datadir(s, found.gl_pathv[i]) &&
			sscanf(found.gl_pathv[i], "/etc/postgresql/%8[0-9]/%255[^/]", s->version, s->cluster) == 2) {
			(void)snprintf(s->config.text, PATH_MAX, "%s", found.gl_pathv[i]);
			(void)snprintf(s->log.text, PATH_MAX, "/var/log/postgresql/postgresql-%s-%s.log", s->version,
				s->cluster);
		}
	globfree(&found);
	return s->cluster[0] != '\0';
}

static bool find_config(struct pg_server *s)
{
	if (find_cluster(s))
		return true;
	s->config = pg_path_in(s->datadir, "postgresql.conf");
	s->log = pg_path_in(s->statedir, "postgresql.log");
	return pg_has_file(s->datadir, "postgresql.conf") ||
	       pg_fail(s, "%s has no postgresql.conf, and is not a cluster in /etc/postgresql/%s", s->datadir,
		       s->version);
}

static bool use_programs(struct pg_server *s, const char *dir)
{
	return dir[0] == '/' && pg_has_file(dir, "postgres") && text_copy(s->bindir, PG_PATH_SIZE, bytes_str(dir));
}

bool pg_has_right_version(struct pg_server *s)
{
	char version[sizeof(s->version)];

	if (!pg_run(s, &(struct pg_program){(const char *[]){"postgres", "-V", NULL}, .timeout_ms = PG_QUERY_MS}))
		return false;
	return sscanf(buf_cstr(&s->output), "%*[^0-9]%8[0-9]", version) == 1 && strcmp(version, s->version) == 0;
}

/* Programs of another version could stop the server, but not start it again. */
static bool find_programs(struct pg_server *s, bool is_version_known)
{
	char debian[64], redhat[64], places[2 * PATH_MAX], *rest = places, *dir;

	(void)snprintf(debian, sizeof(debian), "/usr/lib/postgresql/%s/bin", s->version);
	(void)snprintf(redhat, sizeof(redhat), "/usr/pgsql-%s/bin", s->version);
	if (use_programs(s, debian) || use_programs(s, redhat))
		return true;
	(void)snprintf(places, sizeof(places), "%s", getenv("PATH") ? getenv("PATH") : "/usr/bin");
	while ((dir = strsep(&rest, ":")))
		if (use_programs(s, dir) && (!is_version_known || pg_has_right_version(s)))
			return true;
	return pg_fail(s, "the programs of PostgreSQL %s are not installed, or not in PATH", s->version);
}

static void assume_version(struct pg_server *s, unsigned version)
{
	char debian[64], redhat[64];

	for (unsigned v = VERSION_MAX; !version; v--) {
		(void)snprintf(debian, sizeof(debian), "/usr/lib/postgresql/%u/bin", v);
		(void)snprintf(redhat, sizeof(redhat), "/usr/pgsql-%u/bin", v);
		if (pg_has_file(debian, "postgres") || pg_has_file(redhat, "postgres") || v == PG_VERSION_MIN)
			version = v;
	}
	(void)snprintf(s->version, sizeof(s->version), "%u", version);
}

/* With these, libpq and PostgreSQL's programs would use another server. */
static void clear_environment(void)
{
	static const char *const unwanted[] = {"PGHOST", "PGHOSTADDR", "PGPORT", "PGUSER", "PGSERVICE", "PGOPTIONS",
		"PGDATABASE", "PGDATA", "PGPASSWORD", "PGTARGETSESSIONATTRS"};

	for (size_t i = 0; i < sizeof(unwanted) / sizeof(unwanted[0]); i++)
		(void)unsetenv(unwanted[i]);
}

bool pg_server_enter(struct pg_server *s, const char *datadir)
{
	char path[PATH_MAX];
	struct passwd *owner;
	struct stat st;

	*s = (struct pg_server){.output = BUF_SECRET(PG_FILE_MAX), .errors = BUF_WITH_MAX(PG_FILE_MAX)};
	clear_environment();
	if (!realpath(datadir, path) || stat(path, &st))
		return pg_fail(s, "%s: %s", datadir, strerror(errno));
	if (!text_copy(s->datadir, sizeof(s->datadir), bytes_str(path)))
		return pg_fail(s, "the path of the data directory is longer than %d bytes", PG_PATH_SIZE - 1);
	(void)snprintf(s->statedir, sizeof(s->statedir), "%s.p2pos", s->datadir);
	owner = getpwuid(st.st_uid);
	if (!owner || st.st_uid == 0 || !S_ISDIR(st.st_mode))
		return pg_fail(
			s, "%s is not a PostgreSQL data directory that belongs to a user other than root", datadir);
	if (geteuid() != 0 && geteuid() != st.st_uid)
		return pg_fail(s, "%s belongs to %s; run this as root or as that user", datadir, owner->pw_name);
	(void)text_copy(s->user, sizeof(s->user), bytes_str(owner->pw_name));
	(void)text_copy(s->home, sizeof(s->home), bytes_str(owner->pw_dir));
	s->uid = owner->pw_uid;
	s->gid = owner->pw_gid;
	s->is_root = geteuid() == 0;
	/* A key may belong to root and the group ssl-cert. Without the groups, reading it fails later. */
	if (s->is_root)
		(void)initgroups(s->user, s->gid);
	pg_act_as_owner(s, true);
	return true;
}

static bool read_layout(struct pg_server *s)
{
	if (!pg_read_file(s, s->datadir, "PG_VERSION", &s->output))
		return pg_fail(s, "%s is not a PostgreSQL data directory: %s", s->datadir, s->error);
	if (sscanf(buf_cstr(&s->output), "%8[0-9]", s->version) != 1 || number_first(s->version) < PG_VERSION_MIN)
		return pg_fail(s, "%s needs an upgrade to PostgreSQL %d or later", s->datadir, PG_VERSION_MIN);
	return find_config(s) && find_programs(s, true);
}

bool pg_server_open(struct pg_server *s, const char *datadir)
{
	return pg_server_enter(s, datadir) && read_layout(s);
}

bool pg_server_find_layout(struct pg_server *s, unsigned assumed)
{
	if (pg_has_file(s->datadir, "PG_VERSION"))
		return read_layout(s);
	if (!find_cluster(s))
		assume_version(s, assumed);
	if (!find_config(s))
		return pg_fail(s,
			"%s is empty, so this server's settings and the user for pg_basebackup are unknown; copy "
			"postgresql.conf into it from a backup or from the primary, set primary_conninfo = 'user=USER' "
			"in that file, and run this command again",
			s->datadir);
	return find_programs(s, assumed || s->cluster[0]);
}

void pg_server_close(struct pg_server *s)
{
	pg_disconnect(s);
	pg_act_as_owner(s, false);
	buf_deinit(&s->output);
	buf_deinit(&s->errors);
}
