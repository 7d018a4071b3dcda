/* SPDX-License-Identifier: Apache-2.0 */
/* ui_access.h: access control and request routing for the local web UI server, which serves one browser on the same
 * host.
 *
 * The program prints a link with a one-time secret in the URL fragment, which a browser does not send automatically.
 * Each connection carries one of these requests:
 *
 *   GET /              returns the page, which contains no secret
 *   POST /open         exchanges the secret for the session key; any later attempt is refused
 *   POST /call         an RPC call; this and the next three need "Authorization: Bearer KEY"
 *   POST /news         a long poll for events; the body is the number of the last event seen, or empty
 *   POST /piece/WHICH  a part of a file
 *   POST /link         asks for a link to a received file; the body is the number of its offer
 *   GET /file/LINK     that file; the link is signed, because a browser's download cannot carry the session key
 *
 * A Host other than localhost (DNS rebinding) or an Origin other than the page's is refused before anything else is
 * checked.
 *
 * A read-only server has a permanent token as its key, and serves only GET / (with any query) and POST /call. It
 * accepts any Host and Origin, so that it works behind a reverse proxy. This is safe because other sites do not know
 * the token. */
#ifndef P2POS_HTTP_UI_ACCESS_H
#define P2POS_HTTP_UI_ACCESS_H

#include "proto/base/bytes.h"
#include "proto/base/rng.h"
#include "proto/http/http1.h"

#define UI_TOKEN_SIZE        33 /* 128 bits in hex, and a NUL */
#define UI_BODY_BYTES_MAX    (320 * 1024) /* fits a 256 KiB file part; a longer body gets 413 */
#define UI_REQUEST_BYTES_MAX (HTTP1_HEAD_BYTES_MAX + UI_BODY_BYTES_MAX)

struct ui_access {
	char secret[UI_TOKEN_SIZE]; /* from the link; "" once it has been used */
	char key[UI_TOKEN_SIZE];    /* the session key */
	bool is_read_only;
};

enum ui_request_kind {
	UI_REQUEST_PAGE,
	UI_REQUEST_OPEN,
	UI_REQUEST_CALL,
	UI_REQUEST_EVENTS,
	UI_REQUEST_PIECE,
	UI_REQUEST_LINK,
	UI_REQUEST_FILE,
	UI_REQUEST_REFUSED
};

/* What a link permits. */
struct ui_link {
	int64_t number;     /* of the offer */
	int64_t copy;       /* for file_candidate_name() */
	int64_t expires_ms; /* on the caller's clock; the caller checks it */
};
#define UI_LINK_SIZE 119 /* "/file/", the struct and its MAC in hex, and a NUL */

struct ui_request {
	enum ui_request_kind kind;
	unsigned status;   /* HTTP status */
	const char *text;  /* the status text, or a sentence that explains a refusal */
	struct bytes body; /* borrowed from the input, as is `which` */
	struct bytes which; /* the path after /piece/ */
	struct ui_link link; /* of UI_REQUEST_FILE */
};

void ui_access_init(struct ui_access *d, struct rng *rng);
/* Returns P2P_ERR_INVALID unless `token` consists of 32 lower-case hex digits. */
int ui_access_init_read_only(struct ui_access *d, struct bytes token);
void ui_access_deinit(struct ui_access *d); /* wipes the secret and the key */

/* Writes the path of a link that is valid only in this session. Returns `to`. */
char *ui_access_sign_link(const struct ui_access *d, const struct ui_link *link, char to[UI_LINK_SIZE]);

/* Validates the input of one request. Returns false if more input is needed, which happens only up to
 * UI_REQUEST_BYTES_MAX bytes. */
bool ui_access_read_request(struct ui_access *d, struct bytes in, struct ui_request *ret);

#endif
