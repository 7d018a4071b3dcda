/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/ssh_agent.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/ui/out.h"
#include "proto/base/cursor.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/keys/openssh.h"

#define POLL_MS_MAX 60000 /* --timeout need not fit into an int */

static int connect_agent(struct cli *c, int *ret_fd)
{
	const char *hint = "start ssh-agent and load the key; sudo, by default, removes SSH_AUTH_SOCK";
	const char *path = getenv("SSH_AUTH_SOCK");
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd, error;

	if (!path || !*path)
		return out_fail_error(c, RPC_ERR_ADMIN_KEY_MISSING, hint, NULL,
			"the admin key is a public key, so signing needs ssh-agent, but SSH_AUTH_SOCK is not set");
	if (!text_copy(address.sun_path, sizeof(address.sun_path), bytes_str(path)))
		return out_fail_error(c, RPC_ERR_ADMIN_KEY_MISSING, hint, NULL, "SSH_AUTH_SOCK is too long");
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd >= 0 && connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0) {
		*ret_fd = fd;
		return 0;
	}
	error = errno;
	if (fd >= 0)
		close(fd);
	return out_fail_error(c, RPC_ERR_ADMIN_KEY_MISSING, hint, NULL, "cannot connect to ssh-agent at %s: %s", path,
		strerror(error));
}

/* Sends (POLLOUT) or receives (POLLIN) exactly `len` bytes. Returns 0, P2P_ERR_TIMEOUT or P2P_ERR_CLOSED. */
static int transfer(int fd, short direction, uint8_t *at, size_t len, int64_t until_ms)
{
	while (len > 0) {
		struct pollfd p = {.fd = fd, .events = direction};
		int64_t left_ms = until_ms - cli_clock_ms();
		ssize_t n;

		if (left_ms <= 0)
			return P2P_ERR_TIMEOUT;
		(void)poll(&p, 1, left_ms > POLL_MS_MAX ? POLL_MS_MAX : (int)left_ms);
		n = direction == POLLOUT ? send(fd, at, len, MSG_NOSIGNAL) : recv(fd, at, len, 0);
		if (n < 0 && (errno == EAGAIN || errno == EINTR))
			continue;
		if (n <= 0)
			return P2P_ERR_CLOSED;
		at += n;
		len -= (size_t)n;
	}
	return 0;
}

static int receive_response(int fd, struct buf *response, int64_t until_ms)
{
	uint8_t prefix[4] = {0};
	struct cursor reader = cursor_of(bytes_of(prefix, sizeof(prefix)));
	int err = transfer(fd, POLLIN, prefix, sizeof(prefix), until_ms);
	uint32_t len = cursor_u32be(&reader);

	if (err)
		return err;
	if (len == 0 || len > OPENSSH_AGENT_MESSAGE_MAX)
		return P2P_ERR_INVALID;
	return transfer(fd, POLLIN, buf_grow(response, len), len, until_ms);
}

static int fail_exchange(struct cli *c, int err)
{
	if (err == P2P_ERR_TIMEOUT)
		return out_fail_error(c, RPC_ERR_TIMEOUT, "allow more time: --timeout 1m", NULL,
			"timed out waiting for ssh-agent");
	if (err == P2P_ERR_REFUSED)
		return out_fail(c, CLI_NOPERM, NULL,
			"ssh-agent refused to sign: the use was not confirmed, the key was removed or is restricted to "
			"certain hosts, or the text is too long for a smart card");
	if (err == P2P_ERR_SIGNATURE)
		return out_fail(c, CLI_DATAERR, NULL, "the signature from ssh-agent does not match the admin key");
	return out_fail(c, CLI_PROTOCOL, NULL, "ssh-agent sent an invalid response");
}

/* Replaces the request in `message` with the response. */
static int call_agent(struct cli *c, struct buf *message)
{
	int64_t until_ms = cli_clock_ms() + (c->timeout_ms ? c->timeout_ms : SSH_AGENT_MS);
	const size_t request_len = message->len;
	int fd = -1, err, code = connect_agent(c, &fd);

	if (code)
		return code;
	err = transfer(fd, POLLOUT, message->data, message->len, until_ms);
	buf_reset(message);
	if (!err)
		err = receive_response(fd, message, until_ms);
	close(fd);
	if (err == P2P_ERR_CLOSED)
		return out_fail(c, CLI_FAILED,
			"see the agent's log; if the request is too large, send a shorter message or use a key file",
			"ssh-agent closed the connection without a response to a request of %zu bytes", request_len);
	return err ? fail_exchange(c, err) : 0;
}

int ssh_agent_check_key(struct cli *c, const struct key_public *key)
{
	struct buf message = BUF_INIT, fingerprint = BUF_INIT;
	int code, err = 0;

	openssh_encode_list_request(&message);
	code = call_agent(c, &message);
	if (!code)
		err = openssh_find_listed_key(buf_bytes(&message), key);
	if (err == P2P_ERR_INVALID) {
		code = fail_exchange(c, err);
	} else if (err) {
		openssh_encode_fingerprint(&fingerprint, key);
		code = out_fail_error(c, RPC_ERR_ADMIN_KEY_MISSING, "load the private key with ssh-add", NULL,
			"ssh-agent does not have the admin key %s, or is locked", buf_cstr(&fingerprint));
	}
	buf_deinit(&message);
	buf_deinit(&fingerprint);
	return code;
}

int ssh_agent_sign(struct cli *c, const struct key_public *key, struct bytes text,
	uint8_t ret_sig[KEY_SIGNATURE_BYTES])
{
	struct buf message = BUF_INIT;
	int code, err = 0;

	if (openssh_encode_sign_request(&message, key, text))
		return out_fail(c, CLI_DATAERR, NULL, "cannot sign %zu bytes: the limit of ssh-agent is %d", text.len,
			OPENSSH_AGENT_TEXT_MAX);
	code = call_agent(c, &message);
	if (!code)
		err = openssh_parse_signature(buf_bytes(&message), ret_sig);
	if (!code && !err)
		err = key_verify(key, text, bytes_of(ret_sig, KEY_SIGNATURE_BYTES));
	buf_deinit(&message);
	return err ? fail_exchange(c, err) : code;
}
