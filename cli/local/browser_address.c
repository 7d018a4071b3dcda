/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/browser_address.h"

#include <stdlib.h>
#include <string.h>

#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "config/config.h"
#include "config/file.h"
#include "proto/autotls/names.h"
#include "proto/base/mem.h"
#include "proto/http/url.h"
#include "proto/multi/maddr.h"
#include "proto/tls/tls.h"
#include "proto/tls/web_cert.h"

static bool parse_address(const json_t *text, struct maddr *ret)
{
	if (maddr_parse(bytes_str(json_string_value(text)), ret))
		return false;
	(void)maddr_split_peer(ret, NULL);
	return true;
}

static bool has_secure_websocket(const json_t *addresses)
{
	const json_t *text;
	struct maddr address;
	size_t i;

	json_array_foreach(addresses, i, text)
		if (parse_address(text, &address) && maddr_kind(&address) == MADDR_WSS)
			return true;
	return false;
}

static bool uses_tcp(const struct config *cfg)
{
	return memchr(cfg->net.transports.at, NET_TCP, cfg->net.transports.count) != NULL;
}

static void append(json_t *to, struct maddr *address, const struct peer_id *peer)
{
	char text[MADDR_TEXT_MAX + 1];

	if (maddr_append_peer(address, peer) == 0)
		json_array_append_new(to, json_string(maddr_text(address, text)));
}

static int read_pem(const struct place *p, const char *name, struct buf *ret)
{
	char *path = *name == '/' ? xstrdup(name) : secret_path(p->dir, name);
	int err = file_read(path, ret, NULL);

	free(path);
	return err;
}

/* Returns NULL if the files cannot be used. */
static struct web_cert *load_certificate(const struct place *p, const struct config *cfg)
{
	struct buf chain = BUF_WITH_MAX(WEB_PEM_BYTES_MAX), key = BUF_SECRET(WEB_PEM_BYTES_MAX);
	struct web_cert *cert = NULL;
	const char *why;

	if (tls_global_init() == 0 && read_pem(p, cfg->wss.cert, &chain) == 0 && read_pem(p, cfg->wss.key, &key) == 0)
		(void)web_cert_server(buf_bytes(&chain), buf_bytes(&key), &cert, &why);
	buf_deinit(&chain);
	buf_deinit(&key);
	return cert;
}

static void append_certificate_names(
	const struct cli *c, const struct place *p, const struct config *cfg, const struct peer_id *peer, json_t *to)
{
	struct web_cert *cert = load_certificate(p, cfg);
	char text[WEB_NAME_SIZE + 32];
	struct maddr address;

	if (!cert || !cert->name_count)
		out_note(c, "There is no DNS record for browsers, because wss.cert %s. For a host name NAME of the "
			"certificate, its address is /dns/NAME/tcp/%u/tls/ws/p2p/PEER_ID.",
			cert ? "has no host name without a wildcard" : "and wss.key cannot be loaded",
			cfg->auto_tls.port);
	for (unsigned i = 0; cert && i < cert->name_count; i++) {
		(void)snprintf(text, sizeof(text), "/dns/%s/tcp/%u/tls/ws", cert->names[i], cfg->auto_tls.port);
		if (maddr_parse(bytes_str(text), &address) == 0)
			append(to, &address, peer);
	}
	web_cert_release(cert);
}

/* AutoTLS gives each IP address a name. */
static void append_autotls_names(
	const struct config *cfg, const struct peer_id *peer, const json_t *addresses, json_t *to)
{
	char zone[AUTOTLS_NAME_SIZE], label[AUTOTLS_LABEL_SIZE], name[AUTOTLS_LABEL_SIZE + AUTOTLS_NAME_SIZE];
	const json_t *text;
	struct url broker;
	size_t i;

	if (url_parse(bytes_str(cfg->auto_tls.broker), &broker) || autotls_zone(peer, broker.host, zone))
		return;
	json_array_foreach(addresses, i, text) {
		struct maddr address;
		struct maddr_ip ip;

		if (!parse_address(text, &address) || maddr_kind(&address) != MADDR_TCP || maddr_to_ip(&address, &ip))
			continue;
		ip.port = cfg->auto_tls.port;
		(void)snprintf(name, sizeof(name), "%s.%s", autotls_label(&ip, label), zone);
		if (*label && maddr_from_ip_wss(&ip, bytes_str(name), &address) == 0)
			append(to, &address, peer);
	}
}

void browser_address_append(const struct cli *c, const struct place *p, const struct peer_id *peer, json_t *addresses)
{
	struct config *cfg = xcalloc(1, sizeof(*cfg));
	struct config_report *report = xcalloc(1, sizeof(*report));
	json_t *found = json_array();

	if (!has_secure_websocket(addresses) && config_load(p->config, cfg, report) == 0 && uses_tcp(cfg)) {
		if (*cfg->wss.cert)
			append_certificate_names(c, p, cfg, peer, found);
		else if (cfg->auto_tls.mode != AUTOTLS_OFF)
			append_autotls_names(cfg, peer, addresses, found);
	}
	json_array_extend(addresses, found);
	json_decref(found);
	config_deinit(cfg);
	free(cfg);
	free(report);
}
