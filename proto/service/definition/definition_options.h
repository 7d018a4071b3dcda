/* SPDX-License-Identifier: Apache-2.0 */
/* definition_options.h: the options of a service, one row each.
 *
 * The command-line flag and its help, the field of the service file, the member of `struct definition`, the validation,
 * the default, the hashes and the behaviour of `service set` all derive from the row. Only a rule that involves several
 * options needs code, in definition.c. */
#ifndef P2POS_SERVICE_DEFINITION_OPTIONS_H
#define P2POS_SERVICE_DEFINITION_OPTIONS_H

/* X(id, flag, argument, repeats, help): an entry of the list "resources". A command has no flag, and so no row. */
#define DEFINITION_RESOURCE_OPTIONS(X)                                                                                 \
	X(ADDRESS, "address", "CIDR", true, "hold a virtual IP; CIDR@IFACE names the interface")                       \
	X(ROUTE, "route", "ROUTE", true, "add a route after --address: 'default via 192.0.2.1'")                       \
	X(UNIT, "unit", "UNIT", true, "run a systemd unit")                                                            \
	X(OCF, "ocf", "AGENT", true, "run an OCF agent: PROVIDER:AGENT[,KEY=VALUE...]")                                \
	X(POSTGRES, "postgres", "DATADIR", false, "run this PostgreSQL cluster as the primary")

/* X(flag, key, member, type, min, max, argument, fallback, scope, effect, needs, help)
 *
 * key       the field of the service file: the flag with underscores
 * type      TEXT, TEXTS (it may be repeated), BOOL, NUMBER, DURATION (in milliseconds) or SIZE (in bytes)
 * min, max  of a NUMBER or a DURATION; definition.c defines the constants
 * argument  its name in the help; NULL for a BOOL; "=1" if it is optional, and 1 when it is left out
 * fallback  the value of an option that is not given:
 *             NO_DEFAULT        0, false, NULL or an empty list
 *             DEFAULT("2s")     of a NUMBER, a DURATION or a SIZE, as a user would type it
 *             COMPUTED("text")  definition.c computes it from other options, and the help shows the text
 * scope     what must be equal on all servers, and so enters the definition hash:
 *             SHARED            the value
 *             SHARED_IF_SET     the value, unless it is that of NO_DEFAULT
 *             SHARED_PRESENCE   whether a TEXT is given
 *             LOCAL             nothing
 * effect    how a running supervisor takes a change: AT_ONCE, AFTER_MOVE or RESTART (settings.h)
 * needs     ANY service, or one with POSTGRES, a COMMAND or a HOOK
 *
 * The hashes follow the order of the rows, and must stay as released. So add a new option at the end, with
 * NO_DEFAULT, and with the scope SHARED_IF_SET or LOCAL. */
#define DEFINITION_OPTIONS(X)                                                                                          \
	X("check", "check", checks, TEXTS, 0, 0, "CHECK",                                                              \
		NO_DEFAULT, SHARED, AT_ONCE, ANY, "check the service: a URL, tcp://HOST:PORT or a command")            \
	X("ready", "ready", ready, TEXTS, 0, 0, "CHECK",                                                               \
		NO_DEFAULT, SHARED, AT_ONCE, ANY, "take over only while this check passes")                            \
	X("require", "require", required, TEXTS, 0, 0, "CHECK",                                                        \
		NO_DEFAULT, SHARED, AT_ONCE, ANY, "run only while this check passes, even if no other node can")       \
	X("check-interval", "check_interval", check_interval_ms, DURATION, 10, HOUR_MS, "TIME",                        \
		DEFAULT("500ms"), SHARED, AT_ONCE, ANY, "time between checks")                                         \
	X("check-timeout", "check_timeout", check_timeout_ms, DURATION, 10, HOUR_MS, "TIME",                           \
		DEFAULT("2s"), SHARED, AT_ONCE, ANY, "time limit of a check or of --rank")                             \
	X("fall", "fall", fall, NUMBER, 1, 100, "N",                                                                   \
		DEFAULT("2"), SHARED, AT_ONCE, ANY, "failures in a row that fail a check")                             \
	X("rise", "rise", rise, NUMBER, 1, 100, "N",                                                                   \
		DEFAULT("2"), SHARED, AT_ONCE, ANY, "successes in a row that restore it")                              \
	X("start-timeout", "start_timeout", start_timeout_ms, DURATION, 100, 24 * HOUR_MS, "TIME",                     \
		DEFAULT("60s"), SHARED, AT_ONCE, ANY, "time to start and pass the checks")                             \
	X("rank", "rank", rank, TEXT, 0, 0, "CMD",                                                                     \
		NO_DEFAULT, SHARED, RESTART, ANY, "prefer the node on which CMD prints the highest number")            \
	X("priority", "priority", priority, NUMBER, 0, 1000, "N",                                                      \
		DEFAULT("0"), LOCAL, AT_ONCE, ANY, "prefer the highest priority, 0 to 1000")                           \
	X("failback", "failback", failback_ms, DURATION, SECOND_MS, 24 * HOUR_MS, "TIME",                              \
		NO_DEFAULT, SHARED, AT_ONCE, ANY, "move to a higher priority that was ready this long")                \
	X("on-change", "on_change", on_change, TEXT, 0, 0, "CMD",                                                      \
		NO_DEFAULT, SHARED, AT_ONCE, ANY, "run CMD on this node when its state or the holder changes")                      \
	X("tiebreaker", "tiebreaker", tiebreaker, TEXT, 0, 0, "ADDRESS",                                               \
		NO_DEFAULT, SHARED, RESTART, ANY, "keep a virtual IP without quorum while ADDRESS answers")            \
	X("term", "term", term_ms, DURATION, TERM_MS_MIN, LEASE_TERM_MS_MAX, "TIME",                                   \
		COMPUTED("10s; 1s with only addresses"), SHARED, AFTER_MOVE, ANY, "failover time")                     \
	X("stop-margin", "stop_margin", margin_ms, DURATION, 0, LEASE_TERM_MS / 2, "TIME",                             \
		COMPUTED("3s, at most half the term; 30% of a term below 5s; 10ms with only addresses"),               \
		SHARED, AFTER_MOVE, ANY, "time to stop before a lost lease expires")                                   \
	X("stop-timeout", "stop_timeout", stop_timeout_ms, DURATION, 0, 24 * HOUR_MS, "TIME",                          \
		COMPUTED("90s, or the margin after a failure; 60s for PostgreSQL"), SHARED, AFTER_MOVE, ANY,           \
		"time for the command to stop while the lease is held")                                                \
	X("watchdog", "watchdog", watchdog, TEXT, 0, 0, "DEVICE",                                                      \
		NO_DEFAULT, SHARED_PRESENCE, RESTART, ANY, "reset this machine if the service outlasts its lease")     \
	X("no-fencing", "no_fencing", no_fencing, BOOL, 0, 0, NULL,                                                    \
		NO_DEFAULT, SHARED, RESTART, ANY, "allow work that could outlast the lease, without --watchdog")       \
	X("synchronous", "synchronous", synchronous, NUMBER, 0, 8, "=1",                                               \
		COMPUTED("1, with --async-fallback"), SHARED, RESTART, POSTGRES,                                       \
		"wait for this many standbys at each commit; 0 can lose commits")                                      \
	X("max-lag", "max_lag", max_lag, SIZE, 0, 0, "SIZE",                                                           \
		DEFAULT("1MiB"), SHARED, RESTART, POSTGRES, "largest lag of a new primary")                            \
	X("async-fallback", "async_fallback", async_fallback, BOOL, 0, 0, NULL,                                        \
		NO_DEFAULT, SHARED_IF_SET, RESTART, POSTGRES, "go on committing when no standby is left")              \
	X("no-promote", "no_promote", no_promote, BOOL, 0, 0, NULL,                                                    \
		NO_DEFAULT, LOCAL, RESTART, POSTGRES, "never promote this server")                                     \
	X("no-sync", "no_sync", no_sync, BOOL, 0, 0, NULL,                                                             \
		NO_DEFAULT, LOCAL, RESTART, POSTGRES, "commits never wait for this server")                        \
	X("replication-address", "replication_address", replication_address, TEXT, 0, 0, "HOST",                       \
		NO_DEFAULT, LOCAL, AT_ONCE, POSTGRES, "name or IP address at which the other copies reach this one") \
	X("probe", "probe", probe, TEXT, 0, 0, "PORTS",                                                                \
		NO_DEFAULT, SHARED_IF_SET, AT_ONCE, ANY, "ports that other servers test instead of those of --check; or 'off'") \
	X("user", "user", user, TEXT, 0, 0, "USER",                                                                    \
		NO_DEFAULT, SHARED_IF_SET, RESTART, COMMAND, "run the command as this user")                           \
	X("workdir", "workdir", workdir, TEXT, 0, 0, "DIR",                                                            \
		NO_DEFAULT, SHARED_IF_SET, RESTART, COMMAND, "run the command in this directory")                      \
	X("env", "env", env, TEXTS, 0, 0, "KEY=VALUE",                                                                 \
		NO_DEFAULT, SHARED_IF_SET, RESTART, COMMAND, "set a variable for the command") \
	X("repeat-hook", "repeat_hook", repeat_hook_ms, DURATION, 100, HOUR_MS, "TIME",                                \
		NO_DEFAULT, SHARED_IF_SET, AT_ONCE, HOOK, "repeat --on-change at this interval, and before a move") \
	X("local-env", "local_env", local_env, TEXTS, 0, 0, "KEY=VALUE",                                               \
		NO_DEFAULT, LOCAL, RESTART, COMMAND, "set a variable that may differ between servers")

#endif
