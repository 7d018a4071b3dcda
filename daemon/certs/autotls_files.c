/* SPDX-License-Identifier: Apache-2.0 */
/* autotls_files.c: the files in auto_tls.cache_dir, all with mode 0600.
 *
 * account.key  the ACME account key
 * key.pem      the private key, which is reused for every certificate
 * cert.pem     the certificate and its chain
 * pace.json    the backoff: the time of the next attempt and the last error */
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "config/file.h"
#include "daemon/certs/autotls_private.h"
#include "daemon/io/file_save.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/p2pos/json.h"

#define FILE_MODE 0600
#define DIR_MODE  0700

#define FAILURES_MAX 1000000 /* a larger count means that the file is damaged */

static const struct json_limits backoff_limits = {4096, 16, 1024};

static char *path_of(const struct autotls *t, const char *name)
{
	struct buf full = BUF_INIT;
	char *ret;

	(void)buf_printf(&full, "%s/%s", t->dir, name);
	ret = xstrdup(buf_cstr(&full));
	buf_deinit(&full);
	return ret;
}

static int read_file(const struct autotls *t, const char *name, struct buf *out)
{
	char *path = path_of(t, name);
	int err = file_read(path, out, NULL);

	free(path);
	return err;
}

/* A failed write is not fatal: the node works from memory, and orders again after a restart. */
static void on_saved(void *arg, int err)
{
	(void)arg;
	if (err)
		log_error("AUTOTLS", "autotls_not_kept", kv_err("reason", err),
			kv_text("text", "cannot write to auto_tls.cache_dir"));
}

static void save_file(struct autotls *t, const char *name, struct bytes text)
{
	char *path = path_of(t, name);

	if (mkdir(t->dir, DIR_MODE) != 0 && errno != EEXIST)
		on_saved(NULL, errno == EACCES ? P2P_ERR_DENIED : P2P_ERR_IO);
	else
		file_save(t->loop, path, text, FILE_MODE, on_saved, NULL);
	free(path);
}

/* ---- keys ---- */

static void read_key(const struct autotls *t, const char *name, struct es256 *ret)
{
	struct buf pem = BUF_SECRET(ES256_PEM_BYTES_MAX);

	if (read_file(t, name, &pem) == 0)
		(void)es256_read(buf_bytes(&pem), ret); /* a damaged key is replaced */
	buf_deinit(&pem);
}

static int ensure_key(struct autotls *t, const char *name, struct es256 *key)
{
	struct buf pem = BUF_SECRET(ES256_PEM_BYTES_MAX);
	int err = 0;

	if (key->key)
		return 0;
	err = es256_generate(key);
	if (!err)
		err = es256_write(key, &pem);
	if (!err)
		save_file(t, name, buf_bytes(&pem));
	buf_deinit(&pem);
	return err;
}

int autotls_ensure_keys(struct autotls *t)
{
	int err = ensure_key(t, "account.key", &t->account);

	return err ? err : ensure_key(t, "key.pem", &t->key);
}

/* ---- the certificate ---- */

static int load_chain(const struct autotls *t, struct bytes chain, struct web_cert **ret, const char **ret_why)
{
	struct buf pem = BUF_SECRET(ES256_PEM_BYTES_MAX);
	int err = es256_write(&t->key, &pem);

	*ret_why = "the key is invalid";
	if (!err)
		err = web_cert_server(chain, buf_bytes(&pem), ret, ret_why);
	buf_deinit(&pem);
	return err;
}

int autotls_store_chain(struct autotls *t, struct bytes chain, struct web_cert **ret, const char **ret_why)
{
	int err = load_chain(t, chain, ret, ret_why);

	if (err)
		return err;
	if (strcmp((*ret)->wildcard, t->zone) != 0) {
		web_cert_release(*ret);
		*ret_why = "the certificate is for another name";
		return P2P_ERR_MISMATCH;
	}
	save_file(t, "cert.pem", chain);
	return 0;
}

void autotls_install_cert(struct autotls *t, struct web_cert *take_cert)
{
	web_cert_release(t->cert);
	t->cert = take_cert;
	log_info("AUTOTLS", "autotls_enabled", kv_text("name", t->name), kv_wall("valid_to", t->cert->until));
	wss_offer_cert(t->opts.wss, t->cert, t->zone);
}

/* ---- backoff ---- */

void autotls_save_backoff(struct autotls *t)
{
	struct buf text = BUF_INIT;
	char at[RFC3339_SIZE];

	(void)buf_printf(&text, "{\"failures\":%u,\"heard\":%u,\"next_try\":\"%s\",\"last_error\":", t->failures,
		t->server_failures, rfc3339_text(t->next, at));
	(void)message_put_string(&text, bytes_str(t->last_error)); /* unbounded buffer */
	(void)buf_put_str(&text, "}\n");
	save_file(t, "pace.json", buf_bytes(&text));
	buf_deinit(&text);
}

/* A damaged file is ignored. */
static void parse_backoff(struct autotls *t, const json_t *o)
{
	json_int_t failures = json_integer_value(json_object_get(o, "failures"));
	json_int_t server_failures = json_integer_value(json_object_get(o, "heard"));
	wall_t next;

	if (failures < 0 || failures > FAILURES_MAX || server_failures < 0 || server_failures > failures ||
		message_time(o, "next_try", &next) ||
		message_text_cut(o, "last_error", t->last_error, sizeof(t->last_error)))
		return;
	t->failures = (unsigned)failures;
	t->server_failures = (unsigned)server_failures;
	t->next = next;
}

static void load_backoff(struct autotls *t)
{
	struct buf text = BUF_WITH_MAX(backoff_limits.bytes_max);
	json_t *o;

	if (read_file(t, "pace.json", &text) == 0 && message_load(buf_bytes(&text), &backoff_limits, &o) == 0) {
		parse_backoff(t, o);
		json_decref(o);
	}
	buf_deinit(&text);
}

void autotls_load(struct autotls *t)
{
	const char *dir = t->opts.config->auto_tls.cache_dir, *why;
	struct buf chain = BUF_WITH_MAX(WEB_PEM_BYTES_MAX), full = BUF_INIT;
	struct web_cert *cert;

	(void)buf_printf(&full, "%s%s%s", *dir == '/' ? "" : t->opts.data_dir, *dir == '/' ? "" : "/", dir);
	t->dir = xstrdup(buf_cstr(&full));
	buf_deinit(&full);
	t->next = WALL_ZERO;
	read_key(t, "account.key", &t->account);
	read_key(t, "key.pem", &t->key);
	if (t->key.key && read_file(t, "cert.pem", &chain) == 0 && load_chain(t, buf_bytes(&chain), &cert, &why) == 0) {
		if (wall_cmp(loop_wall(t->loop), cert->until) < 0 && strcmp(cert->wildcard, t->zone) == 0)
			autotls_install_cert(t, cert);
		else
			web_cert_release(cert);
	}
	buf_deinit(&chain);
	load_backoff(t);
}
