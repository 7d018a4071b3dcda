/* SPDX-License-Identifier: Apache-2.0 */
/* can restart, can upgrade, can remove: check whether the cluster would keep quorum. The rules are in
 * proto/membership/stop_check.h and change_check.h. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/lease/wire.h"
#include "proto/membership/stop_check.h"

/* The range of --hold, which becomes the term of the lease. */
#define HOLD_MIN_MS 5000
#define HOLD_MAX_MS 300000

static void print_answer(struct cli *c, json_t *r)
{
	(void)c;
	printf("%s: %s\n", json_is_true(json_object_get(r, "can")) ? "yes" : "no", out_text(r, "reason"));
}

static int show_answer(struct cli *c, bool can, const char *reason)
{
	return out_result(c, json_pack("{s:b, s:s}", "can", can, "reason", reason), can ? CLI_OK : CLI_FAILED,
		print_answer);
}

static enum stop_availability classify_member(const json_t *m)
{
	const char *state = out_text(m, "state");
	const struct stop_member member = {.is_self = strcmp(state, "self") == 0,
		.is_online = strcmp(state, "online") == 0,
		.is_restarting = json_is_true(json_object_get(m, "restarting")),
		.is_drained = json_is_string(json_object_get(m, "drained_at"))};

	return stop_classify_member(&member);
}

int check_quorum_without_self(struct cli *c, bool *ret_has_quorum, char *reason, size_t size)
{
	struct stop_facts facts = {0};
	enum stop_verdict verdict;
	const json_t *members, *m;
	bool has_drained = false;
	json_t *r;
	size_t i;
	int code = rpc_call(c, "member.list", NULL, 0, &r);

	if (code)
		return code;
	members = json_object_get(r, "members");
	json_array_foreach(members, i, m) {
		enum stop_availability availability = classify_member(m);

		facts.staying += availability == STOP_MEMBER_STAYS;
		has_drained = has_drained || availability == STOP_MEMBER_DRAINED;
	}
	facts.quorum = (size_t)out_number(r, "quorum");
	facts.cut_off = (size_t)out_number(r, "cut_off_by_restart"); /* an older daemon omits it, which reads as 0 */
	verdict = stop_check_quorum(&facts);
	*ret_has_quorum = verdict == STOP_KEEPS_QUORUM;
	if (verdict == STOP_NO_CLUSTER)
		(void)snprintf(reason, size, "this node is not a member of a cluster yet");
	else if (facts.cut_off > 0)
		(void)snprintf(reason, size,
			"no relay would remain, so only %lld of %zu members would stay connected; quorum is %zu",
			(long long)facts.staying - (long long)facts.cut_off, json_array_size(members), facts.quorum);
	else
		(void)snprintf(reason, size, "%zu of %zu members would stay online%s; quorum is %zu", facts.staying,
			json_array_size(members), has_drained ? " and not drained" : "", facts.quorum);
	json_decref(r);
	return 0;
}

/* Names the holder of the restart lease in `reason`, which is empty if the lease is free. */
static int describe_restart_holder(struct cli *c, char *reason, size_t size)
{
	json_t *r;
	int code = rpc_call(c, "lease.get", json_pack("{s:s}", "lease", LEASE_RESTART), 0, &r);
	const char *holder;
	char peer[OUT_WHO_SIZE];

	reason[0] = '\0';
	if (code)
		return code;
	holder = out_text(r, "holder");
	if (strcmp(holder, "-") != 0)
		(void)snprintf(reason, size, "%s holds the restart lease for another %lld s",
			out_who(c, r, "holder", peer), (out_number(r, "left_ms") + 999) / 1000);
	json_decref(r);
	return 0;
}

/* Starts a background process that holds the restart lease for the duration `hold`. The command under the lease writes
 * a line when it starts, which shows that the lease was acquired. */
static int hold_restart_lease(struct cli *c, const char *hold, bool *ret_is_held)
{
	int pipes[2], status;
	char line[8];
	pid_t pid;

	if (pipe2(pipes, O_CLOEXEC))
		return out_fail(c, CLI_SOFTWARE, "raise the limit on open files: ulimit -n 1024",
			"cannot start a process");
	(void)fflush(NULL);
	pid = fork();
	if (pid == 0) {
		int null = open("/dev/null", O_RDWR | O_CLOEXEC);

		(void)setsid();
		(void)dup2(null, STDIN_FILENO);
		(void)dup2(pipes[1], STDOUT_FILENO);
		(void)dup2(null, STDERR_FILENO);
		execl("/proc/self/exe", "p2posctl", "--socket", rpc_socket_path(c), "--timeout", "15s", "lease", "run",
			LEASE_RESTART, "--term", hold, "--", "sh", "-c", "echo held; exec sleep \"$0\" >/dev/null",
			hold, (char *)NULL);
		_exit(CLI_SOFTWARE);
	}
	close(pipes[1]);
	*ret_is_held = pid > 0 && read(pipes[0], line, sizeof(line)) > 0;
	close(pipes[0]);
	if (!*ret_is_held && pid > 0)
		(void)waitpid(pid, &status, 0);
	return 0;
}

static int check_restart(struct cli *c)
{
	const char *hold = cli_value(c, "hold");
	char reason[320];
	int64_t ms = HOLD_MIN_MS;
	bool can = false, held = false;
	int code;

	if (hold && (cli_duration_ms(hold, &ms) || ms < HOLD_MIN_MS || ms > HOLD_MAX_MS))
		return out_fail(c, CLI_USAGE, "write it like 2m, from 5s to 5m",
			"--hold must be a duration between 5s and 5m, not '%s'", hold);
	code = check_quorum_without_self(c, &can, reason, sizeof(reason));
	/* An upgrade restarts only the daemon, which does not interrupt a service. */
	if (!code && can && strcmp(c->argv[0], "restart") == 0)
		can = !service_lacks_standby(c, reason, sizeof(reason));
	if (code || !can || !hold)
		return code ? code : show_answer(c, can, reason);
	code = describe_restart_holder(c, reason, sizeof(reason));
	if (code || *reason)
		return code ? code : show_answer(c, false, reason);
	code = hold_restart_lease(c, hold, &held);
	if (code)
		return code;
	if (!held)
		return show_answer(c, false, "timed out after 15 s waiting for lease '" LEASE_RESTART "'");
	/* Another member may have stopped during the wait for the lease. */
	code = check_quorum_without_self(c, &can, reason, sizeof(reason));
	return code ? code : show_answer(c, can, reason);
}

static int check_removal(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "member.plan", json_pack("{s:[s]}", "remove", c->argv[1]), 0, &r);
	char reason[160];
	bool can;

	if (code)
		return code;
	can = strcmp(out_text(r, "state_after"), "healthy") == 0;
	(void)snprintf(reason, sizeof(reason), "%lld of %lld members would be online; quorum is %lld",
		out_number(json_object_get(r, "online"), "after"), out_number(json_object_get(r, "members"), "after"),
		out_number(json_object_get(r, "quorum"), "after"));
	json_decref(r);
	return show_answer(c, can, reason);
}

int cmd_can(struct cli *c)
{
	const char *what = c->argv[0];

	if (c->argc == 1 && (strcmp(what, "restart") == 0 || strcmp(what, "upgrade") == 0))
		return check_restart(c);
	if (c->argc == 2 && strcmp(what, "remove") == 0)
		return check_removal(c);
	return out_fail(c, CLI_USAGE, "restart, upgrade or remove ID",
		"cannot check '%s': wrong operation or arguments", what);
}
