/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/addresses.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/postgres/replication/access.h"
#include "cli/supervisor/postgres/replication/identity.h"
#include "proto/base/text.h"
#include "proto/multi/maddr.h"

#define FILE_NAME   "addresses"
#define CHOICES_MAX 16   /* further addresses of a node are not tried */
#define TROUBLE_MS  2000 /* before a search, so that an ordinary failover causes none */
#define RETRY_MS    5000
#define SEARCH_MS   (INT64_C(2) * (CHOICES_MAX + 1) * PG_QUERY_MS)

#define each_entry(a, e) for (__typeof__(&(a)->at[0]) e = (a)->at; e < (a)->at + PG_ADDRESSES_MAX; e++)

/* ---- the address in use ---- */

static const struct view_candidate *find_candidate(const struct pg_node *n, const struct pg_name *name)
{
	view_each_candidate (&n->view, candidate)
		if (strcmp(pg_name_of_peer(candidate->peer_id).text, name->text) == 0)
			return candidate;
	return NULL;
}

const char *pg_find_named_address(const struct view_candidate *candidate)
{
	const char *host = view_find_detail(candidate, PG_HOST_KEY);

	return pg_is_host(host) ? host : NULL;
}

/* p2posd does not advertise a virtual IP, but an operator may have told it to dial one. */
static bool is_virtual(const struct view_service *service, const char *ip)
{
	view_each_candidate (service, candidate)
		if (view_has_address(&candidate->resources, ip))
			return true;
	return false;
}

const char *pg_find_address(const struct pg_node *n, const struct pg_name *name)
{
	const struct view_candidate *candidate = find_candidate(n, name);
	const char *named;

	if (!candidate || candidate->is_self || !candidate->is_online)
		return NULL;
	each_entry (&n->addresses, e)
		if (e->host[0] && pg_name_eq(&e->name, name))
			return e->host;
	named = pg_find_named_address(candidate);
	if (named)
		return named;
	if (!pg_is_host(candidate->address) || is_virtual(&n->view, candidate->address))
		return NULL;
	return candidate->address;
}

/* ---- the file ---- */

void pg_load_addresses(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	char *rest;

	if (n->addresses.is_loaded)
		return;
	n->addresses.is_loaded = true;
	if (!pg_read_file(s, s->statedir, FILE_NAME, &s->output) || s->output.len == 0)
		return;
	rest = (char *)buf_cstr(&s->output);
	each_entry (&n->addresses, e) {
		const char *name = strsep(&rest, " "), *ip = strsep(&rest, "\n");

		if (!pg_is_host(ip))
			return;
		(void)text_copy(e->name.text, sizeof(e->name.text), bytes_str(name));
		(void)text_copy(e->host, sizeof(e->host), bytes_str(ip));
	}
}

/* After a failure, the next driver searches again. */
static void save_addresses(struct pg_node *n)
{
	struct buf text = BUF_INIT;

	each_entry (&n->addresses, e)
		if (e->host[0])
			(void)buf_printf(&text, "%s %s\n", e->name.text, e->host);
	(void)pg_write_file(&n->server, n->server.statedir, FILE_NAME, buf_bytes(&text));
	buf_deinit(&text);
}

/* ---- the search ---- */

struct search {
	struct pg_server *server;
	struct pg_name name;
	uint32_t port;
	char choices[CHOICES_MAX][PG_HOST_SIZE];
	size_t count;
};

static void add_choice(struct search *x, const struct view_services *services, const char *ip)
{
	if (!pg_is_host(ip) || x->count == CHOICES_MAX)
		return;
	for (size_t i = 0; i < x->count; i++)
		if (strcmp(x->choices[i], ip) == 0)
			return;
	for (size_t i = 0; i < services->count; i++)
		if (is_virtual(&services->at[i], ip))
			return;
	x->count += text_copy(x->choices[x->count], PG_HOST_SIZE, bytes_str(ip));
}

/* Returns NULL for the address of a relay, and for a name. */
static const char *print_ip(const char *multiaddress, char to[INET6_ADDRSTRLEN])
{
	struct maddr_ip ip;
	struct maddr a;

	if (maddr_parse(bytes_str(multiaddress), &a) || maddr_to_ip(&a, &ip))
		return NULL;
	return inet_ntop(ip.family == 4 ? AF_INET : AF_INET6, ip.ip, to, INET6_ADDRSTRLEN);
}

static void list_choices(struct pg_node *n, const struct view_candidate *candidate, const char *kept, struct search *x)
{
	struct view_member_details member = {0};
	struct view_services services = {0};
	char ip[INET6_ADDRSTRLEN];
	const char *address;

	if (pg_list_services(n, &services) && pg_load_member(n, candidate->peer_id, &member)) {
		add_choice(x, &services, pg_find_named_address(candidate));
		add_choice(x, &services, kept);
		add_choice(x, &services, candidate->address);
		for (size_t i = 0; (address = view_find_member_address(&member, i)); i++)
			add_choice(x, &services, print_ip(address, ip));
	}
	view_member_details_deinit(&member);
	view_services_deinit(&services);
}

/* Several servers can have the same address, such as that of a container bridge. */
static bool reaches_copy(const struct search *x, const char *ip)
{
	return pg_query_remote(x->server, ip, x->port, "replication=true", "IDENTIFY_SYSTEM") &&
	       pg_has_remote_identity(x->server, ip, x->port, &x->name);
}

/* Runs in the child, and prints the address. */
static int run_search(const void *arg)
{
	const struct search *x = arg;

	for (size_t i = 0; i < x->count; i++) {
		if (!reaches_copy(x, x->choices[i]))
			continue;
		/* The first may have failed only because the server was restarting. */
		(void)dprintf(STDOUT_FILENO, "%s", x->choices[i > 0 && reaches_copy(x, x->choices[0]) ? 0 : i]);
		return 0;
	}
	return 1;
}

static void begin_search(struct pg_node *n, const struct view_candidate *candidate, struct pg_address *e, uint32_t port)
{
	struct search x = {&n->server, e->name, .port = port};
	struct pg_addresses *a = &n->addresses;

	list_choices(n, candidate, e->host, &x);
	(void)text_copy(e->seen, sizeof(e->seen), bytes_str(candidate->address ? candidate->address : ""));
	a->searched = e;
	a->child = CHILD_INIT;
	child_start(&a->child, &(struct child_opts){.function = run_search, .arg = &x, .timeout_ms = SEARCH_MS});
}

static void finish_search(struct pg_node *n)
{
	struct pg_addresses *a = &n->addresses;
	struct pg_address *e = a->searched;
	const struct view_candidate *candidate = find_candidate(n, &e->name);

	e->is_confirmed = a->child.result.code == 0;
	e->due_ms = cli_clock_ms() + RETRY_MS;
	if (candidate && e->is_confirmed && strcmp(e->host, a->child.result.output) != 0) {
		(void)text_copy(e->host, sizeof(e->host), bytes_str(a->child.result.output));
		save_addresses(n);
		(void)dprintf(STDERR_FILENO, "the replication address of %s is %s\n", view_name_candidate(candidate),
			e->host);
	}
	child_cancel(&a->child);
	a->searched = NULL;
}

/* A new name takes an entry that belongs to no candidate. Returns NULL if there is none. */
static struct pg_address *claim_entry(struct pg_node *n, struct pg_name name)
{
	each_entry (&n->addresses, e)
		if (pg_name_eq(&e->name, &name))
			return e;
	each_entry (&n->addresses, e)
		if (!find_candidate(n, &e->name)) {
			*e = (struct pg_address){.name = name};
			return e;
		}
	return NULL;
}

static bool needs_search(const struct pg_node *n, const struct view_candidate *candidate, const struct pg_address *e,
	enum pg_state state, const struct pg_status *status)
{
	const char *named = pg_find_named_address(candidate);

	if (!e->is_confirmed)
		return true;
	if (named && strcmp(named, e->host) != 0)
		return true;
	/* The server may have been renumbered, and another copy may have its old address. */
	if (candidate->address && strcmp(candidate->address, e->seen) != 0)
		return true;
	if (pg_status_is_unreachable(status, candidate->peer_id))
		return true;
	return state != PG_FOLLOWING && n->last && pg_name_eq(&n->last->primary, &e->name);
}

/* Returns 0 unless the copy's server runs. */
static uint32_t find_port(const struct pg_node *n, const struct view_candidate *candidate)
{
	struct pg_status status;

	if (!pg_read_other_status(candidate, &status))
		return 0;
	if (status.role != PG_STATUS_PRIMARY && status.role != PG_STATUS_STANDBY)
		return 0;
	return n->last ? status.port : 0; /* no copy has an identity before the first record */
}

void pg_maintain_addresses(struct pg_node *n, enum pg_state state, const struct pg_status *status)
{
	const struct view_candidate *next = NULL;
	struct pg_address *oldest = NULL;
	int64_t now_ms = cli_clock_ms();

	/* A takeover and a stop must not wait for this. */
	if (state == PG_UNMANAGED || (state >= PG_PREPARING && state != PG_PRIMARY))
		return;
	if (n->addresses.searched && child_step(&n->addresses.child))
		finish_search(n);
	if (n->addresses.searched)
		return;
	view_each_candidate (&n->view, candidate) {
		bool is_wanted = find_port(n, candidate) != 0;
		struct pg_address *e = is_wanted ? claim_entry(n, pg_name_of_peer(candidate->peer_id)) : NULL;

		if (!e)
			continue;
		if (!needs_search(n, candidate, e, state, status))
			e->due_ms = now_ms + TROUBLE_MS;
		if (e->due_ms > now_ms)
			continue;
		if (!oldest || e->due_ms < oldest->due_ms || (e->due_ms == oldest->due_ms && candidate->is_holder)) {
			oldest = e;
			next = candidate;
		}
	}
	if (next)
		begin_search(n, next, oldest, find_port(n, next));
}
