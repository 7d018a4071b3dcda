/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ssh.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/bridge.h"
#include "cli/local/passphrase.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"

/* A login that takes longer fails as timed out. --timeout replaces the first two. */
#define LOGIN_MS            30000
#define LOGIN_PROMPT_MS     120000 /* the user may have to type a password */
#define LOGIN_BACKGROUND_MS 5000   /* the live view does not respond meanwhile */

#define BACKOFF_MS_MIN   500 /* between two logins; doubles with each failure */
#define BACKOFF_MS_MAX   4000
#define EXIT_MS          5000 /* for ssh to exit; then it is killed */
#define TICK_MS          100
#define NOISE_BYTES_MAX  65536 /* before the greeting; more is a protocol error */
#define STDERR_BYTES_MAX 65536 /* more is discarded */
#define STDOUT_BYTES_MAX ((size_t)16 * 1024 * 1024) /* of a command; more is a protocol error */
#define LINE_SIZE        256   /* a longer line is cut */

#define STATUS_SSH_FAILED 255
#define STATUS_NOT_FOUND  127 /* from the server's shell */
#define STATUS_NO_SUDO    1   /* sudo has not run the command */

#define SUDO_PROMPT      "p2pos-sudo-password:"
#define SUDO_PROMPTS_MAX 3 /* in one login; then it fails */

enum login_result {
	LOGIN_CONNECTED,
	LOGIN_NO_SSH,
	LOGIN_UNREACHABLE,
	LOGIN_REFUSED,
	LOGIN_SUDO_REFUSED,
	LOGIN_TIMED_OUT,
	LOGIN_NO_PROGRAM,
	LOGIN_OLD_PROGRAM,
	LOGIN_NO_BRIDGE,
	LOGIN_SOCKET_DENIED,
	LOGIN_DAEMON_DOWN,
};

struct ssh_session {
	pid_t pid;     /* 0: not running */
	int fd;        /* the other end is the standard input and output of ssh */
	int stderr_fd; /* a file in memory, because a full pipe would block ssh */
	const char *arguments; /* of p2posctl on the server; NULL: it runs the bridge */
	int start_errno;
	bool may_prompt;
	size_t stderr_shown;
	size_t stderr_answered; /* the end of the last prompt of sudo */
	int sudo_prompts;
	int64_t clock_offset_s;
	bool has_keepalive;
	pthread_t keepalive;
	char stderr_text[STDERR_BYTES_MAX + 1];
};

/* Shared by all sessions of the process, because servers ban clients that log in too often. */
static int64_t next_login_ms, backoff_ms = BACKOFF_MS_MIN;

bool ssh_uses_sudo;
/* With its newline. It serves later logins too, until it is refused: repeating it then could lock the account. */
static struct buf sudo_password = {.max = PASSPHRASE_TEXT_MAX, .secret = true};

/* The login shell may be fish, which interprets a backslash between single quotes, or csh, which interprets "!". */
void ssh_put_word(struct buf *out, const char *word)
{
	static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-@:/";

	if (*word && !word[strspn(word, plain)]) {
		(void)buf_printf(out, " %s", word);
		return;
	}
	(void)buf_put_str(out, " '");
	for (; *word; word++) {
		if (strchr("'\\!", *word))
			(void)buf_printf(out, "'\\%c'", *word);
		else
			(void)buf_put_u8(out, (uint8_t)*word);
	}
	(void)buf_put_u8(out, '\'');
}

void ssh_put_option(struct buf *out, const char *option, const char *value)
{
	if (!value)
		return;
	ssh_put_word(out, option);
	ssh_put_word(out, value);
}

/* ---- the process ---- */

/* ssh does not pass BatchMode on to the ssh for a ProxyJump host. That one inherits the environment, which sends its
 * prompts to a program that fails. The caller frees the array. */
static char **make_environment(bool may_prompt)
{
	size_t count = 0;
	char **env;

	while (environ[count])
		count++;
	env = xcalloc(count + 3, sizeof(*env));
	count = 0;
	for (char **variable = environ; *variable; variable++)
		if (may_prompt || strncmp(*variable, "SSH_ASKPASS", strlen("SSH_ASKPASS")) != 0)
			env[count++] = *variable;
	if (!may_prompt) {
		env[count++] = "SSH_ASKPASS=/bin/false";
		env[count] = "SSH_ASKPASS_REQUIRE=force";
	}
	return env;
}

/* Returns 0 or an errno. */
static int spawn_ssh(struct ssh_session *s, const char *host, const char *command, int stdio_fd)
{
	/* These override the settings for interactive logins in the user's configuration. The process must not become
	 * a connection master, because closing this session would then end others. It does use an existing master.
	 * classify_exit() needs the messages of the default log level. */
	const char *argv[] = {"ssh", "-T", "-a", "-x", "-oClearAllForwardings=yes", "-oRemoteCommand=none",
		"-oControlMaster=no", "-oServerAliveInterval=10", "-oServerAliveCountMax=3", "-oLogLevel=INFO",
		s->may_prompt ? "-oBatchMode=no" : "-oBatchMode=yes", "--", host, command, NULL};
	char **env = make_environment(s->may_prompt);
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attributes;
	sigset_t signals;
	pid_t pid;
	int e;

	posix_spawnattr_init(&attributes);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	sigemptyset(&signals);
	posix_spawnattr_setsigmask(&attributes, &signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGPIPE);
	posix_spawnattr_setsigdefault(&attributes, &signals);
	posix_spawn_file_actions_init(&files);
	/* This one comes first, because it has a low number if a standard descriptor was closed. */
	e = posix_spawn_file_actions_adddup2(&files, s->stderr_fd, STDERR_FILENO);
	if (!e)
		e = posix_spawn_file_actions_adddup2(&files, stdio_fd, STDIN_FILENO);
	if (!e)
		e = posix_spawn_file_actions_adddup2(&files, stdio_fd, STDOUT_FILENO);
	if (!e) /* NOLINTNEXTLINE(performance-no-int-to-ptr): the arguments are not changed */
		e = posix_spawnp(&pid, argv[0], &files, &attributes, (char **)(uintptr_t)argv, env);
	if (!e)
		s->pid = pid;
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attributes);
	free(env);
	return e;
}

/* The bridge waits up to `wait_ms` for the daemon, which saves logins. Returns 0 or an errno. */
static int start_ssh(struct ssh_session *s, const struct cli *c, int64_t wait_ms)
{
	static const char bridge_script[] = "p2posctl rpc bridge";
	/* The shell greets, so that this works with every release. It then waits for a line, so that a login which this
	 * side has given up runs nothing. */
	static const char command_script[] =
		"echo && echo " BRIDGE_GREETING "0 0 && /bin/sh -c 'read line' && exec p2posctl";
	static const char prompting_script[] = "sudo -S -p " SUDO_PROMPT " /bin/sh -c";
	static const char silent_script[] = "sudo -n /bin/sh -c"; /* an unanswered prompt may count as a failure */
	struct buf command = BUF_INIT, as_root = BUF_INIT;
	int pair[2], e;

	s->stderr_fd = memfd_create("ssh-stderr", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	if (s->stderr_fd < 0)
		return errno;
	if (ftruncate(s->stderr_fd, STDERR_BYTES_MAX) != 0)
		return errno;
	if (fcntl(s->stderr_fd, F_ADD_SEALS, F_SEAL_GROW) != 0)
		return errno;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
		return errno;
	s->fd = pair[0];
	if (s->arguments) {
		(void)buf_printf(&command, "%s%s", command_script, s->arguments);
	} else {
		(void)buf_printf(&command, "%s --timeout %dms --wait-daemon=%lldms", bridge_script, BRIDGE_SILENCE_MS,
			(long long)wait_ms);
		ssh_put_option(&command, "--socket", c->socket);
	}
	if (ssh_uses_sudo) {
		(void)buf_put_str(&as_root, s->may_prompt || sudo_password.len ? prompting_script : silent_script);
		ssh_put_word(&as_root, buf_cstr(&command));
	}
	e = spawn_ssh(s, c->host, buf_cstr(ssh_uses_sudo ? &as_root : &command), pair[1]);
	close(pair[1]);
	buf_deinit(&as_root);
	buf_deinit(&command);
	return e;
}

/* Returns the exit status of ssh. A signal counts as a failure of ssh itself. */
static int reap_ssh(struct ssh_session *s)
{
	int64_t until = cli_clock_ms() + EXIT_MS;
	int status = 0;

	assert(s->pid > 0);
	while (waitpid(s->pid, &status, WNOHANG) == 0) {
		if (cli_clock_ms() >= until)
			(void)kill(s->pid, SIGKILL);
		cli_pause_ms(2);
	}
	s->pid = 0;
	return WIFEXITED(status) ? WEXITSTATUS(status) : STATUS_SSH_FAILED;
}

/* Runs in a thread, because the command may wait at a prompt or for a signer. Ends when the socket is shut down. */
static void *send_keepalives(void *arg)
{
	const struct ssh_session *s = arg;
	struct pollfd hangup = {.fd = s->fd};

	while (poll(&hangup, 1, BRIDGE_KEEPALIVE_MS) <= 0)
		(void)send(s->fd, &(char){BRIDGE_KEEPALIVE}, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
	return NULL;
}

/* The thread blocks all signals, so that they reach the command. Returns 0 or an errno. */
static int start_keepalive(struct ssh_session *s)
{
	sigset_t all, before;
	int e;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	e = pthread_create(&s->keepalive, NULL, send_keepalives, s);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	s->has_keepalive = e == 0;
	return e;
}

void ssh_close(struct ssh_session *s)
{
	if (s->fd >= 0) {
		(void)shutdown(s->fd, SHUT_RDWR);
		if (s->has_keepalive)
			pthread_join(s->keepalive, NULL);
		close(s->fd);
	}
	if (s->pid > 0 && waitpid(s->pid, NULL, WNOHANG) == 0) {
		(void)kill(s->pid, SIGTERM);
		(void)reap_ssh(s);
	}
	if (s->stderr_fd >= 0)
		close(s->stderr_fd);
	free(s);
}

/* ---- messages from ssh and the server ---- */

/* Returns all text so far, without carriage returns. */
static char *read_stderr(struct ssh_session *s)
{
	ssize_t n = pread(s->stderr_fd, s->stderr_text, STDERR_BYTES_MAX, 0);
	size_t len = 0;

	for (ssize_t i = 0; i < n && s->stderr_text[i]; i++)
		if (s->stderr_text[i] != '\r')
			s->stderr_text[len++] = s->stderr_text[i];
	s->stderr_text[len] = '\0';
	return s->stderr_text;
}

/* A user at a terminal must see warnings about the host key, and instructions for a second factor. */
static void show_stderr(struct ssh_session *s, const struct cli *c)
{
	const char *text, *end;

	if (!s->may_prompt && !c->verbose)
		return;
	text = read_stderr(s) + s->stderr_shown;
	end = strrchr(text, '\n');
	if (!end)
		return;
	out_note(c, "%.*s", (int)(end - text), text);
	s->stderr_shown += (size_t)(end - text) + 1;
}

/* Returns the last line, except for an indented one, which is a hint of the server's p2posctl. */
static const char *find_cause(struct ssh_session *s)
{
	const char *cause = "no error message";
	char *rest = read_stderr(s) + s->stderr_answered, *line;

	while ((line = strsep(&rest, "\n")))
		if (line[0] && line[0] != ' ')
			cause = line;
	return cause;
}

/* ---- logging in ---- */

static enum login_result classify_exit(struct ssh_session *s)
{
	/* ssh has one exit status for all of its failures. Its messages are not translated. */
	static const char *const refusals[] = {
		"Permission denied (", "Host key verification failed", "Too many authentication failures"};
	int status = reap_ssh(s);

	if (ssh_uses_sudo && status == STATUS_NO_SUDO)
		return LOGIN_SUDO_REFUSED;
	if (ssh_uses_sudo && status == STATUS_NOT_FOUND && strstr(find_cause(s), "sudo"))
		return LOGIN_SUDO_REFUSED;
	if (status == STATUS_NOT_FOUND)
		return LOGIN_NO_PROGRAM;
	if (status == CLI_USAGE)
		return LOGIN_OLD_PROGRAM;
	if (status != STATUS_SSH_FAILED)
		return LOGIN_NO_BRIDGE;
	for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++)
		if (strstr(read_stderr(s), refusals[i]))
			return LOGIN_REFUSED;
	return LOGIN_UNREACHABLE;
}

static enum login_result parse_greeting(struct ssh_session *s, const char *fields, wall_t began)
{
	const int64_t status = number_next(&fields);
	const char *end = fields;
	int64_t server_s = number_next(&end), now_s = cli_now().sec;

	if (end == fields || server_s < 0)
		return LOGIN_NO_BRIDGE;
	if (status == CLI_NOPERM)
		return LOGIN_SOCKET_DENIED;
	if (status == CLI_UNAVAILABLE)
		return LOGIN_DAEMON_DOWN;
	if (status != 0) {
		(void)reap_ssh(s); /* the error message may arrive after the greeting */
		return LOGIN_NO_BRIDGE;
	}
	/* The server read its clock at some time during the login, so a slow login is not taken for an offset. */
	if (server_s > now_s)
		s->clock_offset_s = server_s - now_s;
	else if (server_s < began.sec)
		s->clock_offset_s = server_s - began.sec;
	return LOGIN_CONNECTED;
}

/* Without a terminal, sudo prompts on standard error and reads standard input. The password is sent only after that
 * prompt, and other input only after the greeting, so neither reaches the wrong program. Returns false if a prompt
 * stays unanswered. The time for typing is added to `until`. */
static bool answer_sudo(struct ssh_session *s, struct cli *c, int64_t *until)
{
	const int64_t began = cli_clock_ms();
	char prompt[LINE_SIZE];

	if (!strstr(read_stderr(s) + s->stderr_answered, SUDO_PROMPT))
		return true;
	show_stderr(s, c);
	s->stderr_shown = s->stderr_answered = strlen(read_stderr(s));
	if (++s->sudo_prompts > SUDO_PROMPTS_MAX)
		return false;
	if (s->sudo_prompts > 1)
		buf_deinit(&sudo_password);
	(void)snprintf(prompt, sizeof(prompt), "[sudo] password for %s", c->host);
	if (sudo_password.len == 0 && s->may_prompt)
		(void)passphrase_prompt(c, prompt, &sudo_password); /* after an error, it is empty */
	*until += cli_clock_ms() - began;
	if (sudo_password.len == 0 || sudo_password.data[sudo_password.len - 1] != '\n')
		return false;
	return send(s->fd, sudo_password.data, sudo_password.len, MSG_NOSIGNAL) > 0;
}

/* Reads single bytes, because whatever follows the greeting belongs to the RPC client. */
static enum login_result await_greeting(struct ssh_session *s, struct cli *c, int64_t until, wall_t began)
{
	char line[LINE_SIZE];
	size_t len = 0, total = 0;

	while (total < NOISE_BYTES_MAX) {
		struct pollfd p = {.fd = s->fd, .events = POLLIN};
		char byte;

		if (cli_clock_ms() >= until)
			return LOGIN_TIMED_OUT;
		if (poll(&p, 1, TICK_MS) <= 0) {
			if (ssh_uses_sudo && !answer_sudo(s, c, &until))
				return LOGIN_SUDO_REFUSED;
			show_stderr(s, c);
			continue;
		}
		if (read(s->fd, &byte, 1) != 1)
			return classify_exit(s);
		total++;
		if (byte == '\n') {
			line[len] = '\0';
			if (strncmp(line, BRIDGE_GREETING, strlen(BRIDGE_GREETING)) == 0)
				return parse_greeting(s, line + strlen(BRIDGE_GREETING), began);
			len = 0;
		} else if (len + 1 < sizeof(line)) {
			line[len++] = byte;
		}
	}
	return LOGIN_NO_BRIDGE;
}

static int64_t choose_login_ms(const struct cli *c, int64_t until)
{
	if (until == 0)
		return LOGIN_BACKGROUND_MS;
	if (c->timeout_ms)
		return c->timeout_ms;
	return c->no_input ? LOGIN_MS : LOGIN_PROMPT_MS;
}

static enum login_result log_in(struct ssh_session *s, struct cli *c, int64_t until)
{
	int64_t now = cli_clock_ms(), wait_ms = until > now ? until - now : 0;
	wall_t began = cli_now();
	enum login_result result;

	s->fd = s->stderr_fd = -1;
	s->may_prompt = until != 0 && !c->no_input;
	s->start_errno = start_ssh(s, c, wait_ms);
	if (s->start_errno)
		return LOGIN_NO_SSH;
	result = await_greeting(s, c, now + wait_ms + choose_login_ms(c, until), began);
	if (result == LOGIN_SUDO_REFUSED)
		buf_deinit(&sudo_password);
	if (result != LOGIN_CONNECTED)
		return result;
	show_stderr(s, c);
	if (s->arguments)
		return LOGIN_CONNECTED;
	s->start_errno = start_keepalive(s);
	return s->start_errno ? LOGIN_NO_SSH : LOGIN_CONNECTED;
}

static int exit_code_of(enum login_result result)
{
	switch (result) {
	case LOGIN_CONNECTED: return CLI_OK;
	case LOGIN_NO_SSH:
	case LOGIN_UNREACHABLE:
	case LOGIN_DAEMON_DOWN: return CLI_UNAVAILABLE;
	case LOGIN_TIMED_OUT: return CLI_TEMPFAIL;
	case LOGIN_NO_PROGRAM:
	case LOGIN_OLD_PROGRAM:
	case LOGIN_NO_BRIDGE: return CLI_PROTOCOL;
	case LOGIN_REFUSED:
	case LOGIN_SUDO_REFUSED:
	case LOGIN_SOCKET_DENIED: return CLI_NOPERM;
	}
	return CLI_SOFTWARE;
}

static void print_failure(struct ssh_session *s, struct cli *c, enum login_result result)
{
	const char *hint = "check that ssh can run a command on that server", *cause = find_cause(s);
	int code = exit_code_of(result);

	switch (result) {
	case LOGIN_CONNECTED: break;
	case LOGIN_NO_SSH:
		out_fail(c, code, "install the OpenSSH client", "--host: cannot run ssh: %s", strerror(s->start_errno));
		break;
	case LOGIN_UNREACHABLE: out_fail(c, code, hint, "cannot connect to %s: %.300s", c->host, cause); break;
	case LOGIN_REFUSED: out_fail(c, code, hint, "cannot log in to %s: %.300s", c->host, cause); break;
	case LOGIN_SUDO_REFUSED:
		out_fail(c, code, "a password needs a terminal, and no --json; otherwise check the server's sudoers",
			"--sudo: cannot become root on %s: %.300s", c->host, cause);
		break;
	case LOGIN_TIMED_OUT: out_fail(c, code, hint, "timed out logging in to %s", c->host); break;
	case LOGIN_NO_BRIDGE:
		out_fail(c, code, hint, "the login to %s did not reach the control socket: %.300s", c->host, cause);
		break;
	case LOGIN_NO_PROGRAM:
		out_fail(c, code, "install p2pos on the server, in the PATH of the SSH user",
			"%s has no p2posctl: %.300s", c->host, cause);
		break;
	case LOGIN_OLD_PROGRAM:
		out_fail(c, code, "upgrade p2pos on the server", "the p2pos version on %s is too old for --host",
			c->host);
		break;
	case LOGIN_SOCKET_DENIED:
		out_fail_error(c, RPC_ERR_PERMISSION_DENIED,
			"use --sudo, or log in as root or as a user in the server's p2pos group", NULL,
			"permission denied: cannot open the control socket on %s", c->host);
		break;
	case LOGIN_DAEMON_DOWN:
		out_fail(c, code, "start it on that server: systemctl start p2posd", "p2posd is not running on %s",
			c->host);
		break;
	}
}

static void schedule_next_login(enum login_result result)
{
	if (result == LOGIN_CONNECTED)
		backoff_ms = BACKOFF_MS_MIN;
	next_login_ms = cli_clock_ms() + backoff_ms;
	if (result != LOGIN_CONNECTED && backoff_ms < BACKOFF_MS_MAX)
		backoff_ms *= 2;
}

static int open_session(struct cli *c, const char *arguments, int64_t until, bool print, struct ssh_session **ret)
{
	assert(c->host);
	for (;;) {
		int64_t pause_ms = next_login_ms - cli_clock_ms();
		enum login_result result;
		struct ssh_session *s;

		if (pause_ms > 0 && until == 0)
			return CLI_UNAVAILABLE;
		if (pause_ms > 0)
			cli_pause_ms((int)pause_ms);
		s = xcalloc(1, sizeof(*s));
		s->arguments = arguments;
		result = log_in(s, c, until);
		schedule_next_login(result);
		if (result == LOGIN_CONNECTED) {
			*ret = s;
			return 0;
		}
		if (result == LOGIN_UNREACHABLE && cli_clock_ms() < until) {
			ssh_close(s); /* the server may be booting */
			continue;
		}
		if (print)
			print_failure(s, c, result);
		ssh_close(s);
		return exit_code_of(result);
	}
}

int ssh_open(struct cli *c, int64_t until, bool print, struct ssh_session **ret)
{
	return open_session(c, NULL, until, print, ret);
}

/* ---- a command on the server ---- */

/* A command that fails early does not read its input, so errors are left to its exit status. */
static void send_input(const struct ssh_session *s, struct bytes input)
{
	ssize_t n = send(s->fd, "\n", 1, MSG_NOSIGNAL);

	for (size_t sent = 0; n > 0 && sent < input.len; sent += (size_t)n)
		n = send(s->fd, input.at + sent, input.len - sent, MSG_NOSIGNAL);
	(void)shutdown(s->fd, SHUT_WR);
}

static int await_command(struct ssh_session *s, struct cli *c, struct ssh_result *r)
{
	uint8_t chunk[4096];
	ssize_t n;

	while ((n = read(s->fd, chunk, sizeof(chunk))) > 0)
		if (buf_put(&r->out, bytes_of(chunk, (size_t)n)))
			return out_fail(c, CLI_PROTOCOL, NULL, "the command on %s printed more than 16 MiB", c->host);
	r->code = reap_ssh(s);
	if (r->code == STATUS_NOT_FOUND) {
		print_failure(s, c, LOGIN_NO_PROGRAM);
		return exit_code_of(LOGIN_NO_PROGRAM);
	}
	if (r->code == STATUS_SSH_FAILED)
		return out_fail(c, CLI_UNAVAILABLE, "a change may have taken effect; check the node: p2posctl status",
			"lost the connection to %s during the command", c->host);
	return 0;
}

int ssh_run(struct cli *c, const char *arguments, struct bytes input, struct ssh_result *ret)
{
	struct ssh_result r = {.out = BUF_WITH_MAX(STDOUT_BYTES_MAX), .errors = BUF_INIT};
	struct ssh_session *s = NULL;
	int code = open_session(c, arguments, cli_clock_ms() + c->wait_ms, true, &s);
	size_t login_bytes;

	if (!s)
		return code;
	login_bytes = strlen(read_stderr(s));
	send_input(s, input);
	code = await_command(s, c, &r);
	if (code) {
		buf_deinit(&r.out);
	} else {
		(void)buf_put_str(&r.errors, read_stderr(s) + login_bytes);
		*ret = r;
	}
	ssh_close(s);
	return code;
}

int ssh_fd(const struct ssh_session *s)
{
	return s->fd;
}

int64_t ssh_clock_offset_s(const struct ssh_session *s)
{
	return s->clock_offset_s;
}
