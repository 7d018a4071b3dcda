/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/certs/api/wss_status.h"

#include <stdio.h>

#include "daemon/certs/feature.h"
#include "daemon/control/shape.h"
#include "proto/tls/web_cert.h"

#define DAY_SEC 86400

static void check_expiry(const struct web_cert *c, wall_t now, struct view_alerts *alerts)
{
	long long days = (c->until.sec - now.sec) / DAY_SEC;
	char text[96];

	if (!web_cert_is_expiring(c, now))
		return;
	if (c->until.sec <= now.sec)
		(void)snprintf(text, sizeof(text), "the secure WebSocket certificate has expired: browsers reject it");
	else if (days < 2)
		(void)snprintf(text, sizeof(text), "the secure WebSocket certificate expires in %lld h",
			(long long)(c->until.sec - now.sec) / 3600);
	else
		(void)snprintf(text, sizeof(text), "the secure WebSocket certificate expires in %lld days", days);
	view_add_alert(alerts, "certificate", NULL, shape_text(text));
}

json_t *wss_status_json(const struct control_node *n, struct view_alerts *alerts)
{
	const struct wss *wss = certs_of(n)->wss;
	const struct web_cert *cert = wss_cert(wss);
	json_t *names;
	wall_t now = loop_wall(n->loop);

	if (!wss || !wss_is_enabled(wss))
		return json_null();
	names = json_array();
	for (unsigned i = 0; cert && i < cert->name_count; i++)
		json_array_append_new(names, shape_text(cert->names[i]));
	if (cert && *cert->wildcard) {
		char name[WEB_NAME_SIZE + 2];

		(void)snprintf(name, sizeof(name), "*.%s", cert->wildcard);
		json_array_append_new(names, shape_text(name));
	}
	if (*wss_error(wss))
		view_add_alert(alerts, "certificate", NULL, shape_text(wss_error(wss)));
	if (cert)
		check_expiry(cert, now, alerts);
	return json_pack("{s:i, s:o, s:o, s:o, s:o}", "port", (int)n->config->auto_tls.port, "names", names, "valid_to",
		cert ? shape_time(cert->until) : json_null(), "days_left",
		cert ? json_integer((cert->until.sec - now.sec) / DAY_SEC) : json_null(), "fault",
		*wss_error(wss) ? shape_text(wss_error(wss)) : json_null());
}
