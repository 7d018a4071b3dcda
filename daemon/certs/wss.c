/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/certs/wss.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "config/file.h"
#include "config/proxy.h"
#include "daemon/io/file_watch.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/tls/web_cert.h"

#define DEBOUNCE_MS             500 /* delay between a change and reading the files */
#define WSS_ERROR_SIZE 256

struct wss {
	struct wss_opts opts;
	bool is_stopping;
	struct web_cert *cert;        /* held; in use; NULL: none */
	struct web_cert *offered;     /* held; from AutoTLS, used while wss.cert is empty */
	char zone[WEB_NAME_SIZE];     /* the domain of `offered` */
	char *path[2];                /* owned; certificate and key; NULL: not configured */
	struct file_watch *watch[2];
	uint8_t files_hash[32];             /* of the files that were last loaded */
	char pair_error[WSS_ERROR_SIZE]; /* why they were rejected; "" = they were not */
	char error[WSS_ERROR_SIZE];   /* the last error that was logged */
	struct timer debounce;          /* certificate and key are not written at the same moment */
};

/* Returns a new string. A relative path starts at the data directory. */
static char *resolve_path(const struct wss *w, const char *path)
{
	struct buf full = BUF_INIT;
	char *ret;

	(void)buf_printf(&full, "%s%s%s", *path == '/' ? "" : w->opts.data_dir, *path == '/' ? "" : "/", path);
	ret = xstrdup(buf_cstr(&full));
	buf_deinit(&full);
	return ret;
}

static void format_error(char error[WSS_ERROR_SIZE], const char *what, const char *why)
{
	(void)snprintf(error, WSS_ERROR_SIZE, "%s: %s", what, why);
}

/* Logs an error once, until it changes. */
static void report_error(struct wss *w, const char error[WSS_ERROR_SIZE])
{
	if (strcmp(error, w->error) == 0)
		return;
	memcpy(w->error, error, WSS_ERROR_SIZE);
	if (*error)
		log_error("NETWORK", "certificate_failed", kv_text("reason", error),
			kv_text("text", w->cert ? "the previous certificate stays in use"
						    : "secure WebSocket is unavailable until this is fixed"));
}

/* Replaces the certificate if the new pair is valid. */
static void load_pair(struct wss *w, struct bytes cert, struct bytes key)
{
	struct web_cert *fresh;
	const char *why;

	w->pair_error[0] = '\0';
	if (web_cert_server(cert, key, &fresh, &why)) {
		format_error(w->pair_error, w->path[0], why);
		return;
	}
	web_cert_release(w->cert);
	w->cert = fresh;
	log_info("NETWORK", "certificate_taken", kv_text("file", w->path[0]),
		kv_text("name", fresh->name_count ? fresh->names[0] : ""), kv_wall("valid_to", fresh->until));
}

/* Compares the files with their last hash, and updates the hash. */
static bool have_files_changed(struct wss *w, struct bytes cert, struct bytes key)
{
	crypto_generichash_state st;
	uint8_t hash[sizeof(w->files_hash)];

	(void)crypto_generichash_init(&st, NULL, 0, sizeof(hash));
	(void)crypto_generichash_update(&st, cert.at, cert.len);
	(void)crypto_generichash_update(&st, (const uint8_t *)"", 1);
	(void)crypto_generichash_update(&st, key.at, key.len);
	(void)crypto_generichash_final(&st, hash, sizeof(hash));
	if (memcmp(hash, w->files_hash, sizeof(hash)) == 0)
		return false;
	memcpy(w->files_hash, hash, sizeof(hash));
	return true;
}

static void read_files(struct wss *w, char error[WSS_ERROR_SIZE])
{
	struct buf file[2] = {BUF_WITH_MAX(WEB_PEM_BYTES_MAX), BUF_SECRET(WEB_PEM_BYTES_MAX)};
	int err = 0;

	for (int i = 0; i < 2 && !err; i++) {
		err = file_read(w->path[i], &file[i], NULL);
		if (err)
			format_error(error, w->path[i], err_text(err));
	}
	if (!err && have_files_changed(w, buf_bytes(&file[0]), buf_bytes(&file[1])))
		load_pair(w, buf_bytes(&file[0]), buf_bytes(&file[1]));
	if (!err)
		memcpy(error, w->pair_error, WSS_ERROR_SIZE);
	buf_deinit(&file[0]);
	buf_deinit(&file[1]);
}

/* Listens on each distinct IP address of `listen`, with the secure WebSocket port. */
static void update_listener(struct wss *w, char error[WSS_ERROR_SIZE])
{
	const struct config *c = w->opts.config;
	struct maddr_ip at[CONFIG_LISTEN_MAX], failed;
	char text[CONFIG_ENDPOINT_SIZE];
	size_t count = 0;
	int err;

	if (w->is_stopping) /* a certificate can still arrive after the listener was freed */
		return;
	for (size_t i = 0; i < config_count_listeners(c); i++) {
		size_t k = 0;

		while (k < count && (at[k].family != c->listen[i].family || memcmp(at[k].ip, c->listen[i].ip, 16) != 0))
			k++;
		if (k < count)
			continue;
		at[count] = c->listen[i];
		at[count++].port = (uint16_t)c->auto_tls.port;
	}
	err = listener_set_wss(w->opts.listener, w->cert, at, count, &failed);
	if (err)
		format_error(error, config_endpoint_text(&failed, text), listener_error_text(err));
	self_set_names(w->opts.self, w->cert, w->path[0] ? "" : w->zone);
	w->opts.on_listen(w->opts.arg);
}

void wss_refresh(struct wss *w)
{
	char error[WSS_ERROR_SIZE] = "";

	if (w->is_stopping || (!w->path[0] && !w->cert))
		return;
	if (w->path[0])
		read_files(w, error);
	update_listener(w, error);
	report_error(w, error);
}

static void on_settled(void *arg, mono_t now)
{
	(void)now;
	wss_refresh(arg);
}

static void on_change(void *arg)
{
	struct wss *w = arg;

	loop_timer_in_ms(w->opts.loop, &w->debounce, DEBOUNCE_MS);
}

static void stop_watching(struct wss *w)
{
	if (timer_is_armed(&w->debounce))
		loop_timer_stop(w->opts.loop, &w->debounce);
	for (int i = 0; i < 2; i++) {
		file_watch_close(w->watch[i]);
		free(w->path[i]);
		w->watch[i] = NULL;
		w->path[i] = NULL;
	}
}

void wss_configure(struct wss *w)
{
	const char *const path[2] = {w->opts.config->wss.cert, w->opts.config->wss.key};
	char error[WSS_ERROR_SIZE] = "";

	stop_watching(w);
	if (!*path[0]) {
		web_cert_release(w->cert);
		w->cert = w->offered ? web_cert_hold(w->offered) : NULL;
		memset(w->files_hash, 0, sizeof(w->files_hash));
		update_listener(w, error);
		report_error(w, error);
		return;
	}
	w->debounce = TIMER(on_settled, w);
	for (int i = 0; i < 2; i++) {
		w->path[i] = resolve_path(w, path[i]);
		/* If the watch fails, wss_refresh() detects a change within a minute. */
		(void)file_watch_open(w->opts.loop, w->path[i], on_change, w, &w->watch[i]);
	}
	wss_refresh(w);
}

void wss_offer_cert(struct wss *w, struct web_cert *cert, const char *zone)
{
	if (!cert && !w->offered)
		return;
	if (cert)
		(void)web_cert_hold(cert);
	web_cert_release(w->offered);
	w->offered = cert;
	(void)snprintf(w->zone, sizeof(w->zone), "%s", zone);
	if (!w->path[0])
		wss_configure(w);
}

struct wss *wss_new(const struct wss_opts *opts)
{
	struct wss *w = xcalloc(1, sizeof(*w));

	w->opts = *opts;
	return w;
}

void wss_stop(struct wss *w)
{
	if (w)
		w->is_stopping = true;
}

void wss_free(struct wss *w)
{
	if (!w)
		return;
	stop_watching(w);
	web_cert_release(w->offered);
	web_cert_release(w->cert);
	free(w);
}

struct web_cert *wss_cert(const struct wss *w)
{
	return w ? w->cert : NULL;
}

bool wss_is_enabled(const struct wss *w)
{
	return w->path[0] || w->cert;
}

const char *wss_error(const struct wss *w)
{
	return w->error;
}
