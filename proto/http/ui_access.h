/* SPDX-License-Identifier: Apache-2.0 */
/* ui_access.h: a page that a program serves to one browser on its own machine.
 *
 * The program prints an address with a secret behind '#', which a browser never sends by itself. There are
 * these requests, and each ends its connection:
 *
 *   GET /                the page, which holds no secret
 *   POST /open           the secret: answered by the key of this visit, once; whoever comes later is refused
 *   POST /call           with "Authorization: Bearer KEY", as the next two: a question
 *   POST /news           the number of the last news that the page has heard, or nothing: answered when there are others
 *   POST /piece/WHICH    bytes of a file
 *
 * Any other Host than this machine's own name for itself (DNS rebinding), and any other Origin than the
 * page's, is refused before the rest is looked at.
 *
 * A read-only server has a lasting token as its key, and serves only GET / (with any query) and POST /call. It accepts
 * any Host and Origin, so that it works behind a reverse proxy: a foreign page does not know the token. */
#ifndef P2POS_HTTP_UI_ACCESS_H
#define P2POS_HTTP_UI_ACCESS_H

#include "proto/base/bytes.h"
#include "proto/base/rng.h"
#include "proto/http/http1.h"

#define UI_TOKEN_SIZE      33          /* 128 bits in hex, and a NUL */
#define UI_BODY_BYTES_MAX (320 * 1024) /* a piece of a file has 256 KiB; a longer one is refused with 413 */
#define UI_REQUEST_BYTES_MAX      (HTTP1_HEAD_BYTES_MAX + UI_BODY_BYTES_MAX)

struct ui_access {
	char secret[UI_TOKEN_SIZE]; /* of the address; "" once it was used */
	char key[UI_TOKEN_SIZE];    /* of the visit */
	bool is_read_only;
};

enum ui_request_kind { UI_REQUEST_PAGE, UI_REQUEST_OPEN, UI_REQUEST_CALL, UI_REQUEST_EVENTS, UI_REQUEST_PIECE, UI_REQUEST_REFUSED };

struct ui_request {
	enum ui_request_kind kind;
	unsigned status;   /* of HTTP */
	const char *text;  /* beside it; of a refusal a sentence */
	struct bytes body; /* borrowed from the input, as the next one */
	struct bytes which; /* of a piece */
};

void ui_access_init(struct ui_access *d, struct rng *rng);
/* P2P_ERR_INVALID unless `token` consists of 32 lower-case hex digits. */
int ui_access_init_read_only(struct ui_access *d, struct bytes token);
void ui_access_deinit(struct ui_access *d); /* wipes both words */

/* Judges what has arrived of one request. False when more is needed, which is so for at most
 * UI_REQUEST_BYTES_MAX bytes. */
bool ui_access_read_request(struct ui_access *d, struct bytes in, struct ui_request *ret);

#endif
