/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/tunnel.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "cli/local/node_paths.h"
#include "config/file.h"
#include "config/proxy.h"
#include "proto/base/mem.h"
#include "proto/proxy/handshake.h"

#define POLL_MS_MAX 60000

static const char *parse_config(struct bytes text, struct tunnel_config *ret)
{
	struct config_report *report = xcalloc(1, sizeof(*report));
	struct config *cfg = xcalloc(1, sizeof(*cfg));
	const char *problem = NULL;

	if (config_parse(text, cfg, report))
		problem = "proxy: the local node's configuration is invalid";
	else if (config_read_proxy_credentials(cfg, &ret->credentials))
		problem = "proxy: cannot use the file that proxy.credentials_file names";
	ret->settings = cfg->proxy.settings;
	config_deinit(cfg);
	free(cfg);
	free(report);
	return problem;
}

const char *tunnel_load_config(const struct cli *c, struct tunnel_config *ret)
{
	struct buf text = BUF_SECRET(CONFIG_BYTES_MAX);
	const char *problem = NULL;
	struct place place;

	*ret = (struct tunnel_config){0};
	place_locate(c, &place);
	/* An error in a configuration without a proxy does not concern this connection. */
	if (file_read(place.config, &text, NULL) == 0 && strstr(buf_cstr(&text), "\"proxy\""))
		problem = parse_config(buf_bytes(&text), ret);
	place_deinit(&place);
	buf_deinit(&text);
	return problem;
}

static void transfer(int fd, struct proxy_handshake *h)
{
	uint8_t in[UINT8_MAX];
	size_t wanted = proxy_handshake_wants(h);
	ssize_t n;

	if (h->out.len)
		n = send(fd, h->out.data, h->out.len, MSG_NOSIGNAL);
	else
		n = recv(fd, in, wanted < sizeof(in) ? wanted : sizeof(in), 0);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0)
		proxy_handshake_eof(h);
	else if (h->out.len)
		buf_drop(&h->out, (size_t)n);
	else
		(void)proxy_handshake_recv(h, bytes_of(in, (size_t)n)); /* it wanted all of them */
}

const char *tunnel_open(int fd, const struct tunnel_config *config, const struct proxy_target *to, int64_t until_ms)
{
	struct proxy_handshake h;

	proxy_handshake_init(&h, config->settings.kind, to, &config->credentials);
	while (h.result.outcome == PROXY_PENDING) {
		struct pollfd p = {.fd = fd, .events = h.out.len ? POLLOUT : POLLIN};
		int64_t left_ms = until_ms - cli_clock_ms();

		if (left_ms <= 0)
			proxy_handshake_expire(&h);
		else if (poll(&p, 1, left_ms < POLL_MS_MAX ? (int)left_ms : POLL_MS_MAX) > 0)
			transfer(fd, &h);
	}
	proxy_handshake_deinit(&h);
	return h.result.outcome == PROXY_OPEN ? NULL : proxy_outcome_text(h.result.outcome);
}
