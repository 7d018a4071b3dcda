/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/prerequisites.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/service/postgres/profile.h"
#include "proto/service/postgres/rules.h"

#define RELOAD(assignment)  "ALTER SYSTEM SET " assignment "; SELECT pg_reload_conf();"
#define RESTART(assignment) "ALTER SYSTEM SET " assignment "; then restart PostgreSQL"
#define SEPARATORS          ", \t\""
/* The rest of a row that `setup` applies. `how` is RELOAD or RESTART. */
#define SETTING(how, name, text, check) how(name " = " text), name, check, .remedy = PG_REMEDY_##how, .value = (text)

/* ---- values ---- */

/* PostgreSQL accepts any prefix of "true" and "yes". */
static bool is_on(const struct pg_site *site, const char *value)
{
	(void)site;
	return strcasecmp(value, "on") == 0 || strspn(value, "1tTyY") > 0;
}

static bool is_off(const struct pg_site *site, const char *value)
{
	return !is_on(site, value);
}

static bool is_zero(const struct pg_site *site, const char *value)
{
	(void)site;
	return strtod(value, NULL) <= 0;
}

static bool is_positive(const struct pg_site *site, const char *value)
{
	return !is_zero(site, value);
}

static bool is_empty(const struct pg_site *site, const char *value)
{
	(void)site;
	return value[0] == '\0';
}

static bool is_ours(const struct pg_site *site, const char *value)
{
	return is_empty(site, value) || strstr(value, PG_NAME_PREFIX);
}

static bool waits_for_flush(const struct pg_site *site, const char *value)
{
	if (!site->is_synchronous)
		return true;
	return is_on(site, value) || strcasecmp(value, "remote_apply") == 0;
}

static bool names_no_standby(const struct pg_site *site, const char *value)
{
	return site->is_synchronous || is_ours(site, value);
}

static bool logs_hints(const struct pg_site *site, const char *value)
{
	return site->has_checksums || is_on(site, value);
}

static bool allows_standbys(const struct pg_site *site, const char *value)
{
	(void)site;
	return strcasecmp(value, "minimal") != 0;
}

static bool is_logical(const struct pg_site *site, const char *value)
{
	(void)site;
	return strcasecmp(value, "logical") == 0;
}

static bool is_archiving(const struct pg_site *site, const char *value)
{
	return is_on(site, value) || strcasecmp(value, "always") == 0;
}

/* One for each other copy, and one for the checks. */
static bool has_senders(const struct pg_site *site, const char *value)
{
	return strtoul(value, NULL, 0) >= site->copy_count;
}

static bool is_conninfo(const struct pg_site *site, const char *value)
{
	struct buf conninfo = BUF_SECRET(0);
	bool is_valid = pg_conninfo_redirect(&conninfo, NULL, value, "localhost", 1, "p2pos") == 0;

	buf_deinit(&conninfo);
	return is_valid && !is_empty(site, value);
}

/* Takes the next entry from a list. It is empty at the end. */
static struct bytes take_entry(const char **list)
{
	const char *entry = *list + strspn(*list, SEPARATORS);
	size_t len = strcspn(entry, SEPARATORS);

	*list = entry + len;
	return bytes_of(entry, len);
}

static bool listens_on_network(const struct pg_site *site, const char *list)
{
	(void)site;
	for (struct bytes entry = take_entry(&list); entry.len; entry = take_entry(&list))
		if (!bytes_eq(entry, bytes_str("localhost")))
			return true;
	return false;
}

bool pg_is_loopback_only(const char *list)
{
	for (struct bytes entry = take_entry(&list); entry.len; entry = take_entry(&list))
		if (!bytes_eq(entry, bytes_str("localhost")) && !bytes_eq(entry, bytes_str("::1")) &&
			!bytes_starts(entry, bytes_str("127.")))
			return false;
	return true;
}

/* PostgreSQL opens its sockets when it starts, which is before the address arrives. */
static bool listens_on(const struct pg_virtual_ip *ip, const char *list)
{
	struct bytes address = bytes_of(ip->text, strcspn(ip->text, "/@"));
	const char *wildcard = memchr(address.at, ':', address.len) ? "::" : "0.0.0.0";

	for (struct bytes entry = take_entry(&list); entry.len; entry = take_entry(&list)) {
		if (bytes_eq(entry, bytes_str("*")) || bytes_eq(entry, bytes_str(wildcard)))
			return true;
		if (ip->is_bindable && bytes_eq(entry, address))
			return true;
	}
	return false;
}

static bool listens_on_virtual_ips(const struct pg_site *site, const char *list)
{
	for (size_t i = 0; i < site->ip_count; i++)
		if (!listens_on(&site->ips[i], list))
			return false;
	return true;
}

/* ---- the table ---- */

static const struct pg_prerequisite table[PG_NEEDS] = {
	[PG_NEED_COMMIT] = {.effect = PG_EFFECT_WARNING,
		"synchronous_commit does not wait for a standby's disk, so a failover can lose commits",
		SETTING(RELOAD, "synchronous_commit", "on", waits_for_flush)},
	[PG_NEED_ROLE_COMMIT] = {.effect = PG_EFFECT_WARNING,
		"a role or database lowers synchronous_commit, so a failover can lose its commits",
		"find it with \\drds in psql, reset it with ALTER ROLE or ALTER DATABASE, and reconnect its sessions",
		.accepts = waits_for_flush, .may_be_intended = true},
	[PG_NEED_REPLIES] = {.effect = PG_EFFECT_WARNING,
		"wal_receiver_status_interval is 0, so a standby does not confirm the WAL that it receives",
		SETTING(RELOAD, "wal_receiver_status_interval", "'10s'", is_positive)},
	[PG_NEED_NO_NAMES] = {.effect = PG_EFFECT_NO_MOVE,
		"synchronous_standby_names is set, but the service renames the standbys",
		"leave out --synchronous=0, or " RELOAD("synchronous_standby_names = ''"),
		"synchronous_standby_names",
		names_no_standby},
	[PG_NEED_FSYNC] = {.effect = PG_EFFECT_WARNING,
		"fsync is off, so a power cut can corrupt this copy and lose commits",
		RELOAD("fsync = on"), "fsync", is_on, .may_be_intended = true},
	[PG_NEED_HINTS] = {.effect = PG_EFFECT_WARNING, "pg_rewind needs wal_log_hints or data checksums",
		SETTING(RESTART, "wal_log_hints", "on", logs_hints)},
	[PG_NEED_FULL_PAGES] = {.effect = PG_EFFECT_WARNING, "full_page_writes is off, and pg_rewind needs it",
		SETTING(RELOAD, "full_page_writes", "on", is_on)},
	[PG_NEED_KEPT_WAL] = {.effect = PG_EFFECT_WARNING,
		"wal_keep_size is 0, so the WAL that a standby or pg_rewind needs may be removed",
		SETTING(RELOAD, "wal_keep_size", "'1GB'", is_positive)},
	[PG_NEED_WAL_LEVEL] = {.effect = PG_EFFECT_NO_MOVE, "wal_level is minimal, which allows no standby",
		SETTING(RESTART, "wal_level", "replica", allows_standbys)},
	[PG_NEED_SENDERS] = {.effect = PG_EFFECT_WARNING, "max_wal_senders is lower than the number of copies",
		SETTING(RESTART, "max_wal_senders", "20", has_senders)},
	[PG_NEED_HOT_STANDBY] = {.effect = PG_EFFECT_WARNING,
		"hot_standby is off, so a standby cannot report its position",
		SETTING(RESTART, "hot_standby", "on", is_on)},
	[PG_NEED_NO_DELAY] = {.effect = PG_EFFECT_NO_MOVE, "recovery_min_apply_delay makes this copy a delayed standby",
		RELOAD("recovery_min_apply_delay = 0"), "recovery_min_apply_delay", is_zero},
	[PG_NEED_NO_TRIGGER] = {.effect = PG_EFFECT_WARNING,
		"promote_trigger_file can promote a standby without the lease",
		RELOAD("promote_trigger_file = ''"), "promote_trigger_file", is_empty, .may_be_intended = true},
	[PG_NEED_NO_SLOT_NAME] = {.effect = PG_EFFECT_WARNING,
		"primary_slot_name is set, but that slot does not move to a new primary",
		RELOAD("primary_slot_name = ''") " then drop that slot on the primary, or it keeps WAL",
		"primary_slot_name",
		is_ours},
	[PG_NEED_CONNINFO] = {.effect = PG_EFFECT_WARNING,
		"primary_conninfo must name the replication user as keyword=value pairs, on the primary too",
		RELOAD("primary_conninfo = 'user=USER'") " and put the password into ~/.pgpass of OWNER",
		"primary_conninfo",
		is_conninfo,
		.remedy = PG_REMEDY_STEP},
	[PG_NEED_LISTEN] = {.effect = PG_EFFECT_WARNING,
		"PostgreSQL does not listen on an address that the other servers can reach",
		SETTING(RESTART, "listen_addresses", "'*'", listens_on_network)},
	[PG_NEED_VIRTUAL_IP] = {.effect = PG_EFFECT_LAST_RESORT, "listen_addresses does not cover the virtual IP",
		RESTART("listen_addresses = '*'"), "listen_addresses", listens_on_virtual_ips, .may_be_intended = true},
	[PG_NEED_LOGIN] = {.effect = PG_EFFECT_NO_MOVE, "the service cannot log in to the local server as a superuser",
		"make OWNER a superuser, and begin pg_hba.conf with: local all OWNER peer"},
	[PG_NEED_VALID_FILES] = {.effect = PG_EFFECT_WARNING,
		"a configuration file has an error, so PostgreSQL could not restart",
		"correct the line that has an error in the view pg_file_settings or pg_hba_file_rules"},
	[PG_NEED_MANUAL_START] = {.effect = PG_EFFECT_WARNING,
		"PostgreSQL starts at boot or cannot be started, because start.conf is not 'manual'",
		"echo manual > /etc/postgresql/VERSION/CLUSTER/start.conf && systemctl daemon-reload",
		.remedy = PG_REMEDY_STEP},
	[PG_NEED_REPLICATION] = {.effect = PG_EFFECT_NO_MOVE, "a new replication connection to this copy fails",
		"check the firewall and the password, and add to pg_hba.conf on every server: "
		"host replication USER SUBNET scram-sha-256",
		.remedy = PG_REMEDY_STEP},
	[PG_NEED_REWIND_LOGIN] = {.effect = PG_EFFECT_WARNING,
		"pg_rewind cannot connect to the database postgres on every server",
		"add to pg_hba.conf on every server: host postgres USER SUBNET scram-sha-256",
		.remedy = PG_REMEDY_STEP},
	[PG_NEED_REWIND_GRANT] = {.effect = PG_EFFECT_WARNING,
		"the user of primary_conninfo may not call the functions that pg_rewind needs",
		"on the primary, in the database postgres: GRANT EXECUTE ON FUNCTION " PG_REWIND_FUNCTIONS " TO USER;",
		.remedy = PG_REMEDY_STEP},
	[PG_NEED_REWIND_FILES] = {.effect = PG_EFFECT_WARNING, "a file in the data directory would make pg_rewind fail",
		"find it: p2posctl service postgres verify DATADIR"},
	[PG_NEED_SAME_PORT] = {.effect = PG_EFFECT_LAST_RESORT,
		"port is not the one that the clients of the virtual IP use",
		"set the same port on every server; then restart PostgreSQL", .may_be_intended = true},
	[PG_NEED_SAME_RULES] = {.effect = PG_EFFECT_LAST_RESORT,
		"pg_hba.conf has other rules for clients than on the primary",
		"put the same host lines into pg_hba.conf on every server, and reload"},
	[PG_NEED_SSL] = {.effect = PG_EFFECT_LAST_RESORT, "ssl is off, but on for the clients of the primary",
		"install a certificate; " RELOAD("ssl = on"), "ssl", is_on, .is_relative = true},
	[PG_NEED_LOGICAL] = {.effect = PG_EFFECT_WARNING,
		"wal_level is lower than on the primary, so subscribers would stop",
		RESTART("wal_level = logical"), "wal_level", is_logical, .is_relative = true},
	[PG_NEED_ARCHIVING] = {.effect = PG_EFFECT_WARNING,
		"archive_mode is off, so the primary's WAL archive would end",
		RESTART("archive_mode = on"), "archive_mode", is_archiving, .is_relative = true},
	[PG_NEED_SLOTS] = {.effect = PG_EFFECT_LAST_RESORT,
		"the logical failover slots of the primary are not synchronized",
		"let the subscribers read some changes; set sync_replication_slots and hot_standby_feedback, "
		"and dbname in primary_conninfo"},
	[PG_NEED_CONNECTIONS] = {.effect = PG_EFFECT_WARNING,
		"another copy refuses a new connection, because all are in use",
		"close unused sessions, or raise max_connections or max_wal_senders"},
	[PG_NEED_FREE_SENDER] = {.effect = PG_EFFECT_NO_MOVE,
		"this copy has no free connection for replication",
		"close unused replication connections, or raise max_wal_senders"},
	[PG_NEED_SAME_FILES] = {.effect = PG_EFFECT_LAST_RESORT,
		"an extension, library or locale of the primary is missing or too old",
		"install the primary's packages and locales on this server"},
	[PG_NEED_FILES] = {.effect = PG_EFFECT_WARNING,
		"an extension, library or locale that a database uses is missing or too old",
		"install it on every server, or drop the extension, function or setting that names it"},
	[PG_NEED_PRELOAD] = {.effect = PG_EFFECT_LAST_RESORT,
		"the library of an extension is preloaded on another copy, but not on this one",
		"copy shared_preload_libraries and session_preload_libraries from that server; then restart "
		"PostgreSQL"},
	[PG_NEED_WRITABLE] = {.effect = PG_EFFECT_LAST_RESORT,
		"default_transaction_read_only is on, but off on another copy",
		RELOAD("default_transaction_read_only = off"),
		"default_transaction_read_only",
		is_off,
		.is_relative = true},
	[PG_NEED_COMMIT_TIMES] = {.effect = PG_EFFECT_WARNING,
		"track_commit_timestamp is off, but on for the clients of the primary",
		RESTART("track_commit_timestamp = on"),
		"track_commit_timestamp",
		is_on,
		.is_relative = true},
	[PG_NEED_SAME_SETTINGS] = {.effect = PG_EFFECT_WARNING,
		"the configuration differs from the primary's",
		"make it equal, and reload or restart PostgreSQL; or list all names that may differ, on the primary: "
		"ALTER DATABASE postgres SET " PG_ACCEPT_SETTING " = 'NAME, NAME';"},
	[PG_NEED_DATABASES] = {.effect = PG_EFFECT_WARNING,
		"the service cannot check the extensions of every database",
		"correct the error in the supervisor's log; the login needs in pg_hba.conf: local all OWNER peer"},
	[PG_NEED_COLLATIONS] = {.effect = PG_EFFECT_LAST_RESORT,
		"the indexes of a database were built with another collation version than this server has",
		"install the same glibc and ICU on every server; after a change, REINDEX on the primary, and run "
		"ALTER DATABASE NAME REFRESH COLLATION VERSION or ALTER COLLATION NAME REFRESH VERSION",
		.may_be_intended = true},
	[PG_NEED_PASSWORD] = {.effect = PG_EFFECT_WARNING,
		"the other copies refuse this copy's replication password",
		"correct it on this server, in the database owner's ~/.pgpass or in primary_conninfo"},
	[PG_NEED_NO_OLD_SLOT] = {.effect = PG_EFFECT_WARNING,
		"an unused physical replication slot keeps more than 64 MB of WAL",
		"find it in the view pg_replication_slots, and run: SELECT pg_drop_replication_slot('NAME');",
		.may_be_intended = true},
	[PG_NEED_LOGGED] = {.effect = PG_EFFECT_WARNING,
		"unlogged tables have rows, which are lost in every move or failover",
		"find them with \\dt+ in psql, and run: ALTER TABLE NAME SET LOGGED; or accept the loss: "
		"ALTER DATABASE postgres SET " PG_ACCEPT_SETTING " = '" PG_UNLOGGED "';",
		.may_be_intended = true},
	[PG_NEED_OWN_LIMITS] = {.effect = PG_EFFECT_NO_MOVE,
		"a restart as the primary would lower max_connections or a similar limit, which is too low in the files",
		"copy these values to postgresql.conf, and reload: SELECT name || ' = ' || setting FROM pg_settings "
		"WHERE source = 'command line' AND name ~ '^max_'; to lower a limit, restart the primary first",
		.may_be_intended = true},
	[PG_NEED_START] = {.effect = PG_EFFECT_WARNING,
		"a library, certificate or key cannot be loaded, so PostgreSQL could not restart",
		"correct shared_preload_libraries or the TLS file that the supervisor's log names, and reload"},
	[PG_NEED_STANDBY_LIMITS] = {.effect = PG_EFFECT_WARNING,
		"a restart would raise max_connections or a similar limit above that of a standby",
		"raise it on the standbys and restart them; then restart the primary"},
};

const struct pg_prerequisite *pg_prerequisite(enum pg_need need)
{
	assert(need < PG_NEEDS);
	return &table[need];
}

const char *pg_advise_setup(enum pg_need need)
{
	if (pg_prerequisite(need)->remedy == PG_REMEDY_BY_HAND)
		return "";
	return " (or run: p2posctl service postgres setup DATADIR)";
}

/* ---- results ---- */

void pg_check_setting(struct pg_checks *c, const struct pg_site *site, const char *name, const char *value)
{
	for (enum pg_need need = 0; need < PG_NEEDS; need++) {
		const struct pg_prerequisite *p = &table[need];

		if (!p->setting || strcmp(p->setting, name) != 0)
			continue;
		if (p->accepts(site, value))
			continue;
		if (p->is_relative)
			c->absent |= PG_BIT(need);
		else
			c->unmet |= PG_BIT(need);
	}
}

uint64_t pg_compare_checks(const struct pg_checks *standby, const struct pg_checks *primary)
{
	uint64_t unmet = standby->absent & ~primary->absent;

	if (!standby->is_known || !primary->is_known)
		return 0;
	if (primary->slots && standby->slots != primary->slots)
		unmet |= PG_BIT(PG_NEED_SLOTS);
	return unmet;
}

uint64_t pg_select_unmet(uint64_t unmet, enum pg_effect effect)
{
	for (enum pg_need need = 0; need < PG_NEEDS; need++)
		if (table[need].effect < effect)
			unmet &= ~PG_BIT(need);
	return unmet;
}

uint64_t pg_select_unfit(uint64_t unmet, const struct pg_checks *primary)
{
	uint64_t shared = primary->is_known ? primary->unmet : unmet;

	return pg_select_unmet(unmet, PG_EFFECT_NO_MOVE) & ~pg_select_unmet(shared, PG_EFFECT_LAST_RESORT);
}

const char *pg_describe_unmet(uint64_t unmet)
{
	for (enum pg_need need = 0; need < PG_NEEDS; need++)
		if (unmet & PG_BIT(need))
			return table[need].problem;
	return NULL;
}
