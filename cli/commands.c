/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/commands.h"

#include <string.h>

#include "cli/cmd.h"
#include "cli/commands_sections.h"
#include "cli/commands_service.h"

#define OPT_DATA_DIR    {"data-dir", "DIR", "set up a standalone node in DIR; does not need root", 0, false}
#define OPT_LISTEN      {"listen", "HOST:PORT", "listen on this address", 0, true}
#define OPT_ANNOUNCE    {"announce", "ADDR", "advertise this IP address, host name or multiaddr", 0, true}
#define OPT_PREVIEW                                                                                                    \
	{                                                                                                              \
		"dry-run", NULL, "only show the consequences; exit 1 if they are unsafe", 0, false                     \
	}
#define INVITE_OPTIONS(ttl, uses)                                                                  \
	{{"ttl", "TIME", "set how long it is valid, at most 730d (default " ttl ")", 0, false},           \
		{"uses", "N", "set how many nodes can use it, at most 1000 (default " uses ")", 0, false},    \
		{"tag", "NAME=VALUE", "assign a tag to the new node, such as role=db", 0, true}, OPT_NON_VOTING}

static const struct cli_command operation[] = {
	{"status", "", 0, 0, "node.status", "Show the state of this node and the cluster",
		{"p2posctl status --cluster", "p2posctl status --field node.state"},
		"p2posctl explain",
		{{"watch", "=2s", "refresh at this interval", 0, false},
			{"cluster", NULL, "query every member for its state, version and snapshot", 0, false}},
		.run = cmd_status, .remote = REMOTE_RPC, .is_about_node = true},
	{"top", "", 0, 0, "node.status", "Show a live view of members, leases and events",
		{"p2posctl top", "ssh -t web1 p2posctl top"}, "p2posctl explain", {{0}},
		.run = cmd_top, .remote = REMOTE_RPC},
	{"web", "", 0, 0, "rpc.hello", "Serve the web UI on this machine and print a single-use URL",
		{"p2posctl web", "p2posctl web --port 4180"}, "p2posctl status",
		{{"port", "N", "listen on this port of 127.0.0.1 (default: any free port; 4180 if read-only)", 0, false},
			{"read-only", "FILE", "serve a lasting read-only URL with the token in FILE; creates a missing FILE", 0,
				false}},
		.run = cmd_web},
	{"health", "", 0, 0, "node.health", "Check node health; exit 0 if healthy, 1 if degraded, 2 if unconfigured",
		{"p2posctl health", "p2posctl health --wait-for healthy --timeout 60s"},
		"p2posctl explain",
		{{"wait-for", "STATE", "wait until the node reaches this state", 0, false},
			{"lease", "NAME", "exit 0 only if this node holds the lease", 0, false}},
		.run = cmd_health, .remote = REMOTE_RPC, .is_about_node = true,
		.timeout = "limit --wait-for (default 60s)", .exits = "0 healthy, 1 degraded, 2 unconfigured, 69 no daemon, 75 timed out"},
	{"explain", "[PEER | SERVICE | snapshot N|HASH]", 0, 2, "node.explain",
		"Explain the state of this node, a peer, a service or a snapshot, and suggest fixes",
		{"p2posctl explain 12D3KooWEyop", "p2posctl explain snapshot 79fb9806"},
		"p2posctl timeline --since 1h", {{0}},
		.run = cmd_explain, .remote = REMOTE_RPC, .offer = OFFER_MEMBERS},
	{"init", "", 0, 0, NULL, "Create a new cluster with this machine as its first node",
		{"p2posctl init --cluster prod",
			"p2posctl init --cluster demo --data-dir n1 --listen 127.0.0.1:4101"},
		"p2posctl doctor --first-node",
		{{"cluster", "ID", "name the cluster: 1 to 64 characters from A-Z a-z 0-9 . _ -", 0, false},
			{"hosts", "@FILE", "instead, generate every server's files from lines of NAME ADDRESS [ROLE]", 0, false},
			{"no-cluster", NULL, "set up a node without a cluster, for contacts or as a relay", 0, false},
			{"dns", "NAME", "use this DNS domain for node discovery", 0, false},
			{"admin-ttl", "TIME", "set how long the admin proof is valid (default 365d)", 0, false},
			{"join-ttl", "TIME", "make the join string expire after this time (default: never)", 0, false},
			{"out", "DIR", "write the secret keys to DIR (default /root/p2pos-ID; --hosts needs it)", 0, false},
			{"key-passphrase", "@FILE", "encrypt the system key with the passphrase in FILE", 0, false},
			{"show-bundle", NULL, "print the admin bundle for the web UI; it contains the admin key", 0, false},
			OPT_DATA_DIR, OPT_LISTEN, OPT_ANNOUNCE},
		.run = cmd_init},
	{"join", "[STRING|@FILE|-]", 0, 1, NULL, "Set up this machine to join an existing cluster",
		{"p2posctl join 'p2pos-join://...' && systemctl enable --now p2posd", "p2posctl join --local"},
		"p2posctl health --wait-for healthy",
		{{"wait", NULL, "wait until an admin has approved the node; start p2posd separately", 0, false},
			{"local", NULL, "find a cluster on the local network (mDNS) instead of using a join string", 0, false},
			{"key", "FINGERPRINT", "with --local, choose the cluster with this key; add --yes to skip the prompt", 0, false},
			{"proxy", "URL", "use this proxy: http://HOST:PORT or socks5://HOST:PORT", 0, false},
			{"proxy-credentials", "FILE", "read USER:PASSWORD for the proxy from FILE", 0, false},
			OPT_DATA_DIR, OPT_LISTEN, OPT_ANNOUNCE},
		.run = cmd_join, .wait_takes_time = true, .timeout = "limit --wait (default 5m)"},
	{"invite", "", 0, 0, "invite.make", "Create an invitation: a join string with a secret that identifies the invited node",
		{"p2posctl invite --ttl 1h --uses 1 --tag role=db", "p2posctl invite --field join"},
		"p2posctl member pending", INVITE_OPTIONS("24h", "1"), .run = cmd_invite, .remote = REMOTE_RPC},
	{"invite list", "", 0, 0, "invite.list", "List the invitations known to this node",
		{"p2posctl invite list", "p2posctl --json invite list"},
		"p2posctl member approve --invite ID --admin-key @admin.key", {{0}},
		.run = cmd_invite_list, .remote = REMOTE_RPC, .offer = OFFER_INVITES},
	{"invite revoke", "ID", 1, 1, "invite.revoke", "Revoke an invitation so that it can no longer be used",
		{"p2posctl invite revoke 48075a59", "p2posctl --json invite revoke 48075a597e72"},
		"p2posctl invite list", {{0}}, .run = cmd_invite_revoke, .remote = REMOTE_RPC, .offer = OFFER_INVITES},
	{"invite reissue", "ID", 1, 1, "invite.make", "Revoke an invitation and create a new one with the same settings",
		{"p2posctl invite reissue 48075a59", "p2posctl invite reissue 48075a59 --ttl 7d"},
		"p2posctl member pending", INVITE_OPTIONS("unchanged", "unchanged"),
		.run = cmd_invite_reissue, .remote = REMOTE_RPC, .offer = OFFER_INVITES},
	{"migrate", "DIR", 1, 1, NULL, "Convert a node of the Go implementation, given its working directory",
		{"p2posctl migrate /root/p2pos", "p2posctl migrate /root/p2pos --admin-key @admin.bundle"},
		"p2posctl health --wait-for healthy",
		{OPT_ADMIN_KEY, OPT_ADMIN_PROOF, OPT_DATA_DIR}, .run = cmd_migrate},
	{"doctor", "", 0, 0, "node.status", "Check this node and its host for problems, and suggest fixes",
		{"p2posctl doctor", "p2posctl doctor --first-node"},
		"p2posctl explain",
		{{"first-node", NULL, "also check that new nodes can find and reach this one", 0, false},
			{"peer", "ADDR", "also test a connection to this address, step by step", 0, false}},
		.run = cmd_doctor, .remote = REMOTE_SERVER, .is_about_node = true,
		.exits = "0 no check failed, 1 a check failed"},
	{"events", "", 0, 0, "events.subscribe", "Stream events as they happen, one per line",
		{"p2posctl events", "p2posctl events --filter type=state --until to=healthy"},
		"p2posctl timeline --since 1h",
		{{"filter", "KEY=VALUE", "show only events that match", 0, true},
			{"until", "KEY=VALUE", "exit after the first event that matches", 0, true},
			{"notify", "CMD", "instead, run CMD once for each outage, failover or other incident", 0,
				false},
			{"on", "WHAT", "with --notify: run CMD on incidents (default), or on changes of members", 0,
				false},
			{"state", "FILE", "with --notify: remember the sent incidents in FILE, across restarts", 0,
				false}},
		.run = cmd_events, .remote = REMOTE_RPC, .timeout = "end the stream (default: no limit)"},
	{"http token", "[list | create [NAME] | revoke NAME]", 0, 2, "http.token_list", "List, create or revoke bearer tokens for the HTTP API",
		{"p2posctl http token create --scope events --ttl 30d", "p2posctl http token create dashboard --scope events,assist"},
		"p2posctl events",
		{{"scope", "WORDS", "grant these scopes: events, assist, relay (default events)", 0, true},
			{"ttl", "TIME", "set how long the token is valid (default 30d)", 0, false}},
		.run = cmd_http_token, .remote = REMOTE_RPC},
	{"timeline", "[BUNDLE...]", 0, MANY, "timeline.get",
		"Show past events in order, from this node, all members or support bundles",
		{"p2posctl timeline --since 2h --cluster", "p2posctl timeline p2pos-bundle-*.tar.gz"},
		"p2posctl explain",
		{{"since", "TIME", "start at this time (a timestamp, or a duration ago such as 2h)", 0, false},
			{"until", "TIME", "end at this time (same format as --since)", 0, false},
			{"limit", "N", "show at most the N newest events (default 1000)", 0, false},
			{"peer", "NODE", "show only events about this node", 0, false},
			{"service", "NAME", "show only events about this service, lease or job", 0, false},
			{"cluster", NULL, "merge the events of all members into one timeline", 0, false}},
		.run = cmd_timeline, .remote = REMOTE_RPC, .args_are_files = true},
	{"metrics", "", 0, 0, "metrics.get", "Print all metrics in the Prometheus text format",
		{"p2posctl metrics", "p2posctl metrics --textfile >p2pos.prom"}, "p2posctl debug memory",
		{{"textfile", NULL, "omit process_* metrics, for the node_exporter textfile collector", 0, false}},
		.run = cmd_metrics, .remote = REMOTE_RPC},
	{"version", "", 0, 0, NULL, "Show the versions of the programs, protocol, data format and libraries",
		{"p2posctl version", "p2posctl version --daemon"},
		"p2posctl status",
		{{"daemon", NULL, "fail if the daemon does not respond", 0, false}},
		.run = cmd_version, .remote = REMOTE_RPC},

	{"node id", "", 0, 0, "node.id", "Show the peer ID and public key of this node",
		{"p2posctl node id", "p2posctl node id --field peer_id"},
		"p2posctl node addresses",
		{{"share", NULL, "show the address and fingerprint that others need to add it as a contact", 0, false}},
		.run = cmd_node_id, .remote = REMOTE_RPC, .is_about_node = true},
	{"node addresses", "", 0, 0, "node.addresses", "Show the listen, announced and observed addresses of this node",
		{"p2posctl node addresses", "p2posctl --json node addresses"},
		"p2posctl peer trace ADDR", {{0}}, .run = cmd_node_addresses, .remote = REMOTE_RPC,
		.is_about_node = true},
	{"node join-string", "", 0, 0, "node.join_string", "Print the join string for new servers; works on any member",
		{"p2posctl node join-string", "p2posctl node join-string --field join > join.txt"},
		"p2posctl join STRING", {{0}}, .run = cmd_node_join_string, .remote = REMOTE_RPC},
	{"node stop", "", 0, 0, "node.stop", "Shut down the daemon gracefully",
		{"p2posctl node stop", "p2posctl node stop --force"},
		"p2posctl --wait-daemon health",
		{{"force", NULL, "stop it even if systemd manages it", 0, false}},
		.run = cmd_node_stop, .remote = REMOTE_RPC, .is_about_node = true},
	{"node reload", "", 0, 0, "config.reload", "Reload the configuration and apply the settings that need no restart",
		{"p2posctl node reload", "p2posctl --json node reload"},
		"p2posctl config diff", {{0}}, .run = cmd_node_reload, .remote = REMOTE_RPC, .is_about_node = true},
	{"node backup", "FILE|-", 1, 1, "db.backup",
		"Save this node's key, configuration, services and database in one archive",
		{"p2posctl node backup /root/web2.tar.gz", "p2posctl node backup - > backup.tar.gz"},
		"p2posctl node restore FILE --dry-run", {{0}}, .run = cmd_node_backup},
	{"node restore", "FILE|-", 1, 1, NULL, "Set up a new machine from a node's backup, or from an archive of init --hosts",
		{"p2posctl node restore /root/web2.tar.gz", "p2posctl node restore /root/web2.tar.gz --dry-run"},
		"p2posctl doctor", {OPT_DATA_DIR, {"dry-run", NULL, "only check the backup and describe it", 0, false}},
		.run = cmd_node_restore},

	{"node drain", "", 0, 0, "node.drain", "Drain this node for maintenance: hand over its leases and acquire no new ones",
		{"p2posctl node drain --wait && systemctl restart nginx && p2posctl node undrain", "p2posctl node drain"},
		"p2posctl node undrain",
		{{"wait", NULL, "drain only when that is safe, and wait until its services and leases have moved", 0,
			 false},
			OPT_PREVIEW},
		.run = cmd_node_drain, .remote = REMOTE_RPC, .is_about_node = true,
		.timeout = "limit --wait, and then undo the drain (default: no limit)"},
	{"node undrain", "", 0, 0, "node.undrain", "Return a drained node to service",
		{"p2posctl node undrain", "p2posctl --json node undrain"},
		"p2posctl status", {{0}}, .run = cmd_node_undrain, .remote = REMOTE_RPC, .is_about_node = true},
	{"node reboot", "NODE...", 0, CLI_ARGS_MAX, "msg.submit",
		"Drain and reboot servers one at a time, and wait until each is ready",
		{"p2posctl node reboot @all --admin-key @admin.key",
			"p2posctl node reboot web2 web3 --dry-run --admin-key @admin.key"}, "p2posctl status",
		{OPT_ADMIN_KEY, OPT_ADMIN_PROOF, {"dry-run", NULL, "only check the servers and show their order", 0, false},
			{"handler", "CMD", "handle one request, and reboot with CMD (for p2pos-reboot.service)", 0, false}},
		.run = cmd_node_reboot, .remote = REMOTE_RPC,
		.timeout = "limit the wait for each server (default 15m)"},

	{"can", "restart|upgrade|remove ID", 1, 2, "node.check",
		"Check whether it is safe to restart this server, to upgrade or restart only p2posd, or to remove a "
		"member",
		{"p2posctl can upgrade && systemctl restart p2posd", "p2posctl can restart --hold 2m"},
		"p2posctl explain",
		{{"hold", "TIME", "also hold the lease 'restart' for this long, so that other nodes must wait", 0, false}},
		.run = cmd_can, .choices = "restart upgrade remove", .exits = "0 safe, 1 not safe, 69 no daemon"},

	{"service add", "NAME [@FILE|-] [-- CMD...]", 1, MANY, NULL,
		"Define a service that fails over, and start it with systemd",
		{"p2posctl service add web --address 192.0.2.10/24 --check http://127.0.0.1/",
			"p2posctl service add app --address 192.0.2.11/24 --unit app.service"},
		"p2posctl status", {OPTS_SERVICE_ADD},
		.run = cmd_supervisor, .remote = REMOTE_SERVER, .offer = OFFER_SERVICES},
	{"service set", "NAME [-- CMD...]", 1, MANY, NULL, "Change single options of a service on this server",
		{"p2posctl service set web --check http://127.0.0.1/health",
			"p2posctl service set web --unset failback"},
		"p2posctl service show NAME", {OPTS_SERVICE_SET},
		.run = cmd_supervisor, .remote = REMOTE_SERVER, .offer = OFFER_SERVICES},
	{"service export", "NAME", 1, 1, NULL, "Print this server's definition of a service, for service add",
		{"p2posctl service export web", "p2posctl service export web --field definition.priority"},
		"p2posctl service show NAME", {OPT_SERVICE_DIR},
		.run = cmd_supervisor, .remote = REMOTE_SERVER, .offer = OFFER_SERVICES},
	{"service run", "NAME [-- CMD...]", 1, MANY, "service.report", "Supervise a service in the foreground",
		{"p2posctl service run web --address 192.0.2.10/24", "p2posctl service run app -- /usr/local/bin/server"},
		"p2posctl status", {OPTS_SERVICE}, .run = cmd_supervisor, .offer = OFFER_SERVICES},
	{"service remove", "NAME", 1, 1, "service.forget", "Stop a service on this server and delete its definition",
		{"p2posctl service remove web", "p2posctl --json service remove web"},
		"p2posctl status", {OPT_SERVICE_DIR},
		.run = cmd_supervisor, .remote = REMOTE_SERVER, .offer = OFFER_SERVICES},
	{"service sandbox", "NAME", 1, 1, NULL, "Confine the unit of a deployed service file that runs no commands",
		{"p2posctl service sandbox web", "p2posctl --json service sandbox web"}, "p2posctl status",
		{{0}}, .run = cmd_supervisor, .offer = OFFER_SERVICES},
	{"service list", "", 0, 0, "service.list", "List the services with their holders and standbys",
		{"p2posctl service list", "p2posctl --json service list"}, "p2posctl service show NAME", {{0}},
		.run = cmd_service_list, .remote = REMOTE_RPC},
	{"service show", "NAME", 1, 1, "service.get", "Show the candidates, failovers and local definition of a service",
		{"p2posctl service show web", "p2posctl service show web --field holder"},
		"p2posctl service move NAME NODE", {OPT_SERVICE_DIR},
		.run = cmd_service_show, .remote = REMOTE_RPC, .offer = OFFER_SERVICES},
	{"service move", "NAME [NODE]", 1, 2, "service.move", "Move a service to a ready standby and wait until it runs there",
		{"p2posctl service move web", "p2posctl service move web web2"}, "p2posctl service list",
		{OPT_PREVIEW},
		.run = cmd_service_move, .remote = REMOTE_RPC, .offer = OFFER_SERVICES,
		.timeout = "limit the wait (default 2m)"},
	{"service test", "NAME", 1, 1, "service.move", "Run a service on each standby in turn, and move it back",
		{"p2posctl service test web", "p2posctl --json service test web --yes"}, "p2posctl service show NAME",
		{{"dry-run", NULL, "only show the plan; exit 1 if a standby cannot be tested", 0, false}},
		.run = cmd_service_test, .remote = REMOTE_RPC, .offer = OFFER_SERVICES,
		.timeout = "limit each wait for a server (default 2m)",
		.exits = "0 all servers passed, 1 one failed or was not tested"},
	{"service stop", "NAME", 1, 1, "service.stop", "Stop a service on all servers, and keep it stopped",
		{"p2posctl service stop web", "p2posctl --json service stop web"}, "p2posctl service start NAME",
		{OPT_PREVIEW},
		.run = cmd_service_order, .remote = REMOTE_RPC, .offer = OFFER_SERVICES,
		.timeout = "limit the wait (default 2m)"},
	{"service start", "NAME", 1, 1, "service.start", "Start a stopped service and wait until it runs",
		{"p2posctl service start web", "p2posctl --json service start web"}, "p2posctl service list", {{0}},
		.run = cmd_service_order, .remote = REMOTE_RPC, .offer = OFFER_SERVICES,
		.timeout = "limit the wait (default 2m)"},
	{"service restart", "NAME", 1, 1, "service.restart", "Restart a service on its holder, without a failover",
		{"p2posctl service restart web", "p2posctl --json service restart web"},
		"p2posctl service list", {{0}},
		.run = cmd_service_order, .remote = REMOTE_RPC, .offer = OFFER_SERVICES,
		.timeout = "limit the wait (default 2m)"},
	{"service pause", "NAME", 1, 1, "service.pause", "Suspend the holder's checks and the voluntary moves of a service",
		{"p2posctl service pause web", "p2posctl --json service pause web"},
		"p2posctl service resume NAME", {{0}},
		.run = cmd_service_pause, .remote = REMOTE_RPC, .offer = OFFER_SERVICES},
	{"service resume", "NAME", 1, 1, "service.resume", "Resume the checks and voluntary moves of a paused service",
		{"p2posctl service resume web", "p2posctl --json service resume web"},
		"p2posctl service list", {{0}},
		.run = cmd_service_resume, .remote = REMOTE_RPC, .offer = OFFER_SERVICES},

	{"once", "NAME -- CMD...", 0, MANY, "lease.store", "Run a scheduled job on one node, although every node invokes it",
		{"p2posctl once backup --within 1h -- /usr/local/bin/backup", "p2posctl once --list"},
		"p2posctl once --list",
		{{"within", "TIME", "invocations until this long after the start are one run", 0, false},
			{"key", "TEXT", "invocations with the same text are one run", 0, false},
			{"retries", "N", "repeat a command that fails, up to N times (default 0)", 0, false},
			{"at-most-once", NULL, "do not start the command again if its node dies", 0, false},
			{"term", "TIME", "takeover time if that node dies: 5s to 5m (default 10s)", 0, false},
			{"stop-margin", "TIME", "time from SIGTERM to SIGKILL (default 3s)", 0, false},
			{"stop-timeout", "TIME", "allow a longer stop while the lease is still held", 0, false},
			{"list", NULL, "show the last run of each job, or the recent runs of NAME", 0, false},
			{"forget", NULL, "delete the recorded runs of NAME", 0, false}},
		.run = cmd_once, .timeout = "limit the wait for the lease; 0 tries once (default: no limit)",
		.exits = "that of CMD once it has run; otherwise 0 already done, 69 no daemon, 75 timed out"},

	{"lease run", "NAME -- CMD...", 2, MANY, "lease.take", "Run a command on one node at a time, holding a lease until it exits",
		{"p2posctl lease run db-primary -- /usr/local/bin/server",
			"p2posctl lease run report --timeout 0 -- /usr/local/bin/report"},
		"p2posctl lease list",
		{{"term", "TIME", "failover time if the holder dies: 300ms to 5m (default 10s)", 0, false},
			{"stop-margin", "TIME", "time from SIGTERM to SIGKILL (default 3s, less for a short term)", 0, false},
			{"stop-timeout", "TIME", "allow a longer stop while the lease is still held", 0, false},
			{"prefer", NULL, "take the lease over from a node without --prefer", 0, false}},
		.run = cmd_lease_run, .timeout = "limit the wait for the lease; 0 tries once (default: no limit)",
		.exits = "that of CMD once it has run; otherwise 69 no daemon, 75 timed out"},
	{"lease list", "", 0, 0, "lease.list", "List the leases with their holders and waiting nodes",
		{"p2posctl lease list", "p2posctl --json lease list"},
		"p2posctl lease show NAME", {{0}}, .run = cmd_lease_list, .remote = REMOTE_RPC},
	{"lease show", "NAME", 1, 1, "lease.get", "Show the holder of a lease and the nodes that wait for it",
		{"p2posctl lease show db-primary", "p2posctl lease show db-primary --field holder"},
		"p2posctl lease transfer NAME NODE",
		{{"check", NULL, "exit with 1 if the lease is unknown or has no holder", 0, false}},
		.run = cmd_lease_show, .remote = REMOTE_RPC},
	{"lease value", "NAME", 1, 1, "lease.value", "Print the value that is stored with a lease; the holder can change it",
		{"p2posctl lease value db-primary", "p2posctl lease value db-primary --set \"position 4711\""},
		"p2posctl lease show NAME",
		{{"set", "TEXT", "store this text, of up to 1024 bytes, on a quorum", 0, false},
			{"delete", NULL, "delete the value", 0, false}},
		.run = cmd_lease_value, .remote = REMOTE_RPC},
	{"lease release", "NAME", 1, 1, "lease.move", "Stop the holder's command and pass the lease to a waiting node",
		{"p2posctl lease release db-primary", "p2posctl --json lease release db-primary"},
		"p2posctl lease list", {{0}}, .run = cmd_lease_release, .remote = REMOTE_RPC,
		.timeout = "limit the wait (default 30s)"},
	{"lease transfer", "NAME NODE", 2, 2, "lease.move", "Stop the holder's command and pass the lease to NODE",
		{"p2posctl lease transfer db-primary 12D3KooWEyop", "p2posctl lease transfer ip 12D3KooWEyop"},
		"p2posctl lease list", {{0}}, .run = cmd_lease_release, .remote = REMOTE_RPC, .offer = OFFER_MEMBERS,
		.timeout = "limit the wait (default 30s)"},
	{"service postgres", "setup|verify|rebuild|adopt|force DATADIR", 2, 2, "service.get",
		"Prepare, check or replace a PostgreSQL copy, make it the database, or allow a lossy failover",
		{"p2posctl service postgres setup /var/lib/postgresql/15/main --dry-run",
			"sudo p2posctl service postgres rebuild /var/lib/postgresql/15/main"},
		"p2posctl service show NAME",
		{OPTS_SERVICE_POSTGRES},
		.run = cmd_supervisor},
};

const struct cli_command *cli_command_at(unsigned index)
{
	const struct cli_section sections[] = {CLI_SECTION(operation), cli_message_commands, cli_admin_commands};

	for (size_t i = 0; i < sizeof(sections) / sizeof(sections[0]); i++) {
		if (index < sections[i].count)
			return &sections[i].rows[index];
		index -= sections[i].count;
	}
	return NULL;
}

const struct cli_command *cli_command_find(const char *first, const char *second)
{
	const struct cli_command *row, *one = NULL;

	for (unsigned i = 0; (row = cli_command_at(i)); i++) {
		const char *w = row->words;
		size_t len = strcspn(w, " ");

		if (strlen(first) != len || strncmp(first, w, len) != 0)
			continue;
		if (!w[len])
			one = row;
		else if (second && strcmp(second, w + len + 1) == 0)
			return row;
	}
	return one;
}

bool cli_is_noun(const char *noun)
{
	const struct cli_command *row;
	size_t len = strlen(noun);

	for (unsigned i = 0; (row = cli_command_at(i)); i++)
		if (strncmp(row->words, noun, len) == 0 && row->words[len] == ' ')
			return true;
	return false;
}
