/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/ui_access.h"

#include <sodium.h>

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/http/request.h"

static void make_token(char to[UI_TOKEN_SIZE], struct rng *rng)
{
	uint8_t raw[(UI_TOKEN_SIZE - 1) / 2];

	rng_fill(rng, raw, sizeof(raw));
	(void)sodium_bin2hex(to, UI_TOKEN_SIZE, raw, sizeof(raw));
	sodium_memzero(raw, sizeof(raw));
}

void ui_access_init(struct ui_access *d, struct rng *rng)
{
	make_token(d->secret, rng);
	make_token(d->key, rng);
	d->is_read_only = false;
}

int ui_access_init_read_only(struct ui_access *d, struct bytes token)
{
	if (token.len != UI_TOKEN_SIZE - 1)
		return P2P_ERR_INVALID;
	for (size_t i = 0; i < token.len; i++)
		if ((token.at[i] < '0' || token.at[i] > '9') && (token.at[i] < 'a' || token.at[i] > 'f'))
			return P2P_ERR_INVALID;
	*d = (struct ui_access){.is_read_only = true};
	(void)text_copy(d->key, sizeof(d->key), token); /* its length was checked */
	return 0;
}

void ui_access_deinit(struct ui_access *d)
{
	sodium_memzero(d, sizeof(*d));
}

/* Compares in constant time. */
static bool is_token(struct bytes presented, const char expected[UI_TOKEN_SIZE])
{
	return expected[0] && presented.len == UI_TOKEN_SIZE - 1 &&
	       sodium_memcmp(presented.at, expected, presented.len) == 0;
}

/* Accepts "localhost" or "127.0.0.1" with any port, because SSH port forwarding may change the port. */
static bool is_own_host(struct bytes host)
{
	static const struct bytes own[] = {BYTES_LIT("localhost"), BYTES_LIT("127.0.0.1")};

	for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++) {
		struct bytes port = bytes_from(host, own[i].len);

		if (!bytes_starts(host, own[i]) || port.len > sizeof(":65535") - 1 || port.len == 1)
			continue;
		if (port.len && port.at[0] != ':')
			continue;
		for (size_t k = 1; k < port.len; k++)
			if (port.at[k] < '0' || port.at[k] > '9')
				return false;
		return true;
	}
	return false;
}

static struct ui_request refuse(unsigned status, const char *text)
{
	return (struct ui_request){.kind = UI_REQUEST_REFUSED, .status = status, .text = text};
}

static struct ui_request open_session(struct ui_access *d, struct bytes presented)
{
	if (!d->secret[0])
		return refuse(403, "This one-time link has already been used.");
	if (!is_token(presented, d->secret))
		return refuse(403, "This is not the link that was printed in the terminal.");
	sodium_memzero(d->secret, sizeof(d->secret));
	return (struct ui_request){.kind = UI_REQUEST_OPEN, .status = 200, .text = "OK"};
}

static const struct bytes file = BYTES_LIT("/file/");

/* Only the program that wrote a link reads it, so the byte order does not matter. */
struct signed_link {
	struct ui_link link;
	uint8_t mac[crypto_auth_BYTES];
};
_Static_assert(UI_LINK_SIZE == sizeof("/file/") + 2 * sizeof(struct signed_link), "room for a link");
_Static_assert(UI_TOKEN_SIZE - 1 == crypto_auth_KEYBYTES, "the session key is the key of the MAC");

char *ui_access_sign_link(const struct ui_access *d, const struct ui_link *link, char to[UI_LINK_SIZE])
{
	struct signed_link s = {.link = *link};

	(void)crypto_auth(s.mac, (const uint8_t *)link, sizeof(*link), (const uint8_t *)d->key); /* always 0 */
	memcpy(to, file.at, file.len);
	(void)sodium_bin2hex(to + file.len, UI_LINK_SIZE - file.len, (const uint8_t *)&s, sizeof(s));
	return to;
}

static struct ui_request read_link(const struct ui_access *d, struct bytes hex)
{
	struct signed_link s;
	size_t len = 0;

	if (sodium_hex2bin((uint8_t *)&s, sizeof(s), (const char *)hex.at, hex.len, NULL, &len, NULL) || len != sizeof(s))
		return refuse(404, "Page not found.");
	if (crypto_auth_verify(s.mac, (const uint8_t *)&s.link, sizeof(s.link), (const uint8_t *)d->key))
		return refuse(403, "This link does not belong to this session.");
	return (struct ui_request){.kind = UI_REQUEST_FILE, .status = 200, .text = "OK", .link = s.link};
}

static const struct bytes piece = BYTES_LIT("/piece/");

/* Returns UI_REQUEST_REFUSED for an unknown path. */
static enum ui_request_kind kind_of(struct bytes target)
{
	return bytes_eq(target, BYTES_LIT("/open"))   ? UI_REQUEST_OPEN
	       : bytes_eq(target, BYTES_LIT("/call")) ? UI_REQUEST_CALL
	       : bytes_eq(target, BYTES_LIT("/news")) ? UI_REQUEST_EVENTS
	       : bytes_eq(target, BYTES_LIT("/link")) ? UI_REQUEST_LINK
	       : bytes_starts(target, piece)	      ? UI_REQUEST_PIECE
						      : UI_REQUEST_REFUSED;
}

static bool has_session_key(const struct ui_access *d, const struct http1_head *h)
{
	static const struct bytes bearer = BYTES_LIT("Bearer ");
	struct bytes presented = request_head_field(h, "authorization");

	return bytes_starts(presented, bearer) && is_token(bytes_from(presented, bearer.len), d->key);
}

static struct ui_request handle_post(struct ui_access *d, const struct http1_head *h, struct bytes body)
{
	enum ui_request_kind kind = kind_of(h->target);

	if (kind == UI_REQUEST_OPEN)
		return open_session(d, body);
	return (struct ui_request){.kind = kind, .status = 200, .text = "OK", .body = body,
		.which = kind == UI_REQUEST_PIECE ? bytes_from(h->target, piece.len) : BYTES_NONE};
}

static bool is_known_target(const struct ui_access *d, struct bytes target, bool is_post)
{
	if (is_post)
		return d->is_read_only ? kind_of(target) == UI_REQUEST_CALL : kind_of(target) != UI_REQUEST_REFUSED;
	return bytes_eq(target, BYTES_LIT("/")) || bytes_starts(target, d->is_read_only ? BYTES_LIT("/?") : file);
}

/* Validates a request whose head is complete. Returns false if its body is still incomplete. */
static bool validate_request(struct ui_access *d, const struct http1_head *h, struct bytes in, struct ui_request *ret)
{
	bool is_post = bytes_eq(h->method, BYTES_LIT("POST")), has_body = http1_field(h, "content-length", 0) != NULL;
	struct bytes host = request_head_field(h, "host"), origin = request_head_field(h, "origin");
	size_t length = request_content_length(h, UI_BODY_BYTES_MAX);

	if (!d->is_read_only && !is_own_host(host))
		*ret = refuse(421, "This page is available only on localhost.");
	else if (!d->is_read_only &&
		 (http1_field(h, "origin", 0) ? !request_is_same_origin(origin, host, false) : is_post))
		*ret = refuse(403, "Cross-origin requests are not allowed.");
	else if (http1_field(h, "transfer-encoding", 0) || (is_post && !has_body))
		*ret = refuse(411, "A request with a body needs a Content-Length header.");
	else if (length > UI_BODY_BYTES_MAX)
		*ret = refuse(413, "The request body is too large.");
	else if (!is_known_target(d, h->target, is_post))
		*ret = refuse(404, "Page not found.");
	else if (!is_post && (!bytes_eq(h->method, BYTES_LIT("GET")) || length))
		*ret = refuse(405, "This method is not allowed for this page.");
	else if (bytes_starts(h->target, file))
		*ret = read_link(d, bytes_from(h->target, file.len));
	else if (!is_post)
		*ret = (struct ui_request){.kind = UI_REQUEST_PAGE, .status = 200, .text = "OK"};
	else if (kind_of(h->target) != UI_REQUEST_OPEN && !has_session_key(d, h))
		/* Refuse before the body is buffered. */
		*ret = refuse(403, d->is_read_only ? "The token is missing or wrong." : "This session has ended.");
	else if (in.len - h->len < length)
		return false;
	else
		*ret = handle_post(d, h, bytes_head(bytes_from(in, h->len), length));
	return true;
}

bool ui_access_read_request(struct ui_access *d, struct bytes in, struct ui_request *ret)
{
	struct http1_head h;
	struct refusal why;
	int err = http1_request_head(in, &h);

	if (err == P2P_ERR_AGAIN)
		return false;
	if (!err)
		return validate_request(d, &h, in, ret);
	why = request_refusal_from_error(err);
	*ret = refuse(why.status, why.text);
	return true;
}
