/* SPDX-License-Identifier: Apache-2.0 */
/* commands_service.h: the options of the commands that the supervisor runs, for its table and that in commands.c.
 * Except for --dir, each of OPTS_SERVICE is a field of a service file (proto/service/definition.h). */
#ifndef P2POS_CLI_COMMANDS_SERVICE_H
#define P2POS_CLI_COMMANDS_SERVICE_H

#define OPT_SERVICE_DIR {"dir", "DIR", "use DIR instead of /etc/p2pos/services, without systemd", 0, false}

#define OPTS_SERVICE                                                                                                   \
	{"address", "CIDR", "hold a virtual IP; CIDR@IFACE names the interface", 0, true},                             \
	{"route", "ROUTE", "add a route after --address: 'default via 192.0.2.1'", 0, true},                           \
	{"unit", "UNIT", "run a systemd unit", 0, true},                                                               \
	{"ocf", "AGENT", "run an OCF agent: PROVIDER:AGENT[,KEY=VALUE...]", 0, true},                                  \
	{"postgres", "DATADIR", "run this PostgreSQL cluster as the primary", 0, false},                               \
	{"check", "CHECK", "check the service: a URL, tcp://HOST:PORT or a command", 0, true},                         \
	{"ready", "CHECK", "take over only while this check passes", 0, true},                                         \
	{"require", "CHECK", "run only while this check passes, even if no other node can", 0, true},                  \
	{"check-interval", "TIME", "time between checks (default 500ms)", 0, false},                                   \
	{"check-timeout", "TIME", "time limit of a check or of --rank (default 2s)", 0, false},                        \
	{"fall", "N", "failures in a row that fail a check (default 2)", 0, false},                                    \
	{"rise", "N", "successes in a row that restore it (default 2)", 0, false},                                     \
	{"start-timeout", "TIME", "time to start and pass the checks (default 60s)", 0, false},                        \
	{"rank", "CMD", "prefer the node on which CMD prints the highest number", 0, false},                           \
	{"priority", "N", "prefer the highest priority, 0 to 1000 (default 0)", 0, false},                             \
	{"failback", "TIME", "move to a higher priority that was ready this long", 0, false},                          \
	{"on-change", "CMD", "run CMD on this node when the holder changes", 0, false},                                \
	{"tiebreaker", "ADDRESS", "keep a virtual IP without quorum while ADDRESS answers", 0, false},                 \
	{"term", "TIME", "failover time (default 10s; 1s with only addresses)", 0, false},                             \
	{"stop-margin", "TIME", "time to stop before a lost lease expires (default 3s)", 0, false},                    \
	{"stop-timeout", "TIME", "allow the command a longer stop while the lease is held", 0, false},                 \
	{"watchdog", "DEVICE", "reset this machine if the service outlasts its lease", 0, false},                      \
	{"no-fencing", NULL, "allow --ocf without --watchdog", 0, false},                                              \
	{"synchronous", "=1", "PostgreSQL: wait for this many standbys at each commit", 0, false},                     \
	{"async-fallback", NULL, "PostgreSQL: go on committing when no standby is left", 0, false},                    \
	{"no-sync", NULL, "PostgreSQL: commits never wait for this server", 0, false},                                 \
	{"no-promote", NULL, "PostgreSQL: never promote this server", 0, false},                                       \
	{"max-lag", "SIZE", "PostgreSQL: largest lag of a new primary (default 1MiB)", 0, false},                      \
	OPT_SERVICE_DIR

#define OPTS_SERVICE_ADD                                                                                               \
	OPTS_SERVICE,                                                                                                  \
	{                                                                                                              \
		"dry-run", NULL, "validate, and show what would change", 0, false                                      \
	}
#define OPTS_SERVICE_SET                                                                                               \
	OPTS_SERVICE_ADD,                                                                                              \
	{                                                                                                              \
		"unset", "OPTION", "remove an option, or restore its default", 0, true                                 \
	}

#define OPTS_SERVICE_POSTGRES                                                                                          \
	{"from", "HOST", "rebuild: copy this primary (default: that of the service)", 0, false},                       \
	{"port", "PORT", "rebuild: connect to this port of the primary", 0, false},                                    \
	{"synchronous", "=W", "verify: also check what --synchronous needs", 0, false},                                \
	{"max-lag", "SIZE", "ignored; supervisors of earlier releases pass it", 0, false}

#endif
