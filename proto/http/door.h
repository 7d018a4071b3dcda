/* SPDX-License-Identifier: Apache-2.0 */
/* door.h: a page that a program serves to one browser on its own machine.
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
#ifndef P2POS_HTTP_DOOR_H
#define P2POS_HTTP_DOOR_H

#include "proto/base/bytes.h"
#include "proto/base/rng.h"
#include "proto/http/http1.h"

#define DOOR_WORD_SIZE      33          /* 128 bits in hex, and a NUL */
#define DOOR_BODY_BYTES_MAX (320 * 1024) /* a piece of a file has 256 KiB; a longer one is refused with 413 */
#define DOOR_BYTES_MAX      (HTTP1_HEAD_BYTES_MAX + DOOR_BODY_BYTES_MAX)

struct door {
	char secret[DOOR_WORD_SIZE]; /* of the address; "" once it was used */
	char key[DOOR_WORD_SIZE];    /* of the visit */
	bool is_read_only;
};

enum door_kind { DOOR_PAGE, DOOR_OPEN, DOOR_CALL, DOOR_NEWS, DOOR_PIECE, DOOR_REFUSED };

struct door_request {
	enum door_kind kind;
	unsigned status;   /* of HTTP */
	const char *text;  /* beside it; of a refusal a sentence */
	struct bytes body; /* borrowed from the input, as the next one */
	struct bytes which; /* of a piece */
};

void door_init(struct door *d, struct rng *rng);
/* P2P_ERR_INVALID unless `token` consists of 32 lower-case hex digits. */
int door_init_read_only(struct door *d, struct bytes token);
void door_deinit(struct door *d); /* wipes both words */

/* Judges what has arrived of one request. False when more is needed, which is so for at most
 * DOOR_BYTES_MAX bytes. */
bool door_read(struct door *d, struct bytes in, struct door_request *ret);

#endif
