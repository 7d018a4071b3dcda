/* SPDX-License-Identifier: Apache-2.0 */
/* autotls_private.h: state shared by the AutoTLS files. */
#ifndef P2POS_CERTS_AUTOTLS_PRIVATE_H
#define P2POS_CERTS_AUTOTLS_PRIVATE_H

#include "daemon/certs/autotls.h"
#include "daemon/io/fetch.h"
#include "proto/autotls/acme.h"
#include "proto/autotls/broker.h"
#include "proto/autotls/names.h"

#define AUTOTLS_ERROR_SIZE (HTTPS_ERROR_SIZE + 16)

enum autotls_result { AUTOTLS_NONE, AUTOTLS_WAITING, AUTOTLS_RUNNING, AUTOTLS_OK, AUTOTLS_FAILED };

struct autotls {
	struct autotls_opts opts;
	struct loop *loop;
	char zone[AUTOTLS_NAME_SIZE], name[AUTOTLS_NAME_SIZE + 2]; /* "k51….libp2p.direct", and with the prefix "*." */
	char *dir;             /* owned */
	struct es256 account;  /* the ACME account key */
	struct es256 key;      /* reused for every certificate, so that key.pem always matches cert.pem */
	struct web_cert *cert; /* held; NULL: none yet */
	struct fetcher *fetcher;

	struct {
		enum autotls_result result;
		char text[HTTPS_ERROR_SIZE];
	} steps[AUTOTLS_STEPS]; /* of the last order */
	unsigned failures;      /* consecutive failed orders */
	unsigned server_failures;         /* those in which a server responded; they set the backoff */
	wall_t next;            /* no order starts before this time */
	char last_error[AUTOTLS_ERROR_SIZE]; /* "STEP: reason"; "" = none */
	struct autotls_observer observer; /* of the running order; on_end NULL: none */
	struct autotls_probe *probe; /* owned; NULL: none is running */

	bool is_running, got_response; /* in the running order */
	enum { AUTOTLS_AT_CA, AUTOTLS_AT_BROKER, AUTOTLS_AT_RECORD } phase;
	struct acme acme;
	struct broker broker;
	struct maddr addrs[BROKER_ADDRS_MAX]; /* sent to the broker */
	size_t addr_count;
	struct fetch *request;
	struct dns_query *query;
	struct timer timer;
	int64_t record_ms; /* interval until the next DNS query */
	mono_t record_by;  /* deadline for the TXT record to appear */
};

/* autotls_order.c */
extern const char *const autotls_step_names[AUTOTLS_STEPS];
void autotls_set_step(struct autotls *t, enum autotls_step step, enum autotls_result result, const char *text);
/* Starts an order regardless of the backoff. The order may fail before this returns. */
void autotls_start_order(struct autotls *t);
/* Stops the running order, if any, without notifying the observer. */
void autotls_stop_order(struct autotls *t);
/* Reports the result to the observer and removes it. */
void autotls_notify_end(struct autotls *t, const char *step, const char *why);
void autotls_on_timer(void *arg, mono_t now);
/* Lists the addresses that the broker should dial, and returns their number. These are the public addresses, or all
 * addresses if none is public. */
size_t autotls_list_addrs(const struct autotls *t, struct maddr ret[BROKER_ADDRS_MAX]);

/* autotls_probe.c */
/* Ends the running probe, if any, and reports the results so far. */
void autotls_probe_cancel(struct autotls *t);

/* autotls_files.c */
/* Loads the cache directory. A certificate that is still valid is installed at once. */
void autotls_load(struct autotls *t);
/* Generates and saves the missing keys. Returns 0 or P2P_ERR_CRYPTO. */
int autotls_ensure_keys(struct autotls *t);
/* Saves a new certificate if it matches our key and name, and returns a reference in `ret`. Fails with P2P_ERR_MISMATCH
 * or an error of web_cert_server(). */
int autotls_store_chain(struct autotls *t, struct bytes chain, struct web_cert **ret, const char **ret_why);
/* Saves the backoff, so that it survives a restart. */
void autotls_save_backoff(struct autotls *t);
/* Takes ownership of the certificate and offers it to the secure WebSocket listener. */
void autotls_install_cert(struct autotls *t, struct web_cert *take_cert);

#endif
