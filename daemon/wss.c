/* SPDX-License-Identifier: Apache-2.0 */
/* wss.c: secure WebSocket: its certificate, read anew when it changes, and its doors beside those of `listen`
 * (features.md P-023, P-031). Nothing that is wrong with it keeps a node from its work. */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "config/file.h"
#include "daemon/io/file_watch.h"
#include "daemon/node_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/tls/web_cert.h"

#define SETTLE_MS             500 /* between a change and a look at the files */
#define AUTHORITIES_BYTES_MAX (4 * 1024 * 1024)

/* Certificates are named as the configuration does, else from the data directory on. */
static char *absolute(const struct node *n, const char *path)
{
	struct buf full = BUF_INIT;
	char *ret;

	(void)buf_printf(&full, "%s%s%s", *path == '/' ? "" : n->paths.data_dir, *path == '/' ? "" : "/", path);
	ret = xstrdup(buf_cstr(&full));
	buf_deinit(&full);
	return ret;
}

static void say(char fault[WSS_FAULT_SIZE], const char *what, const char *why)
{
	(void)snprintf(fault, WSS_FAULT_SIZE, "%s: %s", what, why);
}

/* What is wrong is told once, until something else is. */
static void tell(struct node *n, const char fault[WSS_FAULT_SIZE])
{
	if (strcmp(fault, n->wss.fault) == 0)
		return;
	memcpy(n->wss.fault, fault, WSS_FAULT_SIZE);
	if (*fault)
		log_error("NETWORK", "certificate_failed", kv_text("reason", fault),
			kv_text("text", n->wss.cert ? "the previous certificate stays in use"
						    : "secure WebSocket is unavailable until this is fixed"));
}

/* A new pair in place of the old one, if it is good. */
static void take_pair(struct node *n, struct bytes cert, struct bytes key)
{
	struct web_cert *fresh;
	const char *why;

	n->wss.pair_fault[0] = '\0';
	if (web_cert_server(cert, key, &fresh, &why)) {
		say(n->wss.pair_fault, n->wss.path[0], why);
		return;
	}
	web_cert_release(n->wss.cert);
	n->wss.cert = fresh;
	log_info("NETWORK", "certificate_taken", kv_text("file", n->wss.path[0]),
		kv_text("name", fresh->name_count ? fresh->names[0] : ""), kv_wall("valid_to", fresh->until));
}

/* False when they are as they were. */
static bool is_new(struct node *n, struct bytes cert, struct bytes key)
{
	crypto_generichash_state st;
	uint8_t hash[sizeof(n->wss.seen)];

	(void)crypto_generichash_init(&st, NULL, 0, sizeof(hash));
	(void)crypto_generichash_update(&st, cert.at, cert.len);
	(void)crypto_generichash_update(&st, (const uint8_t *)"", 1);
	(void)crypto_generichash_update(&st, key.at, key.len);
	(void)crypto_generichash_final(&st, hash, sizeof(hash));
	if (memcmp(hash, n->wss.seen, sizeof(hash)) == 0)
		return false;
	memcpy(n->wss.seen, hash, sizeof(hash));
	return true;
}

static void look_at_files(struct node *n, char fault[WSS_FAULT_SIZE])
{
	struct buf file[2] = {BUF_WITH_MAX(WEB_PEM_BYTES_MAX), BUF_SECRET(WEB_PEM_BYTES_MAX)};
	int err = 0;

	for (int i = 0; i < 2 && !err; i++) {
		err = file_read(n->wss.path[i], &file[i], NULL);
		if (err)
			say(fault, n->wss.path[i], err_text(err));
	}
	if (!err && is_new(n, buf_bytes(&file[0]), buf_bytes(&file[1])))
		take_pair(n, buf_bytes(&file[0]), buf_bytes(&file[1]));
	if (!err)
		memcpy(fault, n->wss.pair_fault, WSS_FAULT_SIZE);
	buf_deinit(&file[0]);
	buf_deinit(&file[1]);
}

/* The addresses of `listen`, each once, with the port of secure WebSocket. */
static void open_doors(struct node *n, char fault[WSS_FAULT_SIZE])
{
	const struct config *c = n->config;
	struct maddr_ip at[CONFIG_LISTEN_MAX], failed;
	char text[CONFIG_ENDPOINT_SIZE];
	size_t count = 0;
	int err;

	if (n->is_stopping) /* a certificate can still arrive when the listener is gone */
		return;
	for (size_t i = 0; i < c->listen_count; i++) {
		size_t k = 0;

		while (k < count && (at[k].family != c->listen[i].family || memcmp(at[k].ip, c->listen[i].ip, 16) != 0))
			k++;
		if (k < count)
			continue;
		at[count] = c->listen[i];
		at[count++].port = (uint16_t)c->auto_tls.port;
	}
	err = listener_set_wss(n->listener, n->wss.cert, at, count, &failed);
	if (err)
		say(fault, config_endpoint_text(&failed, text), node_listen_error(err));
	self_set_names(n->self, n->wss.cert, n->wss.path[0] ? "" : n->wss.zone);
	node_announce(n);
}

void node_wss_look(struct node *n)
{
	char fault[WSS_FAULT_SIZE] = "";

	if (n->is_stopping || (!n->wss.path[0] && !n->wss.cert))
		return;
	if (n->wss.path[0])
		look_at_files(n, fault);
	open_doors(n, fault);
	tell(n, fault);
}

static void on_settled(void *arg, mono_t now)
{
	(void)now;
	node_wss_look(arg);
}

static void on_change(void *arg)
{
	struct node *n = arg;

	loop_timer_in_ms(n->loop, &n->wss.settle, SETTLE_MS);
}

static void forget_files(struct node *n)
{
	if (timer_is_armed(&n->wss.settle))
		loop_timer_stop(n->loop, &n->wss.settle);
	for (int i = 0; i < 2; i++) {
		file_watch_close(n->wss.watch[i]);
		free(n->wss.path[i]);
		n->wss.watch[i] = NULL;
		n->wss.path[i] = NULL;
	}
}

void node_wss_configure(struct node *n)
{
	const char *const path[2] = {n->config->wss.cert, n->config->wss.key};
	char fault[WSS_FAULT_SIZE] = "";

	forget_files(n);
	if (!*path[0]) {
		web_cert_release(n->wss.cert);
		n->wss.cert = n->wss.offered ? web_cert_hold(n->wss.offered) : NULL;
		memset(n->wss.seen, 0, sizeof(n->wss.seen));
		open_doors(n, fault);
		tell(n, fault);
		return;
	}
	n->wss.settle = TIMER(on_settled, n);
	for (int i = 0; i < 2; i++) {
		n->wss.path[i] = absolute(n, path[i]);
		/* Without it a change is seen within a minute. */
		(void)file_watch_open(n->loop, n->wss.path[i], on_change, n, &n->wss.watch[i]);
	}
	node_wss_look(n);
}

void node_wss_offer(struct node *n, struct web_cert *cert, const char *zone)
{
	if (!cert && !n->wss.offered)
		return;
	if (cert)
		(void)web_cert_hold(cert);
	web_cert_release(n->wss.offered);
	n->wss.offered = cert;
	(void)snprintf(n->wss.zone, sizeof(n->wss.zone), "%s", zone);
	if (!n->wss.path[0])
		node_wss_configure(n);
}

void node_wss_stop(struct node *n)
{
	if (n->loop)
		forget_files(n);
	web_cert_release(n->wss.offered);
	n->wss.offered = NULL;
	web_cert_release(n->wss.cert);
	n->wss.cert = NULL;
	web_cert_release(n->wss.authorities);
	n->wss.authorities = NULL;
}

/* ---- whom we trust ourselves ---- */

struct web_cert *node_authorities(void *arg)
{
	/* Where other programs look, too; then Debian and its kin, Fedora and its kin. */
	const char *const paths[] = {getenv("SSL_CERT_FILE"), "/etc/ssl/certs/ca-certificates.crt",
		"/etc/pki/tls/certs/ca-bundle.crt"};
	struct node *n = arg;

	for (size_t i = 0; !n->wss.authorities && i < sizeof(paths) / sizeof(paths[0]); i++) {
		struct buf pem = BUF_WITH_MAX(AUTHORITIES_BYTES_MAX);

		if (paths[i] && file_read(paths[i], &pem, NULL) == 0)
			(void)web_cert_client(buf_bytes(&pem), &n->wss.authorities); /* or the next */
		buf_deinit(&pem);
	}
	return n->wss.authorities;
}
