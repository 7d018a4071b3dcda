/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/node/reboot_handler.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/cmd/node/reboot_steps.h"
#include "cli/cmd/messages/msg.h"
#include "cli/local/json_input.h"
#include "cli/local/secret.h"
#include "cli/local/service_file.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/process/child.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/text.h"
#include "proto/diagnose/reboot.h"
#include "proto/lease/wire.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/service/postgres/rules.h"
#include "proto/view/lease.h"
#include "proto/view/message.h"
#include "proto/view/operation.h"

#define BOOT_ID_PATH  "/proc/sys/kernel/random/boot_id"
#define POLL_MS       250
#define LEASE_POLL_MS 50
#define LEASE_WAIT_MS 3000  /* for the restart lease; then the turn is read again */
#define UNDO_MS       15000 /* for each step that returns the server to service, also after the deadline */
#define LOGIND_MS     15000 /* then logind counts as absent */
#define LOCK_TEXT_MAX 100   /* bytes of a lock's owner, and of its reason; the rest is cut */

static volatile sig_atomic_t is_terminated, request_fd = -1;
static struct cli *volatile requester; /* set before `request_fd` */

/* A drain can take longer than the time until SIGKILL, so the request is interrupted. */
static void on_sigterm(int signum)
{
	(void)signum;
	is_terminated = 1;
	if (request_fd < 0)
		return;
	requester->is_cancelled = 1;
	(void)shutdown(request_fd, SHUT_RDWR);
}

static void handle_signals(const struct handler *h, void (*action)(int signum))
{
	(void)signal(SIGTERM, action);
	if (!h->local_timeout_ms)
		return;
	(void)signal(SIGINT, action);
	(void)signal(SIGHUP, action);
}

static int64_t read_wall_ms(void)
{
	return wall_to_ms(cli_now());
}

__attribute__((format(printf, 3, 4))) static enum step_result set_reason(
	struct handler *h, enum step_result result, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(h->reason, sizeof(h->reason), fmt, ap);
	va_end(ap);
	return result;
}

/* Sets `result`, or returns false and sets the reason. */
static bool call_with_limit(struct handler *h, const char *method, json_t *take_params, int64_t limit_ms)
{
	struct rpc_reply reply;
	int code;

	json_decref(h->result);
	h->result = NULL;
	h->c->is_cancelled = 0;
	requester = h->c;
	request_fd = rpc_fd(h->c);
	code = rpc_call_for_reply(h->c, method, take_params, limit_ms, &reply);
	request_fd = -1;
	if (code) {
		(void)set_reason(h, STEP_WAITING, "p2posd does not respond");
		return false;
	}
	if (reply.kind == RPC_REPLY_RESULT)
		h->result = json_incref(reply.result);
	else
		(void)set_reason(h, STEP_WAITING, "%s", reply.message);
	rpc_reply_deinit(&reply);
	return h->result != NULL;
}

static bool call_daemon(struct handler *h, const char *method, json_t *take_params)
{
	return call_with_limit(h, method, take_params, RPC_TIMEOUT_MS_DEFAULT);
}

static bool call_for_lease(struct handler *h, const char *method, const char *lease)
{
	return call_daemon(h, method, json_pack("{s:s}", "lease", lease));
}

static enum step_result reject_reply(struct handler *h, const char *method)
{
	return set_reason(h, STEP_FAILED, REPLY_INVALID_FORMAT, method, h->error.text);
}

/* Returns a text that borrows from `result`, and is empty if no value is stored. NULL comes with a reason. */
static const char *fetch_value(struct handler *h, const char *lease)
{
	struct view_lease_value stored;

	if (!call_for_lease(h, "lease.value", lease))
		return NULL;
	if (view_decode_lease_value(h->result, &stored, &h->error)) {
		(void)reject_reply(h, "lease.value");
		return NULL;
	}
	return stored.value ? stored.value : "";
}

/* Runs the step at least once. Returns true if it is done. */
static bool repeat_step(struct handler *h, enum step_result (*step)(struct handler *h), int64_t until_ms)
{
	char logged[REASON_SIZE] = "";
	enum step_result result;

	while ((result = step(h)) == STEP_WAITING && read_wall_ms() < until_ms && !is_terminated) {
		if (strcmp(logged, h->reason) != 0)
			out_note(h->c, "waiting: %s", h->reason);
		memcpy(logged, h->reason, sizeof(logged));
		cli_pause_ms(POLL_MS);
	}
	return result == STEP_DONE && !is_terminated;
}

/* ---- the state of this server ---- */

static bool read_boot_id(struct handler *h)
{
	(void)file_read_start(BOOT_ID_PATH, h->boot_id, sizeof(h->boot_id));
	h->boot_id[strcspn(h->boot_id, "\n")] = '\0';
	if (!h->boot_id[0])
		(void)set_reason(h, STEP_FAILED, "cannot read " BOOT_ID_PATH);
	return h->boot_id[0] != '\0';
}

static enum step_result read_status(struct handler *h)
{
	struct view_status status;

	if (!call_daemon(h, "node.status", NULL))
		return STEP_WAITING;
	if (view_decode_status(h->result, &status, &h->error))
		return reject_reply(h, "node.status");
	(void)snprintf(h->self_id, sizeof(h->self_id), "%s", status.peer_id);
	h->is_drained = status.is_drained;
	h->drained_sec = view_read_drained_sec(h->result);
	h->is_healthy = status.state == VIEW_NODE_HEALTHY;
	view_status_deinit(&status);
	return STEP_DONE;
}

/* Without a service file, the options keep their stricter defaults. */
static bool read_postgres_options(struct handler *h, struct reboot_service *s)
{
	char path[sizeof(CLI_SERVICES_DEFAULT) + LEASE_NAME_SIZE + sizeof("/.json")], error[SERVICE_FILE_ERROR_SIZE];
	struct definition definition;
	struct pg_record record;
	bool has_copies = false;
	const char *value;

	view_each_candidate (s->view, c)
		has_copies |= c->copy.is_known;
	if (!has_copies)
		return true;
	value = fetch_value(h, s->view->name);
	if (!value)
		return false;
	if (pg_record_decode(bytes_str(value), &record) == 0)
		s->synchronous = record.quorum;
	(void)snprintf(path, sizeof(path), CLI_SERVICES_DEFAULT "/%s.json", s->view->name);
	if (service_file_read(path, &definition, error) != CLI_OK)
		return true;
	s->no_promote = definition.no_promote;
	definition_deinit(&definition);
	return true;
}

static enum step_result check_service_ready(struct handler *h, const struct reboot_service *s)
{
	const char *why = reboot_explain_unready(s, h->is_drained);

	return why ? set_reason(h, STEP_WAITING, "service '%s' is not ready: %s", s->view->name, why) : STEP_DONE;
}

static enum step_result check_own_services(struct handler *h)
{
	enum step_result result = STEP_DONE;
	struct view_services services;

	if (!call_daemon(h, "service.list", NULL))
		return STEP_WAITING;
	if (view_decode_service_list(h->result, &services, &h->error))
		return reject_reply(h, "service.list");
	for (size_t i = 0; i < services.count; i++) {
		struct reboot_service s = {.view = &services.at[i]};

		if (!s.view->self)
			continue;
		h->is_holder |= s.view->self->is_holder;
		if (result == STEP_DONE)
			result = read_postgres_options(h, &s) ? check_service_ready(h, &s) : STEP_WAITING;
	}
	view_services_deinit(&services);
	return result;
}

static json_t *encode_force(const struct handler *h)
{
	return h->request.is_forced ? json_true() : NULL;
}

/* After STEP_DONE, `result` is that of node.check. */
static enum step_result check_safety(struct handler *h)
{
	struct view_safety safety;

	if (!call_daemon(h, "node.check", json_pack("{s:s, s:o*}", "operation", "stop", "force", encode_force(h))))
		return STEP_WAITING;
	if (view_decode_safety(h->result, &safety, &h->error))
		return reject_reply(h, "node.check");
	if (safety.outage)
		return set_reason(h, STEP_FAILED, "%s; %s", safety.outage, rpc_error_find(RPC_ERR_OUTAGE)->hint);
	return safety.blocker ? set_reason(h, STEP_WAITING, "%s", safety.blocker) : STEP_DONE;
}

static enum step_result check_readiness(struct handler *h)
{
	bool is_delayed;

	if (read_status(h) != STEP_DONE)
		return STEP_WAITING;
	if (!h->is_healthy)
		return set_reason(h, STEP_WAITING, "the node has no quorum");
	if (!call_daemon(h, "lease.list", NULL))
		return STEP_WAITING;
	if (view_decode_vote_delay(h->result, &is_delayed, &h->error))
		return reject_reply(h, "lease.list");
	/* The leases may depend on this vote while the next server is down. */
	if (is_delayed)
		return set_reason(h, STEP_WAITING, "the node cannot vote for a new lease holder yet");
	return check_own_services(h);
}

/* ---- inhibitor locks ---- */

/* Returns the reply of logind, or NULL. It blocks, and busctl prints its errors. */
static json_t *list_inhibitors(void)
{
	const int output = memfd_create("inhibitors", MFD_CLOEXEC);
	json_t *reply = NULL;
	pid_t pid;

	if (output < 0)
		return NULL;
	pid = fork();
	if (pid == 0) {
		(void)dup2(output, STDOUT_FILENO);
		execlp("busctl", "busctl", "--json=short", "call", "org.freedesktop.login1", "/org/freedesktop/login1",
			"org.freedesktop.login1.Manager", "ListInhibitors", (char *)NULL);
		perror("cannot run busctl");
		_exit(EXIT_FAILURE);
	}
	if (pid > 0 && waitpid(pid, NULL, 0) == pid && lseek(output, 0, SEEK_SET) == 0)
		reply = json_loadfd(output, 0, NULL);
	close(output);
	return reply;
}

/* Runs in a child process. It prints one lock at most, because the whole list can exceed CHILD_OUTPUT_SIZE. */
static int print_inhibitor(const void *unused)
{
	json_t *reply = list_inhibitors();
	struct reboot_inhibitor lock;
	struct buf text = BUF_INIT;

	(void)unused;
	if (!reply)
		return EXIT_FAILURE;
	if (reboot_find_inhibitor(reply, &lock)) {
		(void)text_escape(&text, bytes_str(lock.who), LOCK_TEXT_MAX);
		(void)buf_printf(&text, "' (PID %lld, UID %lld): ", (long long)lock.pid, (long long)lock.uid);
		(void)text_escape(&text, bytes_str(lock.why), LOCK_TEXT_MAX);
		(void)dprintf(STDOUT_FILENO, "shutdown is inhibited by '%s", buf_cstr(&text));
	}
	buf_deinit(&text);
	json_decref(reply);
	return EXIT_SUCCESS;
}

/* Before systemd 257, `systemctl reboot` ignores the locks for root. Its --check-inhibitors needs systemd 248, and also
 * refuses while another user is logged in. As for systemctl, there are no locks if logind does not respond. */
static enum step_result check_inhibitors(struct handler *h)
{
	struct child child = CHILD_INIT;

	child_start(&child, &(struct child_opts){.function = print_inhibitor, .timeout_ms = LOGIND_MS});
	child_wait(&child);
	if (child.result.output_len > 0)
		return set_reason(h, STEP_WAITING, "%s", child.result.output);
	if (child.result.code != 0)
		out_note(h->c, "assuming that there are no inhibitor locks: busctl %s", child.result.reason);
	return STEP_DONE;
}

/* A wait after the drain would make the last safety check stale. */
static enum step_result check_still_uninhibited(struct handler *h)
{
	return check_inhibitors(h) == STEP_DONE ? STEP_DONE : STEP_FAILED;
}

/* ---- the turn ---- */

/* `ret_owner` borrows from `result`. */
static bool read_turn(struct handler *h, enum reboot_turn *ret, const char **ret_owner)
{
	const char *value = fetch_value(h, LEASE_RESTART);

	if (!value)
		return false;
	*ret = reboot_assess_turn(value, h->self_id, read_wall_ms(), ret_owner);
	return true;
}

static bool is_removed(struct handler *h, const char *peer)
{
	json_t *member = NULL;
	char reason[32];
	const int code = rpc_try(h->c, "member.get", json_pack("{s:s}", "peer", peer), 0, &member, reason);

	json_decref(member);
	return code && strcmp(reason, "not_found") == 0;
}

static enum step_result check_turn(struct handler *h)
{
	enum reboot_turn turn;
	const char *owner = "";

	if (!read_turn(h, &turn, &owner))
		return STEP_WAITING;
	if (turn == REBOOT_TURN_TAKEN && is_removed(h, owner))
		turn = REBOOT_TURN_EXPIRED;
	if (turn == REBOOT_TURN_TAKEN) {
		h->has_waited_for_turn = true;
		if (h->local_timeout_ms) /* any number of servers may be ahead, and each turn expires */
			reboot_set_deadlines(&h->request, read_wall_ms(), h->local_timeout_ms);
		return set_reason(h, STEP_WAITING, "another run is rebooting %s", owner);
	}
	if (turn == REBOOT_TURN_EXPIRED && h->has_waited_for_turn)
		return set_reason(h, STEP_FAILED, "another run has failed at %s", owner);
	return STEP_DONE;
}

/* Runs `update` under the restart lease, so that no other server stores a turn between its read and its write. */
static enum step_result update_turn(struct handler *h, enum step_result (*update)(struct handler *h, json_int_t token))
{
	const int64_t until = cli_clock_ms() + LEASE_WAIT_MS;
	enum step_result result = STEP_WAITING;
	struct view_lease lease;

	if (!call_for_lease(h, "lease.take", LEASE_RESTART))
		return STEP_WAITING;
	while (cli_clock_ms() < until && call_for_lease(h, "lease.get", LEASE_RESTART)) {
		if (view_decode_lease(h->result, &lease, &h->error)) {
			result = reject_reply(h, "lease.get");
			break;
		}
		if (lease.here == LEASES_HELD) {
			result = update(h, (json_int_t)lease.token);
			break;
		}
		(void)set_reason(
			h, STEP_WAITING, "cannot get the restart lease: %s", lease.reason ? lease.reason : "-");
		cli_pause_ms(LEASE_POLL_MS);
	}
	(void)call_for_lease(h, "lease.leave", LEASE_RESTART); /* otherwise it expires */
	return result;
}

static enum step_result store_turn(struct handler *h, json_int_t token, json_t *take_value)
{
	json_t *params = json_pack("{s:s, s:I, s:o*}", "lease", LEASE_RESTART, "token", token, "value", take_value);

	return call_daemon(h, "lease.store", params) ? STEP_DONE : STEP_WAITING;
}

static enum step_result write_own_turn(struct handler *h, json_int_t token)
{
	const enum step_result result = check_turn(h);

	if (result != STEP_DONE)
		return result;
	h->may_have_turn = true;
	return store_turn(h, token, reboot_encode_turn(h->self_id, h->request.ready_by_ms));
}

static enum step_result delete_own_turn(struct handler *h, json_int_t token)
{
	enum reboot_turn turn;
	const char *owner;

	if (!read_turn(h, &turn, &owner))
		return STEP_WAITING;
	return turn == REBOOT_TURN_OURS ? store_turn(h, token, NULL) : STEP_DONE;
}

/* The first check leaves the lease to the server whose turn it is. */
static enum step_result take_turn(struct handler *h)
{
	const enum step_result result = check_turn(h);

	return result == STEP_DONE ? update_turn(h, write_own_turn) : result;
}

static enum step_result await_turn(struct handler *h)
{
	const enum step_result result = take_turn(h);

	return result == STEP_WAITING && read_wall_ms() >= h->request.start_by_ms ? STEP_FAILED : result;
}

static enum step_result release_turn(struct handler *h)
{
	return update_turn(h, delete_own_turn);
}

/* ---- the drain and the reboot ---- */

static enum step_result check_start_time(struct handler *h)
{
	if (reboot_choose_action(&h->request, h->boot_id, h->is_first_attempt, read_wall_ms()) == REBOOT_BEGIN)
		return STEP_DONE;
	return set_reason(h, STEP_FAILED, "the time to begin the reboot has passed");
}

static enum step_result drain_node(struct handler *h)
{
	const int64_t left_ms = h->request.start_by_ms - read_wall_ms();
	json_t *params;

	if (left_ms <= 0)
		return set_reason(h, STEP_FAILED, "no time was left for the drain");
	if (read_status(h) != STEP_DONE)
		return STEP_WAITING;
	/* After the boot, only the request says whether to undrain. */
	if (h->is_first_attempt && h->is_drained != h->request.was_drained)
		return set_reason(h, STEP_FAILED, "it was %s during this run", h->is_drained ? "drained" : "undrained");
	h->may_have_drained = true;
	params = json_pack("{s:b, s:I, s:o*}", "safe", 1, "timeout_ms", (json_int_t)left_ms, "force", encode_force(h));
	if (h->request.was_drained)
		json_object_set_new(params, "borrow", json_true());
	return call_with_limit(h, "node.drain", params, left_ms + UNDO_MS) ? STEP_DONE : STEP_FAILED;
}

static enum step_result check_still_drained(struct handler *h)
{
	if (read_status(h) != STEP_DONE)
		return STEP_WAITING;
	return h->is_drained ? STEP_DONE : set_reason(h, STEP_FAILED, "it was undrained during this run");
}

static enum step_result undrain_node(struct handler *h)
{
	if (h->request.was_drained)
		return STEP_DONE;
	return call_daemon(h, "node.undrain", NULL) ? STEP_DONE : STEP_WAITING;
}

static enum step_result run_reboot_command(struct handler *h)
{
	const struct child_opts o = {
		.shell = h->command, .timeout_ms = h->request.ready_by_ms - read_wall_ms(), .may_daemonize = true};
	struct child child = CHILD_INIT;

	if (h->record_drain && !h->record_drain(h))
		return STEP_FAILED;
	/* From here on the server may go down at any time, so it stays drained and keeps the turn. */
	handle_signals(h, SIG_DFL);
	if (is_terminated)
		return STEP_FAILED;
	out_note(h->c, "rebooting");
	child_start(&child, &o);
	child_wait(&child);
	/* If it was killed or has timed out, the shutdown may be in progress. */
	if (child.result.code <= 0)
		return STEP_DONE;
	if (check_inhibitors(h) != STEP_DONE) /* systemd may have refused for a lock that was just taken */
		return STEP_FAILED;
	return set_reason(h, STEP_FAILED, "the reboot command %s", child.result.reason);
}

/* ---- requests; each function returns the reply ---- */

/* The reason may have been cut within a character. */
static json_t *encode_failure(const char *lead, const char *reason)
{
	char text[2 * REASON_SIZE];

	(void)snprintf(text, sizeof(text), "%s%s", lead, reason);
	return json_pack("{s:b, s:o}", "ok", 0, "reason", msg_output_to_json(bytes_str(text)));
}

/* Returns only if the reboot is local, or the sender has stopped the request.
 * After any other SIGTERM, the next attempt continues it. */
static void exit_unless_stopped(struct handler *h)
{
	rpc_close(h->c);
	if (!h->local_timeout_ms)
		(void)call_daemon(h, "msg.get", json_pack("{s:s*}", "id", getenv("P2POS_MSG_ID")));
	if (!h->local_timeout_ms && view_read_command_state(view_unwrap_message(h->result)) != COMMAND_STOPPING) {
		(void)signal(SIGTERM, SIG_DFL);
		(void)raise(SIGTERM);
	}
	is_terminated = 0;
	(void)set_reason(h, STEP_FAILED, "the request was stopped");
}

static json_t *abandon_reboot(struct handler *h)
{
	const char *lead = "not rebooted: ";
	char reason[REASON_SIZE];

	handle_signals(h, SIG_IGN);
	if (is_terminated)
		exit_unless_stopped(h);
	memcpy(reason, h->reason, sizeof(reason));
	if (h->may_have_drained && !repeat_step(h, undrain_node, read_wall_ms() + UNDO_MS))
		lead = "not rebooted, and it may still be drained: ";
	else if (h->may_have_drained && !h->request.was_drained)
		out_note(h->c, "the drain is undone, and this server is in service");
	if (h->may_have_turn)
		(void)repeat_step(h, release_turn, read_wall_ms() + UNDO_MS); /* otherwise it expires */
	return encode_failure(lead, reason);
}

json_t *reboot_begin(struct handler *h)
{
	/* The second safety check waits until the PostgreSQL standbys follow the new primary. */
	static enum step_result (*const steps[])(struct handler *h) = {check_inhibitors, check_safety,
		drain_node, check_safety, check_still_uninhibited, check_still_drained, check_start_time,
		run_reboot_command};

	handle_signals(h, on_sigterm);
	if (!repeat_step(h, await_turn, INT64_MAX))
		return abandon_reboot(h);
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++)
		if (!repeat_step(h, steps[i], h->request.start_by_ms))
			return abandon_reboot(h);
	while (read_wall_ms() < h->request.ready_by_ms)
		cli_pause_ms(POLL_MS);
	(void)set_reason(h, STEP_FAILED, "the reboot command has had no effect");
	return abandon_reboot(h);
}

static json_t *confirm_reboot(struct handler *h)
{
	if (!repeat_step(h, check_readiness, h->request.ready_by_ms))
		return encode_failure("rebooted, but ", h->reason);
	if (h->may_have_turn && !repeat_step(h, release_turn, h->request.ready_by_ms))
		return encode_failure("rebooted, but leases do not work: ", h->reason);
	return json_pack("{s:b}", "ok", 1);
}

json_t *reboot_resume(struct handler *h)
{
	if (!repeat_step(h, undrain_node, read_wall_ms() + UNDO_MS))
		return encode_failure("rebooted, but it is still drained: ", h->reason);
	return confirm_reboot(h);
}

static json_t *answer_reboot(struct handler *h)
{
	h->may_have_drained = h->may_have_turn = !h->is_first_attempt;
	switch (reboot_choose_action(&h->request, h->boot_id, h->is_first_attempt, read_wall_ms())) {
	case REBOOT_BEGIN: return reboot_begin(h);
	case REBOOT_TOO_LATE:
		(void)set_reason(h, STEP_FAILED, "the request arrived too late");
		return abandon_reboot(h);
	case REBOOT_RESUME: return reboot_resume(h);
	case REBOOT_CONFIRM: break;
	}
	return confirm_reboot(h);
}

json_t *reboot_check(struct handler *h)
{
	json_t *warnings, *x;
	size_t i;

	if (check_turn(h) != STEP_DONE || check_safety(h) != STEP_DONE)
		return encode_failure("", h->reason);
	warnings = json_array();
	json_array_foreach (view_read_consequences(h->result), i, x)
		if (view_is_same(view_read_warning(x).severity, "warning"))
			json_array_append_new(warnings, json_string(view_read_warning(x).text));
	/* This is no refusal, because the reboot may be the repair. */
	if (check_own_services(h) != STEP_DONE)
		json_array_append_new(warnings, msg_output_to_json(bytes_str(h->reason)));
	/* The lock may be released before this server's turn. */
	if (check_inhibitors(h) != STEP_DONE)
		json_array_append_new(warnings, json_string(h->reason));
	return json_pack("{s:b, s:s, s:b, s:b, s:o, s:o*}", "ok", 1, "boot_id", h->boot_id, "drained", h->is_drained,
		"holder", h->is_holder, "warnings", warnings, "force", encode_force(h));
}

bool reboot_read_state(struct handler *h)
{
	return read_boot_id(h) && repeat_step(h, read_status, read_wall_ms() + UNDO_MS);
}

static json_t *answer_request(struct handler *h, json_t *request)
{
	if (!reboot_read_state(h))
		return encode_failure("", h->reason);
	if (view_is_reboot_check(request, &h->request.is_forced))
		return reboot_check(h);
	if (!reboot_decode_request(request, &h->request))
		return encode_failure("", "the request is invalid, or needs a later release");
	return answer_reboot(h);
}

int reboot_handler_run(struct cli *c, const char *command)
{
	const char *signer = getenv("P2POS_MSG_SIGNED_BY"), *attempt = getenv("P2POS_MSG_ATTEMPT");
	struct handler h = {.c = c, .command = command};
	struct buf text = BUF_WITH_MAX(JSON_INPUT_BYTES_MAX);
	json_t *request = NULL, *reply;

	if (!signer || !signer[0] || !attempt)
		return out_fail(c, CLI_NOPERM, NULL, "--handler runs only for a message that an admin has signed");
	h.is_first_attempt = strcmp(attempt, "1") == 0;
	if (secret_read_fd(c, STDIN_FILENO, "standard input", &text) == 0)
		request = json_input_parse(buf_bytes(&text), 0, NULL);
	buf_deinit(&text);
	reply = answer_request(&h, request);
	if (json_object_get(reply, "reason"))
		out_note(c, "%s", out_text(reply, "reason"));
	else if (h.request.boot_id)
		out_note(c, "rebooted and ready");
	(void)json_dumpf(reply, stdout, 0); /* out_finish() reports an error */
	json_decref(reply);
	json_decref(request);
	json_decref(h.result);
	return CLI_OK;
}
