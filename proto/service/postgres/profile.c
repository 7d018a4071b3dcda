/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/profile.h"

#include <string.h>
#include <strings.h>

const struct pg_local_settings pg_local_settings[] = {
	{"Paths",
		"*_file *_directory *_directories *_dir krb_server_keyfile dynamic_library_path extension_control_path "
		"extension_destdir ssl_passphrase_*"},
	{"Addresses and names", "listen_addresses port unix_socket_* cluster_name bonjour_name"},
	{"Memory", "*_mem *_buffers *_memory_type effective_cache_size huge_page* max_stack_depth "
		   "min_dynamic_shared_memory vacuum_buffer_usage_limit"},
	{"CPUs and disks", "max_parallel_* io_* *_io_concurrency *_wal_size *_keep_size"},
	{"Where the log goes", "log_destination log_filename log_rotation_* logging_collector syslog_*"},
	{"Used only by a standby", "primary_* recovery_* restore_command archive_cleanup_command hot_standby_feedback "
				   "max_standby_*"},
	{"Set by the service", "synchronous_standby_names synchronized_standby_slots restart_after_crash"},
	{"Set by each session", "application_name transaction_isolation transaction_read_only transaction_deferrable"},
	{0},
};

static bool matches(const char *pattern, size_t len, const char *name)
{
	size_t name_len = strlen(name);

	if (pattern[0] == '*')
		return name_len >= len && strncasecmp(name + name_len - (len - 1), pattern + 1, len - 1) == 0;
	if (pattern[len - 1] == '*')
		return strncasecmp(name, pattern, len - 1) == 0;
	return name_len == len && strncasecmp(name, pattern, len) == 0;
}

static bool is_listed(const char *patterns, const char *name)
{
	for (size_t len; *(patterns += strspn(patterns, ", ")); patterns += len) {
		len = strcspn(patterns, ", ");
		if (matches(patterns, len, name))
			return true;
	}
	return false;
}

enum pg_scope pg_classify_setting(const char *name, bool is_text)
{
	/* It belongs to an extension or an application, so its name says nothing about its purpose. */
	if (strchr(name, '.'))
		return is_text ? PG_SCOPE_SECRET : PG_SCOPE_SHARED;
	for (const struct pg_local_settings *l = pg_local_settings; l->names; l++)
		if (is_listed(l->names, name))
			return PG_SCOPE_LOCAL;
	return is_listed("*_command", name) ? PG_SCOPE_SECRET : PG_SCOPE_SHARED;
}
