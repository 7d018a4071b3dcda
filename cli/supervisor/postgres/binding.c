/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/binding.h"

#include <dirent.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/local/service_file.h"
#include "cli/supervisor/postgres/postgres.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/lease/wire.h"

#define IN_USE "%s belongs to the service '%.*s'; remove that service from this server first"

/* Empty if there is none. */
static void read_binding(struct pg_server *s, char ret[LEASE_NAME_SIZE])
{
	ret[0] = '\0';
	if (pg_read_file(s, s->statedir, PG_SERVICE_FILE, &s->output))
		(void)text_copy(ret, LEASE_NAME_SIZE, buf_bytes(&s->output));
}

/* The service may have been given another directory since. A summary that was cut does not prove that. */
static bool may_use_directory(const struct view_resources *resources, const char *datadir)
{
	view_each_resource (resources, r) {
		if (r->kind != DEFINITION_POSTGRES)
			continue;
		if (r->argument[0] != '/') /* the working directory of its supervisor is unknown */
			continue;
		if (pg_is_same_file(r->argument, datadir))
			return true;
	}
	return resources->is_cut;
}

/* A candidate that has stopped counts too, because each one looks so after a restart of p2posd. */
static bool refuse_other_service(struct pg_node *n, const struct view_services *services)
{
	struct pg_server *s = &n->server;
	const struct view_service *other;
	char name[LEASE_NAME_SIZE];

	read_binding(s, name);
	other = strcmp(name, n->service) != 0 ? view_find_service(services, name) : NULL;
	if (!other)
		return true;
	if (!other->self)
		return true;
	if (!may_use_directory(&other->self->resources, s->datadir))
		return true;
	return pg_fail(s, IN_USE, s->datadir, (int)strlen(name), name);
}

bool pg_bind_directory(struct pg_node *n)
{
	struct view_services services = {0};
	struct pg_server *s = &n->server;
	char name[LEASE_NAME_SIZE];
	int lock;
	bool ok;

	read_binding(s, name);
	if (strcmp(name, n->service) == 0)
		return true;
	lock = pg_lock(n, "lock");
	if (lock < 0)
		return false;
	ok = pg_list_services(n, &services) && refuse_other_service(n, &services) &&
	     pg_write_file(s, s->statedir, PG_SERVICE_FILE, bytes_str(n->service));
	view_services_deinit(&services);
	close(lock);
	return ok;
}

bool pg_may_be_managed(struct pg_node *n)
{
	struct view_services services = {0};
	const struct view_service *service;
	char name[LEASE_NAME_SIZE];
	bool has_candidate;

	if (pg_is_primary_running(n))
		return true;
	read_binding(&n->server, name);
	if (!name[0])
		return false;
	if (!pg_list_services(n, &services))
		return true;
	service = view_find_service(&services, name);
	has_candidate = service && service->self;
	view_services_deinit(&services);
	return has_candidate;
}

/* ---- service add and remove ---- */

static bool defines_directory(const char *file, const char *datadir)
{
	char error[SERVICE_FILE_ERROR_SIZE];
	struct definition d = {0};
	bool is_found = false;

	if (service_file_read(file, &d, error))
		return false;
	for (const struct definition_resource *r = d.resources; r < d.resources + d.resource_count; r++)
		is_found |= r->kind == DEFINITION_POSTGRES && pg_is_same_file(r->argument, datadir);
	definition_deinit(&d);
	return is_found;
}

/* The supervisor of the other service may not have started yet. */
static bool refuse_other_file(struct pg_server *s, const char *own_file, const char *datadir)
{
	const char *own_name = basename(own_file);
	struct pg_path folder;
	bool ok = true;
	DIR *dir;

	(void)snprintf(folder.text, PATH_MAX, "%.*s.", (int)(own_name - own_file), own_file);
	dir = opendir(folder.text);
	for (const struct dirent *e; dir && ok && (e = readdir(dir));) {
		if (strcmp(e->d_name, own_name) == 0 || fnmatch("*.json", e->d_name, FNM_PERIOD) != 0)
			continue;
		if (defines_directory(pg_path_in(folder.text, e->d_name).text, datadir))
			ok = pg_fail(s, IN_USE, datadir, (int)(strlen(e->d_name) - strlen(".json")), e->d_name);
	}
	if (dir)
		(void)closedir(dir);
	return ok;
}

int postgres_check_unused(struct cli *c, const char *datadir, const char *service, const char *file)
{
	struct pg_node n = {.c = c, .service = service};
	struct view_services services = {0};
	bool ok = refuse_other_file(&n.server, file, datadir);

	/* Without p2posd, the driver makes this check later. */
	if (ok && pg_server_enter(&n.server, datadir) && pg_list_services(&n, &services))
		ok = refuse_other_service(&n, &services);
	view_services_deinit(&services);
	pg_server_close(&n.server);
	return ok ? CLI_OK : out_fail(c, CLI_CONFIG, NULL, "--postgres: %s", n.server.error);
}

int postgres_mark_outsider(struct cli *c, const char *datadir)
{
	struct pg_server s;
	bool ok = pg_server_enter(&s, datadir) && pg_create_statedir(&s) &&
		  pg_write_file(&s, s.statedir, PG_LEFT_FILE, bytes_str(""));

	pg_server_close(&s);
	return ok ? CLI_OK : out_fail(c, CLI_CANTCREAT, NULL, "--postgres: %s", s.error);
}

void postgres_remove_leftovers(struct cli *c, const char *datadir, const char *service)
{
	char name[LEASE_NAME_SIZE] = "";
	struct pg_server s;

	if (pg_server_enter(&s, datadir) && pg_has_file(s.datadir, "PG_VERSION"))
		read_binding(&s, name);
	if (strcmp(name, service) == 0 && !pg_write_file(&s, s.statedir, PG_LEFT_FILE, bytes_str("")))
		out_note(c, "warning: %s", s.error);
	if (strcmp(name, service) == 0 && !pg_write_setting(&s, PG_CRASH_SETTING, NULL))
		out_note(c, "warning: cannot reset " PG_CRASH_SETTING ": %s", s.error);
	pg_server_close(&s);
}
