/* SPDX-License-Identifier: Apache-2.0 */
/* autotls_order.c: one certificate order. It requests a DNS-01 challenge from the CA, has the broker publish the TXT
 * record, waits until the record is visible, and then fetches the certificate. */
#include <stdio.h>

#include "daemon/certs/autotls_private.h"
#include "daemon/io/rng_sodium.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/autotls/schedule.h"
#include "proto/base/err.h"

#define CA_TIMEOUT_MS     30000
#define BROKER_TIMEOUT_MS    90000 /* longer, because the broker dials this node before it responds */
#define RECORD_MS     1000  /* first interval between DNS queries; it doubles each time */
#define RECORD_MS_MAX 60000 /* the longest interval */
#define RECORD_TIMEOUT_MS (3 * 60 * 1000)

/* These are also the values of the metric label "step", which operator.md lists. */
const char *const autotls_step_names[AUTOTLS_STEPS] = {"reachability", "order", "registration", "certificate"};

static void advance_order(struct autotls *t);

/* ---- progress ---- */

void autotls_set_step(struct autotls *t, enum autotls_step step, enum autotls_result result, const char *text)
{
	t->steps[step].result = result;
	(void)snprintf(t->steps[step].text, sizeof(t->steps[step].text), "%s", text);
	if (result == AUTOTLS_OK || result == AUTOTLS_FAILED)
		metric_inc(M_AUTOTLS_ATTEMPTS, autotls_step_names[step], result == AUTOTLS_OK ? "ok" : "failed");
	if (t->observer.on_end && result != AUTOTLS_NONE)
		t->observer.on_step(t->observer.arg, (unsigned)step + 1, autotls_step_names[step],
			result == AUTOTLS_OK ? "ok" : text);
}

/* ---- ending an order ---- */

void autotls_stop_order(struct autotls *t)
{
	if (!t->is_running)
		return;
	t->is_running = false;
	if (t->request)
		fetch_cancel(t->request);
	if (t->query)
		dns_cancel(t->query);
	t->request = NULL;
	t->query = NULL;
	loop_timer_stop(t->loop, &t->timer);
	acme_deinit(&t->acme);
	broker_deinit(&t->broker);
}

void autotls_notify_end(struct autotls *t, const char *step, const char *why)
{
	const struct autotls_observer observer = t->observer;

	t->observer.on_end = NULL;
	if (observer.on_end)
		observer.on_end(observer.arg, step, why);
}

static void fail_order(struct autotls *t, enum autotls_step step, const char *why, int64_t retry_after)
{
	char text[HTTPS_ERROR_SIZE];

	(void)snprintf(text, sizeof(text), "%s", why); /* `why` may point into state that is freed next */
	autotls_set_step(t, step, AUTOTLS_FAILED, text);
	autotls_stop_order(t);
	t->failures++;
	t->server_failures += t->got_response;
	t->next = wall_add_sec(loop_wall(t->loop),
		t->got_response ? autotls_retry_sec(t->server_failures, retry_after) : AUTOTLS_RETRY_OFFLINE_SEC);
	log_warn("AUTOTLS", "autotls_failed", kv_text("step", autotls_step_names[step]), kv_text("reason", text),
		kv_wall("next_try", t->next));
	(void)snprintf(t->last_error, sizeof(t->last_error), "%s: %s", autotls_step_names[step], text);
	autotls_save_backoff(t);
	autotls_notify_end(t, autotls_step_names[step], text);
}

static void complete_order(struct autotls *t)
{
	struct web_cert *cert;
	const char *why;

	if (autotls_store_chain(t, buf_bytes(&t->acme.chain), &cert, &why)) {
		fail_order(t, AUTOTLS_CERTIFICATE, why, 0);
		return;
	}
	autotls_set_step(t, AUTOTLS_CERTIFICATE, AUTOTLS_OK, "");
	autotls_stop_order(t);
	t->failures = t->server_failures = 0;
	t->last_error[0] = '\0';
	t->next = wall_add_sec(loop_wall(t->loop), AUTOTLS_RETRY_MAX_SEC); /* limits orders if the clock is wrong */
	autotls_save_backoff(t);
	autotls_install_cert(t, cert);
	autotls_notify_end(t, NULL, NULL);
}

/* ---- running an order ---- */

static void on_response(void *arg, const struct fetch_result *a)
{
	struct autotls *t = arg;
	const struct https_response answer = {a->err ? a->why : NULL, a->head, a->body};

	t->request = NULL;
	t->got_response |= !a->err;
	if (t->phase == AUTOTLS_AT_BROKER)
		broker_handle_response(&t->broker, &answer);
	else
		acme_handle_response(&t->acme, &answer, loop_now(t->loop));
	advance_order(t);
}

static void send_request(struct autotls *t)
{
	struct https_request q = HTTPS_REQUEST_INIT;
	struct fetch_request f;
	int err;

	if (t->phase == AUTOTLS_AT_BROKER)
		broker_build_request(&t->broker, &q);
	else
		acme_build_request(&t->acme, &q);
	f = (struct fetch_request){.method = q.method,
		.url = q.url,
		.fields = buf_cstr(&q.fields),
		.body = buf_bytes(&q.body),
		.timeout_ms = t->phase == AUTOTLS_AT_BROKER ? BROKER_TIMEOUT_MS : CA_TIMEOUT_MS,
		.on_done = on_response,
		.arg = t};
	err = fetch(t->fetcher, &f, &t->request);
	https_request_deinit(&q);
	if (err)
		on_response(t, &(struct fetch_result){.err = err, .why = err_text(err)});
}

/* Schedules another query, because the name server returned `found` instead of the challenge. */
static void retry_record(struct autotls *t, const char *found)
{
	char text[HTTPS_ERROR_SIZE];
	mono_t at = mono_add_ms(loop_now(t->loop), t->record_ms);

	(void)snprintf(text, sizeof(text), "the name server still returns %s", found);
	t->record_ms = t->record_ms * 2 < RECORD_MS_MAX ? t->record_ms * 2 : RECORD_MS_MAX;
	if (mono_before(t->record_by, at)) {
		fail_order(t, AUTOTLS_REGISTRATION, text, 0);
		return;
	}
	autotls_set_step(t, AUTOTLS_REGISTRATION, AUTOTLS_RUNNING, text);
	loop_timer_set(t->loop, &t->timer, at);
}

static void on_record(void *arg, int err, const struct dns_answer *a)
{
	struct buf found = BUF_INIT;
	struct autotls *t = arg;
	bool is_published = false;

	t->query = NULL;
	for (size_t i = 0; !err && i < a->text_count; i++)
		is_published |= bytes_eq(a->texts[i], bytes_str(t->acme.value));
	if (is_published) {
		autotls_set_step(t, AUTOTLS_REGISTRATION, AUTOTLS_OK, "");
		t->phase = AUTOTLS_AT_CA;
		acme_published(&t->acme);
		advance_order(t);
		return;
	}
	(void)buf_printf(&found, "%s", err ? err_text(err) : "'");
	if (!err) {
		https_quote_text(&found, a->texts[0], 64);
		(void)buf_put_str(&found, "'");
	}
	retry_record(t, buf_cstr(&found));
	buf_deinit(&found);
}

static void query_record(struct autotls *t)
{
	char name[AUTOTLS_NAME_SIZE + 17];
	int err;

	/* The final dot turns off the search list, which the certificate authority does not use either. */
	(void)snprintf(name, sizeof(name), "_acme-challenge.%s.", t->zone);
	err = dns_ask(t->opts.dns, DNS_TXT, name, on_record, t, &t->query);
	if (err)
		retry_record(t, err_text(err));
}

static void register_record(struct autotls *t)
{
	const struct broker_opts opts = {.url = t->opts.config->auto_tls.broker,
		.identity = t->opts.identity,
		.rng = rng_system(),
		.token = t->opts.config->auto_tls.forge_auth,
		.value = t->acme.value,
		.addrs = t->addrs,
		.addr_count = t->addr_count};

	autotls_set_step(t, AUTOTLS_ORDER, AUTOTLS_OK, "");
	autotls_set_step(t, AUTOTLS_REGISTRATION, AUTOTLS_RUNNING, "the broker is dialling this node");
	t->phase = AUTOTLS_AT_BROKER;
	broker_deinit(&t->broker);
	broker_init(&t->broker, &opts);
	advance_order(t);
}

static void advance_at_broker(struct autotls *t)
{
	switch (t->broker.state) {
	case BROKER_REQUESTING: send_request(t); break;
	case BROKER_FAILED: fail_order(t, AUTOTLS_REGISTRATION, t->broker.why, t->broker.retry_after); break;
	case BROKER_DONE:
		t->phase = AUTOTLS_AT_RECORD;
		t->record_ms = RECORD_MS;
		t->record_by = mono_add_ms(loop_now(t->loop), RECORD_TIMEOUT_MS);
		query_record(t);
		break;
	}
}

static void advance_at_ca(struct autotls *t)
{
	bool is_ordered = t->acme.step > ACME_AUTHORIZATION;

	if (is_ordered && t->steps[AUTOTLS_ORDER].result == AUTOTLS_RUNNING) {
		autotls_set_step(t, AUTOTLS_ORDER, AUTOTLS_OK, "");
		autotls_set_step(
			t, AUTOTLS_REGISTRATION, AUTOTLS_OK, "not needed: the CA has already validated this name");
	}
	if (is_ordered && t->steps[AUTOTLS_CERTIFICATE].result == AUTOTLS_NONE)
		autotls_set_step(t, AUTOTLS_CERTIFICATE, AUTOTLS_RUNNING, "");
	switch (t->acme.state) {
	case ACME_REQUESTING: send_request(t); break;
	case ACME_WAITING: loop_timer_set(t->loop, &t->timer, t->acme.until); break;
	case ACME_CHALLENGED: register_record(t); break;
	case ACME_DONE: complete_order(t); break;
	case ACME_FAILED:
		fail_order(t, is_ordered ? AUTOTLS_CERTIFICATE : AUTOTLS_ORDER, t->acme.why, t->acme.retry_after);
		break;
	}
}

static void advance_order(struct autotls *t)
{
	if (t->phase == AUTOTLS_AT_BROKER)
		advance_at_broker(t);
	else
		advance_at_ca(t);
}

void autotls_on_timer(void *arg, mono_t now)
{
	struct autotls *t = arg;

	(void)now;
	if (t->phase == AUTOTLS_AT_RECORD) {
		query_record(t);
		return;
	}
	acme_tick(&t->acme);
	advance_order(t);
}

size_t autotls_list_addrs(const struct autotls *t, struct maddr ret[BROKER_ADDRS_MAX])
{
	struct maddr all[SELF_ADDRS_MAX];
	size_t all_count = self_addrs(t->opts.self, NULL, all, SELF_ADDRS_MAX), count = 0;
	const struct maddr *reached = reach_last_inbound_addr(t->opts.reach);
	bool has_public = reached->len > 0;

	for (size_t i = 0; i < all_count; i++)
		has_public |= maddr_reach(&all[i]) == MADDR_REACH_PUBLIC;
	if (reached->len)
		ret[count++] = *reached; /* it may be a router's address with port forwarding */
	for (size_t i = 0; i < all_count && count < BROKER_ADDRS_MAX; i++)
		if ((!has_public || maddr_reach(&all[i]) == MADDR_REACH_PUBLIC) && !maddr_eq(&all[i], reached))
			ret[count++] = all[i];
	return count;
}

void autotls_start_order(struct autotls *t)
{
	const struct config *c = t->opts.config;
	const struct acme_opts opts = {.directory = c->auto_tls.acme, .name = t->name, .email = c->auto_tls.user_email,
		.account = &t->account, .key = &t->key};

	for (int i = 0; i < AUTOTLS_STEPS; i++)
		autotls_set_step(t, (enum autotls_step)i, AUTOTLS_NONE, "");
	if (autotls_ensure_keys(t)) {
		fail_order(t, AUTOTLS_ORDER, "cannot generate a key", 0);
		return;
	}
	t->addr_count = autotls_list_addrs(t, t->addrs);
	autotls_set_step(t, AUTOTLS_REACHABILITY, AUTOTLS_OK,
		t->addr_count && maddr_reach(&t->addrs[0]) == MADDR_REACH_PUBLIC
			? ""
			: "this node has no known public address; set one in announce");
	autotls_set_step(t, AUTOTLS_ORDER, AUTOTLS_RUNNING, "");
	/* Save the backoff in advance, so that a node in a crash loop does not flood the CA. */
	t->next = wall_add_sec(loop_wall(t->loop), autotls_retry_sec(t->server_failures + 1, 0));
	autotls_save_backoff(t);
	log_info("AUTOTLS", "autotls_begins", kv_text("name", t->name), kv_text("authority", c->auto_tls.acme));
	t->is_running = true;
	t->got_response = false;
	t->phase = AUTOTLS_AT_CA;
	acme_init(&t->acme, &opts);
	advance_order(t);
}
