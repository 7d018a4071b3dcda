/* SPDX-License-Identifier: Apache-2.0 */
/* autotls_private.h: what the files of autotls share. */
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
	char zone[AUTOTLS_NAME_SIZE], name[AUTOTLS_NAME_SIZE + 2]; /* "k51….libp2p.direct", and with "*." in front */
	char *dir;             /* owned */
	struct es256 account;  /* known to the authority */
	struct es256 key;      /* of all certificates: so that the two files cannot come apart */
	struct web_cert *cert; /* held; the newest; NULL: none yet */
	struct fetcher *fetcher;

	struct {
		enum autotls_result result;
		char text[HTTPS_ERROR_SIZE];
	} steps[AUTOTLS_STEPS]; /* of the last run */
	unsigned failures;      /* in a row … */
	unsigned server_failures;         /* … and those of them that some server knows of */
	wall_t next;            /* nothing is asked before */
	char last_error[AUTOTLS_ERROR_SIZE]; /* of the last run: "STEP: why"; "" = none */
	struct autotls_observer observer; /* who does, for the end of this run; on_end NULL: nobody */
	struct autotls_probe *probe; /* owned; NULL: none is under way */

	bool is_running, got_response; /* some server has answered in this run */
	enum { AUTOTLS_AT_CA, AUTOTLS_AT_BROKER, AUTOTLS_AT_RECORD } phase;
	struct acme acme;
	struct broker broker;
	struct maddr addrs[BROKER_ADDRS_MAX]; /* told to the broker */
	size_t addr_count;
	struct fetch *request;
	struct dns_query *query;
	struct timer timer;
	int64_t record_ms; /* until the next look at the name server */
	mono_t record_by;  /* it has had its time by then */
};

/* autotls_run.c */
extern const char *const autotls_step_names[AUTOTLS_STEPS];
void autotls_set_step(struct autotls *t, enum autotls_step step, enum autotls_result result, const char *text);
/* Whatever the pace. It may have ended when this returns. */
void autotls_start_order(struct autotls *t);
/* Without a word to anybody; nothing when there is none. */
void autotls_stop_order(struct autotls *t);
/* Whoever waits for the end of this run hears of it, once. */
void autotls_notify_end(struct autotls *t, const char *step, const char *why);
void autotls_on_timer(void *arg, mono_t now);
/* Where the broker will look for us: public addresses; where there is none, as in a network of its own, all. Returns
 * how many. */
size_t autotls_list_addrs(const struct autotls *t, struct maddr ret[BROKER_ADDRS_MAX]);

/* autotls_probe.c */
/* Whoever waits for it is told what is known by now. */
void autotls_probe_cancel(struct autotls *t);

/* autotls_files.c */
/* What earlier runs left behind; a certificate that is still good is shown at once. */
void autotls_load(struct autotls *t);
/* Makes and keeps those that are missing. P2P_ERR_CRYPTO. */
int autotls_ensure_keys(struct autotls *t);
/* A fresh certificate: is it ours? It is kept then, and `ret` is held. Errors as web_cert_server(). */
int autotls_store_chain(struct autotls *t, struct bytes chain, struct web_cert **ret, const char **ret_why);
/* How long the servers are to be left alone is known after a restart. */
void autotls_save_backoff(struct autotls *t);
/* Takes over `cert` and shows it at the door. */
void autotls_install_cert(struct autotls *t, struct web_cert *take_cert);

#endif
