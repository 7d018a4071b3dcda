/* SPDX-License-Identifier: Apache-2.0 */
/* acme.h: an ACME client (RFC 8555; websocket.md 3.4). It obtains a certificate for one name with the dns-01 challenge.
 * The caller performs the HTTP requests and has the TXT record published.
 *
 * After acme_init(), act on `state`:
 *
 *   ACME_REQUESTING   send the request from acme_build_request(), and call acme_handle_response()
 *   ACME_WAITING      wait until `until`, and call acme_tick()
 *   ACME_CHALLENGED   publish `value` as the name's TXT record, and call acme_published()
 *   ACME_DONE         `chain` is the certificate chain in PEM format
 *   ACME_FAILED       `why` names the step and the error; do not retry for `retry_after` seconds
 *
 * A request is repeated only where ACME requires it: after a rejected nonce (at most ACME_NONCES_MAX in a row), and to
 * poll for a result (for at most ACME_POLL_MS_MAX). */
#ifndef P2POS_AUTOTLS_ACME_H
#define P2POS_AUTOTLS_ACME_H

#include "proto/autotls/jws.h"
#include "proto/autotls/https.h"
#include "proto/base/clock.h"

#define ACME_URL_SIZE    512 /* a longer URL from the server is refused */
#define ACME_NONCE_SIZE  256
#define ACME_NONCES_MAX  8
#define ACME_POLL_MS     1000 /* first poll interval; doubles each time */
#define ACME_POLL_MS_MAX (3 * 60 * 1000) /* timeout for the validation, and again for the issuance */

struct acme_opts {
	const char *directory; /* URL */
	const char *name;      /* the certificate's name, such as "*.k51….libp2p.direct" */
	const char *email;     /* "" sends no contact address */
	const struct es256 *account; /* the account key; the account is created if necessary */
	const struct es256 *key;     /* the certificate key */
};

enum acme_state { ACME_REQUESTING, ACME_WAITING, ACME_CHALLENGED, ACME_DONE, ACME_FAILED };

/* The steps in order of execution. acme.c has their descriptions for error messages. */
enum acme_step {
	ACME_DIRECTORY,
	ACME_NONCE,
	ACME_ACCOUNT,
	ACME_ORDER,
	ACME_AUTHORIZATION,
	ACME_RESPONSE,
	ACME_VALIDATION,
	ACME_FINALIZATION,
	ACME_ISSUE,
	ACME_DOWNLOAD,
};

enum acme_url {
	ACME_URL_DIRECTORY,
	ACME_URL_NEW_NONCE,
	ACME_URL_NEW_ACCOUNT,
	ACME_URL_NEW_ORDER,
	ACME_URL_ACCOUNT,
	ACME_URL_ORDER,
	ACME_URL_AUTHORIZATION,
	ACME_URL_CHALLENGE,
	ACME_URL_FINALIZE,
	ACME_URL_CERTIFICATE,
	ACME_URLS,
};

struct acme {
	struct acme_opts o; /* everything that it points to is borrowed */
	enum acme_state state;
	enum acme_step step;
	char url[ACME_URLS][ACME_URL_SIZE];
	char nonce[ACME_NONCE_SIZE]; /* for the next request; "" if there is none */
	char value[JWS_HASH_SIZE];
	char why[HTTPS_ERROR_SIZE];
	int64_t retry_after;
	mono_t until;    /* the end of ACME_WAITING */
	mono_t give_up;  /* polling fails after this time */
	int64_t poll_ms; /* the current poll interval */
	unsigned nonces; /* consecutive rejected nonces */
	struct buf chain;
};

/* The state is ACME_FAILED immediately if the directory is not a valid URL. */
void acme_init(struct acme *a, const struct acme_opts *opts);
void acme_deinit(struct acme *a);

/* Builds the next request. `ret` must be initialized with HTTPS_REQUEST_INIT. */
void acme_build_request(struct acme *a, struct https_request *ret);
void acme_handle_response(struct acme *a, const struct https_response *response, mono_t now);
void acme_tick(struct acme *a);
void acme_published(struct acme *a);

#endif
