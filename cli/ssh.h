/* SPDX-License-Identifier: Apache-2.0 */
/* ssh.h: a connection to the control socket of the server in --host, through an ssh process (see bridge.h).
 *
 * One session is one control connection, so subscriptions and leases last as long as it does. It cannot pass file
 * descriptors. */
#ifndef P2POS_CLI_SSH_H
#define P2POS_CLI_SSH_H

#include "cli/cli.h"
#include "proto/base/buf.h"

struct ssh_session;

extern bool ssh_uses_sudo; /* --sudo: every session of this process becomes root on the server */

/* Logs in and connects. Waits until `until` (of cli_clock_ms) for a server that is unreachable or whose daemon is
 * down. With `until` 0, it never prompts, and blocks for a few seconds at most. Repeated logins back off, so callers
 * may retry as often as with a local socket. Returns 0 or an exit code; the error is printed if `print` is set. */
int ssh_open(struct cli *c, int64_t until, bool print, struct ssh_session **ret);

struct ssh_result {
	int code;
	struct buf out, errors; /* the caller frees them */
};

/* Runs p2posctl on the server. `arguments` are from ssh_put_word(). The login honours --wait, and the command is
 * never repeated. Returns 0 if it has ended there, or else the exit code of an error that has been printed. */
int ssh_run(struct cli *c, const char *arguments, struct bytes input, struct ssh_result *ret);

/* A blocking stream socket, which belongs to the session. */
int ssh_fd(const struct ssh_session *s);

/* How far the server's clock is at least ahead of this machine's; negative if it is behind. */
int64_t ssh_clock_offset_s(const struct ssh_session *s);

/* Ends the ssh process and frees the session. */
void ssh_close(struct ssh_session *s);

/* Appends a space and the word, quoted for a shell if necessary. */
void ssh_put_word(struct buf *out, const char *word);
/* Appends " OPTION VALUE", quoted for a shell if necessary. Does nothing if `value` is NULL. */
void ssh_put_option(struct buf *out, const char *option, const char *value);

#endif
