/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/upnp.h"

#include <miniupnpc/miniupnpc.h>
#include <miniupnpc/upnpcommands.h>
#include <stdio.h>

#include "proto/multi/ip.h"

#define ANY_TTL     2
#define ABOUT       "p2pos"
#define ONLY_FOR_EVER 725 /* what some routers answer to a mapping that ends */

static int valid_igd(struct UPNPDev *list, struct UPNPUrls *urls, struct IGDdatas *data, char *lan, int size)
{
#if MINIUPNPC_API_VERSION >= 18
	return UPNP_GetValidIGD(list, urls, data, lan, size, NULL, 0);
#else
	return UPNP_GetValidIGD(list, urls, data, lan, size);
#endif
}

/* By one name after the other, as upnpDiscover() does, which nobody can end. */
static struct UPNPDev *search(struct upnp_errand *e, const char *from)
{
	static const char *const names[] = {"urn:schemas-upnp-org:device:InternetGatewayDevice:1",
		"urn:schemas-upnp-org:service:WANIPConnection:1", "urn:schemas-upnp-org:service:WANPPPConnection:1", "upnp:rootdevice"};
	struct UPNPDev *found = NULL;
	int error;

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]) && !found && !e->is_off; i++)
		found = upnpDiscoverDevices((const char *const[]){names[i], NULL}, UPNP_SEARCH_MS, from, NULL, UPNP_LOCAL_PORT_ANY, 0,
			ANY_TTL, &error, 0);
	return found;
}

/* True when `urls` and `data` are there, to be freed. */
static bool find(struct upnp_errand *e, struct UPNPUrls *urls, struct IGDdatas *data, char *lan, int size)
{
	char text[64];
	struct buf from = {.data = (uint8_t *)text, .cap = sizeof(text) - 1, .max = sizeof(text) - 1};
	struct UPNPDev *list;
	int kind;

	if (*e->url)
		return UPNP_GetIGDFromUrl(e->url, urls, data, lan, size) == 1;
	(void)ip4_put(&from, e->client.ip); /* always fits */
	text[from.len] = '\0';
	list = search(e, text);
	kind = list ? valid_igd(list, urls, data, lan, size) : 0;
	freeUPNPDevlist(list);
	if (kind > 1)
		FreeUPNPUrls(urls); /* it has no network itself, or forwards nothing */
	if (kind == 1)
		(void)snprintf(e->url, sizeof(e->url), "%s", urls->rootdescURL ? urls->rootdescURL : "");
	return kind == 1;
}

static const char *add(const struct UPNPUrls *urls, const struct IGDdatas *data, const char *lan, struct portmap_upnp_port *p)
{
	char inside[8], outside[8], seconds[12];
	const char *protocol = p->is_udp ? "UDP" : "TCP";
	int err;

	(void)snprintf(inside, sizeof(inside), "%u", p->inside);
	(void)snprintf(outside, sizeof(outside), "%u", p->outside);
	(void)snprintf(seconds, sizeof(seconds), "%u", PORTMAP_SECONDS);
	err = UPNP_AddPortMapping(urls->controlURL, data->first.servicetype, outside, inside, lan, ABOUT, protocol, NULL, seconds);
	/* A permanent mapping would keep the port open after a crash or an uninstall, so none is requested. */
	if (err == ONLY_FOR_EVER)
		return "the router supports only permanent mappings; forward the port manually";
	return err == 0 ? NULL : err == 718 ? "the port is already in use" : err == 606 ? "not allowed"
		: "the router rejected the request";
}

static void take_back(const struct UPNPUrls *urls, const struct IGDdatas *data, const struct portmap_upnp_port *p)
{
	char outside[8];

	(void)snprintf(outside, sizeof(outside), "%u", p->outside);
	(void)UPNP_DeletePortMapping(urls->controlURL, data->first.servicetype, outside, p->is_udp ? "UDP" : "TCP", NULL);
}

void upnp_run(struct upnp_errand *e)
{
	struct UPNPUrls urls = {0};
	struct IGDdatas data = {0};
	char lan[64] = "", outside[64] = "";

	if (!find(e, &urls, &data, lan, sizeof(lan)))
		return;
	for (size_t i = 0; i < e->count; i++)
		if (e->is_end)
			take_back(&urls, &data, &e->ports[i]);
		else if (!e->is_off)
			e->ports[i].refusal = add(&urls, &data, lan, &e->ports[i]);
	for (size_t i = 0; i < e->count && e->is_off; i++)
		take_back(&urls, &data, &e->ports[i]);
	if (!e->is_end && !e->is_off && UPNP_GetExternalIPAddress(urls.controlURL, data.first.servicetype, outside) == 0 &&
		ip4_parse(bytes_str(outside), e->ip.ip))
		e->ip.family = 4;
	FreeUPNPUrls(&urls);
}
