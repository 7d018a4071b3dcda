/* SPDX-License-Identifier: Apache-2.0 */
/* acme.h: a certificate for one name from an authority that speaks ACME (RFC 8555; websocket.md 3.4),
 * by way of a TXT record that somebody else publishes.
 *
 *   acme_init(&a, &opts);
 *   while it is ACME_REQUESTING        acme_build_request(&a, &q), and its answer to acme_handle_response()
 *            ACME_WAITING          nothing until `until`, then acme_tick()
 *            ACME_CHALLENGED     the name's TXT record has to say `value`; then acme_published()
 *            ACME_DONE           `chain` is the certificate and those above it, as PEM
 *            ACME_FAILED         `why` says at which step; leave the server alone for `retry_after` seconds
 *
 * Nothing is ever asked twice for its own sake, except by the rules of ACME: a nonce that the server does not
 * want any more (ACME_NONCES_MAX times in a row), and whether it has made up its mind (ACME_POLL_MS_MAX). */
#ifndef P2POS_AUTOTLS_ACME_H
#define P2POS_AUTOTLS_ACME_H

#include "proto/autotls/jws.h"
#include "proto/autotls/https.h"
#include "proto/base/clock.h"

#define ACME_URL_SIZE    512 /* of the server's; a longer one is refused */
#define ACME_NONCE_SIZE  256
#define ACME_NONCES_MAX  8
#define ACME_POLL_MS     1000 /* doubling */
#define ACME_POLL_MS_MAX (3 * 60 * 1000) /* for the authority to look at the record, and again to sign */

struct acme_opts {
	const char *directory; /* URL */
	const char *name;      /* that the certificate is for: "*.k51….libp2p.direct" */
	const char *email;     /* "" = none is told */
	const struct es256 *account; /* who asks; its account is made when there is none */
	const struct es256 *key;     /* the certificate's */
};

enum acme_state { ACME_REQUESTING, ACME_WAITING, ACME_CHALLENGED, ACME_DONE, ACME_FAILED };

/* In the order in which they are taken; the names of the steps are in acme.c. */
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
	struct acme_opts o; /* borrowed, with all that it points to */
	enum acme_state state;
	enum acme_step step;
	char url[ACME_URLS][ACME_URL_SIZE];
	char nonce[ACME_NONCE_SIZE]; /* for the next question; "" = none */
	char value[JWS_HASH_SIZE];
	char why[HTTPS_ERROR_SIZE];
	int64_t retry_after;
	mono_t until;    /* it waits */
	mono_t give_up;  /* the server has had its time by then */
	int64_t poll_ms; /* between two looks */
	unsigned nonces; /* refused in a row */
	struct buf chain;
};

/* ACME_FAILED at once when the directory is no URL. */
void acme_init(struct acme *a, const struct acme_opts *opts);
void acme_deinit(struct acme *a);

/* What is to be asked now; `ret` is as HTTPS_REQUEST_INIT. */
void acme_build_request(struct acme *a, struct https_request *ret);
void acme_handle_response(struct acme *a, const struct https_response *answer, mono_t now);
void acme_tick(struct acme *a);
void acme_published(struct acme *a);

#endif
