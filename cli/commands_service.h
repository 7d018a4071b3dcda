/* SPDX-License-Identifier: Apache-2.0 */
/* commands_service.h: the options of the commands that the supervisor runs, for its table and that in commands.c.
 * Except for --dir, OPTS_SERVICE derives from the table in proto/service/definition/definition_options.h. */
#ifndef P2POS_CLI_COMMANDS_SERVICE_H
#define P2POS_CLI_COMMANDS_SERVICE_H

#include "proto/service/definition/definition_options.h"

#define OPT_SERVICE_DIR {"dir", "DIR", "use DIR instead of /etc/p2pos/services, without systemd", 0, false}

#define OPT_PREFIX_ANY            ""
#define OPT_PREFIX_COMMAND        ""
#define OPT_PREFIX_HOOK           ""
#define OPT_PREFIX_POSTGRES       "PostgreSQL: "
#define OPT_SUFFIX_NO_DEFAULT     ""
#define OPT_SUFFIX_DEFAULT(text)  " (default " text ")"
#define OPT_SUFFIX_COMPUTED(text) " (default " text ")"
#define OPT_REPEATS_TEXTS         true
#define OPT_REPEATS_TEXT          false
#define OPT_REPEATS_BOOL          false
#define OPT_REPEATS_NUMBER        false
#define OPT_REPEATS_DURATION      false
#define OPT_REPEATS_SIZE          false

#define OPT_OF_RESOURCE(id, flag, argument, repeats, help) {flag, argument, help, 0, repeats},
#define OPT_OF_FIELD(flag, key, member, type, min, max, argument, fallback, scope, effect, needs, help)                \
	{flag, argument, OPT_PREFIX_##needs help OPT_SUFFIX_##fallback, 0, OPT_REPEATS_##type},

#define OPTS_SERVICE DEFINITION_RESOURCE_OPTIONS(OPT_OF_RESOURCE) DEFINITION_OPTIONS(OPT_OF_FIELD) OPT_SERVICE_DIR

#define OPTS_SERVICE_ADD                                                                                               \
	OPTS_SERVICE,                                                                                                  \
	{"disable-units", NULL, "disable the units that would start at boot, without asking", 0, false},               \
	{                                                                                                              \
		"dry-run", NULL, "validate, and show what would change", 0, false                                      \
	}
#define OPTS_SERVICE_REMOVE                                                                                            \
	OPT_SERVICE_DIR,                                                                                               \
	{"force", NULL, "let its units start here although another server may run them", 0, false},                    \
	{                                                                                                              \
		"dry-run", NULL, "only show what would be removed, and the effect", 0, false                           \
	}
#define OPTS_SERVICE_SET                                                                                               \
	OPTS_SERVICE_ADD,                                                                                              \
	{                                                                                                              \
		"unset", "OPTION", "remove an option, or restore its default", 0, true                                 \
	}

#define OPTS_SERVICE_POSTGRES                                                                                          \
	{"network", "CIDR", "setup: admit the other servers from this subnet", 0, true},                               \
	{"address", "IP", "setup: make PostgreSQL listen on this virtual IP", 0, true},                                \
	{"password", "@FILE|-", "setup: read the replication password from here", 0, false},                           \
	{"user", "NAME", "setup: replicate as this role (default: repl)", 0, false},                                   \
	{"replace", NULL, "setup: let --from replace a database that contains data", 0, false},                        \
	{"dry-run", NULL, "setup: only show the plan", 0, false},                                                      \
	{"from", "HOST", "setup, rebuild: copy this primary (rebuild's default: that of the service)", 0, false},      \
	{"port", "PORT", "setup, rebuild: connect to this port of the primary", 0, false},                             \
	{"synchronous", "=W", "setup, verify: 0 for an asynchronous service", 0, false},                               \
	{"replication-address", "HOST", "setup, verify: connect to this server at this name or address", 0, false}

#endif
