/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/signer.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/local/ssh_agent.h"
#include "cli/process/descriptors.h"
#include "cli/ui/out.h"
#include "proto/base/buf.h"
#include "proto/base/text.h"

#define ANSWER_BYTES_MAX 1024 /* a signature has 88 characters */

struct signer {
	struct cli *c;
	pid_t pid;
	int to, from; /* its standard input and output; -1 = closed */
};

static void run_shell(const char *command, int in, int out)
{
	if (dup2(in, STDIN_FILENO) >= 0 && dup2(out, STDOUT_FILENO) >= 0) {
		signal(SIGPIPE, SIG_DFL);
		execl("/bin/sh", "sh", "-c", command, (char *)NULL);
	}
	_exit(127);
}

static int start(struct signer *s, const char *command)
{
	int in[2], out[2];

	if (pipe2(in, O_CLOEXEC) != 0)
		return out_fail(s->c, CLI_SOFTWARE, NULL, "cannot create a pipe for the signer: %s", strerror(errno));
	if (pipe2(out, O_CLOEXEC) != 0) {
		close(in[0]);
		close(in[1]);
		return out_fail(s->c, CLI_SOFTWARE, NULL, "cannot create a pipe for the signer: %s", strerror(errno));
	}
	s->pid = fork();
	if (s->pid == 0)
		run_shell(command, in[0], out[1]);
	close(in[0]);
	close(out[1]);
	s->to = in[1];
	s->from = out[0];
	if (s->pid < 0)
		return out_fail(s->c, CLI_SOFTWARE, NULL, "cannot start the signer: %s", strerror(errno));
	(void)fcntl(s->to, F_SETFL, O_NONBLOCK); /* a fresh pipe takes it */
	return 0;
}

/* Writes as it reads, and reads to the end; false when the time is over. */
static bool converse(struct signer *s, struct bytes text, struct buf *answer, int64_t until)
{
	uint8_t chunk[512];

	while (s->from >= 0) {
		struct pollfd p[2] = {{.fd = s->from, .events = POLLIN}, {.fd = s->to, .events = POLLOUT}};
		int64_t left = until - cli_clock_ms();
		ssize_t n;

		if (left <= 0)
			return false;
		if (poll(p, 2, left > 60000 ? 60000 : (int)left) < 0 && errno != EINTR)
			return false;
		if (p[1].revents) {
			n = text.len ? write(s->to, text.at, text.len) : 0;
			if (n > 0)
				text = bytes_from(text, (size_t)n);
			if (!text.len || (n < 0 && errno != EAGAIN && errno != EINTR))
				descriptors_close(&s->to); /* one that reads no further may still answer */
		}
		if (p[0].revents) {
			n = read(s->from, chunk, sizeof(chunk));
			if (n == 0 || (n < 0 && errno != EINTR) ||
				(n > 0 && buf_put(answer, bytes_of(chunk, (size_t)n))))
				descriptors_close(&s->from);
		}
	}
	return true;
}

/* Fails only if the program cannot start or times out. `ret_status` is that of waitpid(). */
static int run_program(struct cli *c, struct bytes text, int *ret_status, struct signature *ret)
{
	struct signer s = {.c = c, .to = -1, .from = -1};
	struct buf answer = BUF_WITH_MAX(ANSWER_BYTES_MAX);
	int status = 0, code = start(&s, cli_value(c, "signer"));
	bool in_time = true;

	if (!code)
		in_time = converse(&s, text, &answer, cli_clock_ms() + (c->timeout_ms ? c->timeout_ms : SIGNER_MS));
	descriptors_close(&s.to);
	descriptors_close(&s.from);
	if (s.pid > 0) {
		if (!in_time)
			(void)kill(s.pid, SIGTERM); /* it may have ended a moment ago */
		while (waitpid(s.pid, &status, 0) < 0 && errno == EINTR)
			;
	}
	if (!code && !in_time)
		code = out_fail_error(c, RPC_ERR_TIMEOUT, "allow more time: --timeout 1m", NULL,
			"timed out waiting for the signer");
	*ret_status = status;
	signature_parse(text_trim(buf_bytes(&answer)), ret);
	buf_deinit(&answer);
	return code;
}

static int sign_with_program(struct cli *c, const struct admin *a, struct bytes text, struct signature *ret)
{
	int status, code = run_program(c, text, &status, ret);

	if (code)
		return code;
	if (status != 0)
		return out_fail(c, CLI_FAILED, "test the signer manually: it receives the text on standard input",
			"the signer failed (%s %d)", WIFEXITED(status) ? "exit code" : "signal",
			WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
	if (ret->form != SIGNATURE_GIVEN)
		return out_fail(c, CLI_DATAERR, "the signer must print a 64-byte Ed25519 signature in base64",
			"the signer did not print a valid signature");
	if (signature_verify_peer(&a->id, text, ret))
		return out_fail(c, CLI_DATAERR,
			"the signer must sign the exact input, with the key of the admin named in the proof",
			"the signature does not match the admin's key");
	return 0;
}

int signer_sign(struct cli *c, const struct admin *a, struct bytes text, struct signature *ret)
{
	switch (a->place) {
	case ADMIN_KEY_IN_SIGNER: return sign_with_program(c, a, text, ret);
	case ADMIN_KEY_IN_AGENT:
		ret->form = SIGNATURE_GIVEN;
		return ssh_agent_sign(c, &a->public_key, text, ret->at);
	case ADMIN_KEY_IN_FILE: break;
	}
	signature_make(&a->key, text, ret);
	return 0;
}

/* A program that was written for an earlier release may sign nothing but snapshots. The link is then omitted. */
static int sign_link(struct cli *c, const struct admin *a, const struct snapshot *s, struct chain *link)
{
	struct buf text = BUF_INIT;
	int status, code;

	chain_signed_text(&text, link, s->cluster_id, s->hash);
	if (a->place == ADMIN_KEY_IN_SIGNER) {
		code = run_program(c, buf_bytes(&text), &status, &link->sig);
		link->is_given = status == 0 && signature_verify_peer(&a->id, buf_bytes(&text), &link->sig) == 0;
	} else {
		code = signer_sign(c, a, buf_bytes(&text), &link->sig);
	}
	buf_deinit(&text);
	return code;
}

static int sign_description(struct cli *c, const struct admin *a, struct snapshot *s)
{
	struct buf text = BUF_INIT;
	int code;

	snapshot_description_text(&text, s);
	code = signer_sign(c, a, buf_bytes(&text), &s->description.sig);
	buf_deinit(&text);
	return code;
}

int signer_refuse_snapshot(struct cli *c, enum snapshot_reason why)
{
	return out_fail_error(c, RPC_ERR_SNAPSHOT_REJECTED, NULL,
		json_pack("{s:s}", "detail", snapshot_reason_name(why)), "cannot sign: %s", snapshot_reason_text(why));
}

int signer_sign_snapshot(struct cli *c, const struct admin *a, const struct chain *link, struct snapshot *s)
{
	struct chain signed_link = link ? *link : (struct chain){0};
	struct buf text = BUF_INIT;
	struct signature sig;
	/* The link comes first, so that a program that saves its last input still saves the snapshot's text. */
	int code = link ? sign_link(c, a, s, &signed_link) : 0;

	if (!code && s->description.body)
		code = sign_description(c, a, s);
	if (code)
		return code;
	(void)snapshot_signed_text(&text, s); /* the buffer has no limit */
	code = signer_sign(c, a, buf_bytes(&text), &sig);
	buf_deinit(&text);
	if (code)
		return code;
	if (snapshot_seal(s, sig.at))
		return signer_refuse_snapshot(c, SNAPSHOT_TOO_LARGE);
	if (signed_link.is_given)
		(void)snapshot_put_chain(s, &signed_link); /* a snapshot of the largest size is valid without it */
	else if (link)
		out_note(c, "warning: the signer did not sign the text that starts with p2pos/chain, so an audit will "
			"report this snapshot as unlinked");
	return 0;
}
