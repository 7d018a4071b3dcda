/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/ws/upgrade.h"

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/http/http1.h"
#include "proto/tls/sha1.h"

#define SALT "258EAFA5-E914-47DA-95CA-C5AB0DC85B11" /* RFC 6455 section 1.3 */

int ws_accept(const uint8_t key[WS_KEY_BYTES], uint8_t ret[WS_ACCEPT_BYTES])
{
	uint8_t salted[WS_KEY_BYTES + sizeof(SALT) - 1], hash[SHA1_BYTES];
	struct buf to = {.data = ret, .cap = WS_ACCEPT_BYTES, .max = WS_ACCEPT_BYTES};

	memcpy(salted, key, WS_KEY_BYTES);
	memcpy(salted + WS_KEY_BYTES, SALT, sizeof(SALT) - 1);
	if (sha1(bytes_of(salted, sizeof(salted)), hash))
		return P2P_ERR_CRYPTO;
	return text_base64(&to, bytes_of(hash, sizeof(hash)));
}

void ws_put_request(struct buf *out, struct bytes host, const uint8_t key[WS_KEY_BYTES])
{
	(void)buf_printf(out,
		"GET / HTTP/1.1\r\nHost: %.*s\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
		"Sec-WebSocket-Key: %.*s\r\nSec-WebSocket-Version: 13\r\n\r\n",
		(int)host.len, (const char *)host.at, WS_KEY_BYTES, (const char *)key);
}

static int refuse(struct buf *out, int err, const char *status, const char *text)
{
	(void)buf_printf(out, "HTTP/1.1 %s\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s", status,
		strlen(text), text);
	return err;
}

/* Returns the header field if it occurs exactly once, and NULL otherwise. */
static const struct http1_field *get_unique_field(const struct http1_head *h, const char *name)
{
	return http1_field(h, name, 1) ? NULL : http1_field(h, name, 0);
}

/* Returns whether a comma-separated list, which may span several header fields, contains `element`. */
static bool list_contains(const struct http1_head *h, const char *name, const char *element)
{
	const struct http1_field *f;

	for (size_t n = 0; (f = http1_field(h, name, n)) != NULL; n++)
		if (http1_lists(f->value, element))
			return true;
	return false;
}

static bool is_key(const struct http1_field *f)
{
	uint8_t room[16];
	struct buf bytes = {.data = room, .cap = sizeof(room), .max = sizeof(room)};

	return f && f->value.len == WS_KEY_BYTES && text_unbase64(&bytes, f->value) == 0 &&
		bytes.len == sizeof(room);
}

/* A body is rejected because we would read it as frames, and a proxy might read it as another request. */
static bool has_body(const struct http1_head *h)
{
	const struct http1_field *len = http1_field(h, "content-length", 0);

	return http1_field(h, "transfer-encoding", 0) || (len && !bytes_eq(len->value, BYTES_LIT("0")));
}

int ws_handle_request(struct bytes in, struct buf *out, size_t *ret_len)
{
	struct http1_head h;
	const struct http1_field *key, *version;
	uint8_t accept[WS_ACCEPT_BYTES];
	int err = http1_request_head(in, &h);

	if (err == P2P_ERR_AGAIN)
		return err;
	if (err == P2P_ERR_TOO_LARGE)
		return refuse(out, err, "431 Request Header Fields Too Large", "");
	if (err)
		return refuse(out, err, "400 Bad Request", "");
	if (!list_contains(&h, "upgrade", "websocket"))
		return refuse(out, P2P_ERR_UNSUPPORTED, "426 Upgrade Required",
			"this port serves libp2p over WebSocket\n");
	key = get_unique_field(&h, "sec-websocket-key");
	version = get_unique_field(&h, "sec-websocket-version");
	if (!bytes_eq(h.method, BYTES_LIT("GET")) || h.minor == 0 || !get_unique_field(&h, "host") || has_body(&h) ||
		!list_contains(&h, "connection", "upgrade") || !is_key(key) || !version)
		return refuse(out, P2P_ERR_PROTOCOL, "400 Bad Request", "");
	if (!bytes_eq(version->value, BYTES_LIT("13")))
		return refuse(out, P2P_ERR_UNSUPPORTED, "426 Upgrade Required\r\nSec-WebSocket-Version: 13", "");
	err = ws_accept(key->value.at, accept);
	if (err)
		return refuse(out, err, "500 Internal Server Error", "");
	(void)buf_printf(out,
		"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
		"Sec-WebSocket-Accept: %.*s\r\n\r\n",
		WS_ACCEPT_BYTES, (const char *)accept);
	*ret_len = h.len;
	return 0;
}

int ws_check_response(struct bytes in, const uint8_t key[WS_KEY_BYTES], size_t *ret_len)
{
	struct http1_head h;
	const struct http1_field *accept;
	uint8_t wanted[WS_ACCEPT_BYTES];
	int err = http1_response_head(in, &h);

	if (err)
		return err;
	if (h.status != 101)
		return P2P_ERR_REFUSED;
	accept = get_unique_field(&h, "sec-websocket-accept");
	if (!list_contains(&h, "upgrade", "websocket") || !list_contains(&h, "connection", "upgrade") || !accept ||
		ws_accept(key, wanted) || !bytes_eq(accept->value, bytes_of(wanted, sizeof(wanted))) ||
		http1_field(&h, "sec-websocket-extensions", 0) || http1_field(&h, "sec-websocket-protocol", 0))
		return P2P_ERR_PROTOCOL;
	*ret_len = h.len;
	return 0;
}
