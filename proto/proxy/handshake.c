/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/proxy/handshake.h"

#include <assert.h>
#include <stdio.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"

#define HTTP_STATUS_FORM "HTTP/1.# ###" /* '#' is a digit */
#define HTTP_STATUS_AT   9

enum {
	SOCKS_VERSION = 5,
	SOCKS_AUTH_VERSION = 1,
	SOCKS_METHOD_NONE = 0,
	SOCKS_METHOD_PASSWORD = 2,
	SOCKS_METHOD_UNACCEPTABLE = 0xff,
	SOCKS_CONNECT = 1,
	SOCKS_IP4 = 1,
	SOCKS_NAME = 3,
	SOCKS_IP6 = 4,
	SOCKS_NOT_ALLOWED = 2,
	SOCKS_ANSWER_BYTES = 2,     /* version, and method or status */
	SOCKS_REPLY_HEAD_BYTES = 5, /* up to the first byte of the bound address, which may be its length */
	SOCKS_PORT_BYTES = 2,
};

static bool has_credentials(const struct proxy_handshake *h)
{
	return h->credentials.user[0] != '\0';
}

static void enter_step(struct proxy_handshake *h, enum proxy_step step)
{
	h->step = step;
	h->head_len = 0;
}

static void fail_authentication(struct proxy_handshake *h)
{
	h->result.outcome = has_credentials(h) ? PROXY_WRONG_CREDENTIALS : PROXY_NEEDS_CREDENTIALS;
}

/* ---- HTTP. `out` has no maximum, so appending cannot fail. ---- */

static void send_connect(struct proxy_handshake *h)
{
	char target[PROXY_TARGET_SIZE];
	struct buf pair = BUF_SECRET(0);

	(void)proxy_format_target(&h->target, target);
	(void)buf_printf(&h->out, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n", target, target);
	if (has_credentials(h)) {
		(void)buf_printf(&pair, "%s:%s", h->credentials.user, h->credentials.password);
		(void)buf_put_str(&h->out, "Proxy-Authorization: Basic ");
		(void)text_base64(&h->out, buf_bytes(&pair));
		(void)buf_put_str(&h->out, "\r\n");
	}
	(void)buf_put_str(&h->out, "\r\n");
	buf_deinit(&pair);
	enter_step(h, PROXY_STEP_HTTP_STATUS);
}

static void handle_status(struct proxy_handshake *h, unsigned status)
{
	h->result.http_status = (uint16_t)status;
	if (status < 100)
		h->result.outcome = PROXY_MALFORMED;
	else if (status < 300)
		enter_step(h, PROXY_STEP_HTTP_FIELDS);
	else if (status == 407 || status == 401) /* tinyproxy answers a wrong password with 401 */
		fail_authentication(h);
	else if (status < 500)
		h->result.outcome = PROXY_FORBIDDEN;
	else
		h->result.outcome = PROXY_TARGET_FAILED;
}

static void recv_status(struct proxy_handshake *h, uint8_t byte)
{
	const uint8_t *digits = &h->head[HTTP_STATUS_AT];
	char expected = HTTP_STATUS_FORM[h->head_len];
	bool is_valid;

	if (expected == '#')
		is_valid = byte >= '0' && byte <= '9';
	else if (expected)
		is_valid = byte == (uint8_t)expected;
	else
		is_valid = byte == ' ' || byte == '\r' || byte == '\n';
	if (!is_valid) {
		h->result.outcome = PROXY_MALFORMED;
		return;
	}
	h->head[h->head_len++] = byte;
	if (expected)
		return;
	h->is_line_empty = byte == '\n';
	handle_status(h, (digits[0] - '0') * 100u + (digits[1] - '0') * 10u + (digits[2] - '0'));
}

/* Skips to the empty line. A successful response to CONNECT has no body, whatever its fields say. */
static void recv_fields(struct proxy_handshake *h, uint8_t byte)
{
	if (byte == '\r')
		return;
	if (byte != '\n' || !h->is_line_empty)
		h->is_line_empty = byte == '\n';
	else if (h->result.http_status < 200)
		enter_step(h, PROXY_STEP_HTTP_STATUS);
	else
		h->result.outcome = PROXY_OPEN;
}

/* ---- SOCKS5 ---- */

static void put_counted(struct buf *out, const char *text)
{
	(void)buf_put_u8(out, (uint8_t)strlen(text));
	(void)buf_put_str(out, text);
}

static void send_greeting(struct proxy_handshake *h)
{
	const uint8_t count = has_credentials(h) ? 2 : 1;
	const uint8_t greeting[] = {SOCKS_VERSION, count, SOCKS_METHOD_NONE, SOCKS_METHOD_PASSWORD};

	(void)buf_put(&h->out, bytes_of(greeting, 2u + count));
	enter_step(h, PROXY_STEP_SOCKS_METHOD);
}

static void send_password(struct proxy_handshake *h)
{
	(void)buf_put_u8(&h->out, SOCKS_AUTH_VERSION);
	put_counted(&h->out, h->credentials.user);
	put_counted(&h->out, h->credentials.password);
	enter_step(h, PROXY_STEP_SOCKS_AUTH);
}

static void send_request(struct proxy_handshake *h)
{
	static const uint8_t start[] = {SOCKS_VERSION, SOCKS_CONNECT, 0};
	const struct proxy_target *t = &h->target;

	(void)buf_put(&h->out, bytes_of(start, sizeof(start)));
	if (t->name[0]) {
		(void)buf_put_u8(&h->out, SOCKS_NAME);
		put_counted(&h->out, t->name);
	} else {
		(void)buf_put_u8(&h->out, t->ip.family == 4 ? SOCKS_IP4 : SOCKS_IP6);
		(void)buf_put(&h->out, bytes_of(t->ip.ip, t->ip.family == 4 ? 4 : 16));
	}
	(void)buf_put_u16be(&h->out, t->ip.port);
	enter_step(h, PROXY_STEP_SOCKS_REPLY);
}

static void handle_method(struct proxy_handshake *h, uint8_t method)
{
	if (method == SOCKS_METHOD_NONE)
		send_request(h);
	else if (method == SOCKS_METHOD_PASSWORD && has_credentials(h))
		send_password(h);
	else if (method == SOCKS_METHOD_PASSWORD || method == SOCKS_METHOD_UNACCEPTABLE)
		fail_authentication(h);
	else
		h->result.outcome = PROXY_MALFORMED;
}

static void recv_method(struct proxy_handshake *h, uint8_t byte)
{
	h->head[h->head_len++] = byte;
	if (h->head[0] != SOCKS_VERSION)
		h->result.outcome = PROXY_MALFORMED;
	else if (h->head_len == SOCKS_ANSWER_BYTES)
		handle_method(h, byte);
}

/* The version byte is not checked, because some servers send 5 instead of 1. */
static void recv_auth(struct proxy_handshake *h, uint8_t byte)
{
	h->head[h->head_len++] = byte;
	if (h->head_len < SOCKS_ANSWER_BYTES)
		return;
	if (byte == 0)
		send_request(h);
	else
		fail_authentication(h);
}

static void handle_bound_address(struct proxy_handshake *h, uint8_t type, uint8_t first_byte)
{
	enter_step(h, PROXY_STEP_SOCKS_ADDRESS);
	if (type == SOCKS_IP4)
		h->address_left = 4 - 1 + SOCKS_PORT_BYTES;
	else if (type == SOCKS_IP6)
		h->address_left = 16 - 1 + SOCKS_PORT_BYTES;
	else if (type == SOCKS_NAME)
		h->address_left = (size_t)first_byte + SOCKS_PORT_BYTES;
	else
		h->result.outcome = PROXY_MALFORMED;
}

static void recv_reply(struct proxy_handshake *h, uint8_t byte)
{
	h->head[h->head_len++] = byte;
	if (h->head[0] != SOCKS_VERSION) {
		h->result.outcome = PROXY_MALFORMED;
	} else if (h->head_len == SOCKS_ANSWER_BYTES && byte != 0) {
		h->result.socks_reply = byte;
		h->result.outcome = byte == SOCKS_NOT_ALLOWED ? PROXY_FORBIDDEN : PROXY_TARGET_FAILED;
	} else if (h->head_len == SOCKS_REPLY_HEAD_BYTES) {
		handle_bound_address(h, h->head[3], byte);
	}
}

static void recv_address(struct proxy_handshake *h)
{
	assert(h->address_left > 0);
	if (--h->address_left == 0)
		h->result.outcome = PROXY_OPEN;
}

/* ---- both ---- */

void proxy_handshake_init(struct proxy_handshake *h, enum proxy_kind kind, const struct proxy_target *target,
	const struct proxy_credentials *credentials)
{
	assert(kind != PROXY_NONE);
	*h = (struct proxy_handshake){.out = BUF_SECRET(0), .target = *target, .credentials = *credentials};
	if (kind == PROXY_HTTP)
		send_connect(h);
	else
		send_greeting(h);
}

void proxy_handshake_deinit(struct proxy_handshake *h)
{
	buf_deinit(&h->out);
	mem_wipe(&h->credentials, sizeof(h->credentials));
}

size_t proxy_handshake_wants(const struct proxy_handshake *h)
{
	if (h->result.outcome != PROXY_PENDING)
		return 0;
	switch (h->step) {
	case PROXY_STEP_HTTP_STATUS: return sizeof(HTTP_STATUS_FORM) - h->head_len;
	case PROXY_STEP_HTTP_FIELDS: return h->is_line_empty ? 1 : 2;
	case PROXY_STEP_SOCKS_METHOD:
	case PROXY_STEP_SOCKS_AUTH: return SOCKS_ANSWER_BYTES - h->head_len;
	case PROXY_STEP_SOCKS_REPLY: return SOCKS_REPLY_HEAD_BYTES - h->head_len;
	case PROXY_STEP_SOCKS_ADDRESS: break;
	}
	return h->address_left;
}

static void recv_byte(struct proxy_handshake *h, uint8_t byte)
{
	assert(h->head_len < sizeof(h->head));
	if (++h->received > PROXY_RESPONSE_BYTES_MAX) {
		h->result.outcome = PROXY_MALFORMED;
		return;
	}
	switch (h->step) {
	case PROXY_STEP_HTTP_STATUS: recv_status(h, byte); break;
	case PROXY_STEP_HTTP_FIELDS: recv_fields(h, byte); break;
	case PROXY_STEP_SOCKS_METHOD: recv_method(h, byte); break;
	case PROXY_STEP_SOCKS_AUTH: recv_auth(h, byte); break;
	case PROXY_STEP_SOCKS_REPLY: recv_reply(h, byte); break;
	case PROXY_STEP_SOCKS_ADDRESS: recv_address(h); break;
	}
}

size_t proxy_handshake_recv(struct proxy_handshake *h, struct bytes in)
{
	size_t used = 0;

	while (used < in.len && h->result.outcome == PROXY_PENDING)
		recv_byte(h, in.at[used++]);
	return used;
}

void proxy_handshake_eof(struct proxy_handshake *h)
{
	if (h->result.outcome != PROXY_PENDING)
		return;
	if (h->step == PROXY_STEP_SOCKS_METHOD)
		h->result.outcome = PROXY_MALFORMED;
	else if (h->step == PROXY_STEP_SOCKS_AUTH)
		fail_authentication(h);
	else
		h->result.outcome = PROXY_CLOSED;
}

void proxy_handshake_expire(struct proxy_handshake *h)
{
	bool has_sent_target = h->step != PROXY_STEP_SOCKS_METHOD && h->step != PROXY_STEP_SOCKS_AUTH;

	if (h->result.outcome == PROXY_PENDING)
		h->result.outcome = has_sent_target ? PROXY_TIMED_OUT : PROXY_SILENT;
}

bool proxy_outcome_is_general(enum proxy_outcome outcome)
{
	return outcome >= PROXY_UNRESOLVED && outcome <= PROXY_WRONG_CREDENTIALS;
}

const char *proxy_outcome_text(enum proxy_outcome outcome)
{
	switch (outcome) {
	case PROXY_PENDING:
	case PROXY_OPEN: break;
	case PROXY_UNRESOLVED: return "the proxy's name cannot be resolved";
	case PROXY_DOWN: return "the proxy is down or unreachable";
	case PROXY_SILENT: return "the proxy accepts connections but does not respond";
	case PROXY_MALFORMED: return "the proxy does not speak the protocol that proxy.url specifies";
	case PROXY_NEEDS_CREDENTIALS: return "the proxy requires credentials";
	case PROXY_WRONG_CREDENTIALS: return "the proxy rejects the credentials";
	case PROXY_FORBIDDEN: return "the proxy forbids this connection";
	case PROXY_TARGET_FAILED: return "the proxy cannot reach the destination";
	case PROXY_CLOSED: return "the proxy closed the connection without a response";
	case PROXY_NO_DATA: return "the proxy accepted the request, but no data came from the destination";
	case PROXY_TIMED_OUT: return "the proxy did not respond in time";
	}
	return "";
}

char *proxy_format_result(const struct proxy_result *r, char to[PROXY_RESULT_TEXT_SIZE])
{
	const char *text = proxy_outcome_text(r->outcome);

	if (r->http_status >= 300)
		(void)snprintf(to, PROXY_RESULT_TEXT_SIZE, "%s (HTTP status %u)", text, r->http_status);
	else if (r->socks_reply)
		(void)snprintf(to, PROXY_RESULT_TEXT_SIZE, "%s (SOCKS reply %u)", text, r->socks_reply);
	else
		(void)snprintf(to, PROXY_RESULT_TEXT_SIZE, "%s", text);
	return to;
}
