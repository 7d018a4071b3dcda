/* SPDX-License-Identifier: Apache-2.0 */
/* reboot_local.c: root reboots its own server, with the same steps and turns as the handler of a request.
 *
 * Just before the reboot command, it writes a record. p2posd.service pulls in p2pos-resume.service, which finds the
 * record in the next boot. The record names the drain by its time, so a drain by an operator is never undone. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/node/reboot_handler.h"
#include "cli/cmd/node/reboot_steps.h"
#include "cli/local/json_input.h"
#include "cli/rpc.h"
#include "cli/process/child.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/jsontext.h"
#include "proto/p2pos/author.h"

#define RECORD_PATH "/var/lib/p2pos-reboot.json" /* outside the directory that p2posd can write */
#define LOCK_PATH   "/run/p2pos-reboot.lock"
#define RESUME_UNIT "p2pos-resume.service"

/* A soft reboot would keep the kernel and the boot ID. */
static const char reboot_script[] = "SYSTEMCTL_SKIP_AUTO_SOFT_REBOOT=1 systemctl reboot";

struct reboot_record {
	bool has_rebooted; /* it is from an earlier boot */
	bool owns_drain;   /* the reboot has set the present drain */
	json_int_t timeout_ms;
	char reason[AUTHOR_REASON_MAX + 1]; /* of that drain, which the undrain must repeat */
};

static bool write_record(struct handler *h)
{
	json_t *json = json_pack("{s:s, s:s*, s:I, s:I}", "boot_id", h->boot_id, "reason", h->c->reason, "drained_sec",
		(json_int_t)(h->request.was_drained ? 0 : h->drained_sec), "timeout_ms",
		(json_int_t)h->local_timeout_ms);
	struct buf text = BUF_INIT;
	int err;

	(void)jsontext_put(&text, json); /* the buffer is unlimited */
	err = file_replace(RECORD_PATH, buf_bytes(&text), 0644);
	if (err)
		(void)snprintf(h->reason, sizeof(h->reason), "cannot write " RECORD_PATH ": %s", err_text(err));
	buf_deinit(&text);
	json_decref(json);
	return err == 0;
}

/* A missing or invalid record reads as zero. */
static struct reboot_record read_record(const struct handler *h)
{
	json_t *json = json_input_load(RECORD_PATH, 0);
	json_int_t drained_sec, timeout_ms;
	struct reboot_record r = {0};
	const char *boot_id, *reason = "";

	if (json_unpack(json, "{s:s, s?s, s:I, s:I}", "boot_id", &boot_id, "reason", &reason, "drained_sec",
		    &drained_sec, "timeout_ms", &timeout_ms) == 0)
		r = (struct reboot_record){.has_rebooted = strcmp(boot_id, h->boot_id) != 0,
			.owns_drain = h->is_drained && drained_sec == h->drained_sec,
			.timeout_ms = timeout_ms};
	(void)snprintf(r.reason, sizeof(r.reason), "%s", reason);
	json_decref(json);
	return r;
}

/* If the undrain has failed, the record stays, so that a later start of p2posd repeats it. */
static void forget_record(struct handler *h)
{
	if (reboot_read_state(h) && !read_record(h).owns_drain)
		(void)unlink(RECORD_PATH);
}

/* The lock lasts until the process ends. Returns 0 or an errno value. */
static int lock_reboot(void)
{
	const int fd = open(LOCK_PATH, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	return fd < 0 || flock(fd, LOCK_EX | LOCK_NB) != 0 ? errno : 0;
}

/* A copy of p2posd.service from an earlier release does not. */
static bool starts_resume_unit(void)
{
	char *const argv[] = {"systemctl", "show", "--property=Wants", "p2posd.service", NULL};
	const struct child_result shown = child_run(argv, RPC_TIMEOUT_MS_DEFAULT);

	return strstr(shown.output, RESUME_UNIT) != NULL;
}

static int check_caller(struct cli *c)
{
	if (c->host || strcmp(rpc_socket_path(c), CLI_SOCKET_DEFAULT) != 0)
		return out_fail(c, CLI_USAGE, NULL,
			"with --host or another socket, name the servers to reboot, such as web2, role=web or @all");
	if (geteuid() != 0)
		return out_fail(c, CLI_NOPERM, NULL, "only root can reboot this server");
	return 0;
}

static void print_reply(struct cli *c, json_t *reply)
{
	const json_t *warnings = json_object_get(reply, "warnings");

	puts(cli_given(c, "resume") ? "rebooted and ready" : "this server can reboot now");
	for (size_t i = 0; i < json_array_size(warnings); i++)
		out_note(c, "Warning: %s", json_string_value(json_array_get(warnings, i)));
}

static int finish(struct handler *h, json_t *take_reply)
{
	const char *failure = take_reply ? reboot_decode_reply(take_reply, false).failure : h->reason;
	const int code = failure ? out_fail(h->c, CLI_FAILED, NULL, "%s", failure)
				 : out_result(h->c, json_incref(take_reply), CLI_OK, print_reply);

	json_decref(take_reply);
	json_decref(h->result);
	return code;
}

int reboot_local_run(struct cli *c, int64_t timeout_ms)
{
	struct handler h = {.c = c,
		.command = reboot_script,
		.request = {.boot_id = h.boot_id, .is_forced = cli_given(c, "force")},
		.local_timeout_ms = timeout_ms,
		.record_drain = write_record};
	int code = check_caller(c);
	json_t *reply;

	if (!code && !c->yes && !cli_given(c, "dry-run"))
		code = out_require_consent(c, "Drain and reboot this server?");
	if (!code)
		code = rpc_connect(c);
	if (!code)
		code = drain_refuse_own_lease(c);
	if (code)
		return code;
	if (!starts_resume_unit())
		return out_fail(c, CLI_CONFIG, NULL,
			"this server would stay drained after the reboot, because p2posd.service lacks "
			"Wants=" RESUME_UNIT);
	code = lock_reboot();
	if (code)
		return out_fail(c, CLI_FAILED, NULL, "cannot lock " LOCK_PATH ": %s",
			code == EWOULDBLOCK ? "a reboot of this server is in progress" : strerror(code));
	if (!reboot_read_state(&h))
		return finish(&h, NULL);
	if (cli_given(c, "dry-run"))
		return finish(&h, reboot_check(&h));
	h.may_have_drained = read_record(&h).owns_drain; /* an earlier run was killed */
	h.request.was_drained = h.is_drained && !h.may_have_drained;
	h.is_first_attempt = !h.may_have_drained;
	reboot_set_deadlines(&h.request, wall_to_ms(cli_now()), timeout_ms);
	reply = reboot_begin(&h);
	forget_record(&h);
	return finish(&h, reply);
}

int reboot_local_resume(struct cli *c)
{
	struct handler h = {.c = c, .may_have_turn = true};
	const int code = check_caller(c);
	struct reboot_record record;
	json_t *reply;

	if (code)
		return code;
	if (lock_reboot() == EWOULDBLOCK) /* p2posd has restarted during `node reboot` */
		return CLI_OK;
	if (!reboot_read_state(&h))
		return finish(&h, NULL);
	record = read_record(&h);
	if (!record.has_rebooted) {
		json_decref(h.result);
		return CLI_OK;
	}
	h.request.was_drained = !record.owns_drain;
	reboot_set_deadlines(&h.request, wall_to_ms(cli_now()), record.timeout_ms);
	c->reason = record.owns_drain && record.reason[0] ? record.reason : NULL;
	reply = reboot_resume(&h);
	c->reason = NULL;
	forget_record(&h);
	return finish(&h, reply);
}
