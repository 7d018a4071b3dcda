/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/upnp.h"

#include <miniupnpc/miniupnpc.h>
#include <miniupnpc/upnpcommands.h>
#include <stdio.h>

#include "proto/multi/ip.h"

#define SEARCH_TTL           2
#define DESCRIPTION          "p2pos"
#define ERROR_ONLY_PERMANENT 725 /* the error with which some routers reject a mapping that expires */

static int get_valid_igd(struct UPNPDev *list, struct UPNPUrls *urls, struct IGDdatas *data, char *lan, int size)
{
#if MINIUPNPC_API_VERSION >= 18
	return UPNP_GetValidIGD(list, urls, data, lan, size, NULL, 0);
#else
	return UPNP_GetValidIGD(list, urls, data, lan, size);
#endif
}

/* Tries one search target after another, like upnpDiscover(), but can be cancelled in between. */
static struct UPNPDev *discover_devices(struct upnp_request *req, const char *from)
{
	static const char *const names[] = {"urn:schemas-upnp-org:device:InternetGatewayDevice:1",
		"urn:schemas-upnp-org:service:WANIPConnection:1", "urn:schemas-upnp-org:service:WANPPPConnection:1",
		"upnp:rootdevice"};
	struct UPNPDev *found = NULL;
	int error;

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]) && !found && !req->is_cancelled; i++)
		found = upnpDiscoverDevices((const char *const[]){names[i], NULL}, UPNP_SEARCH_MS, from, NULL,
			UPNP_LOCAL_PORT_ANY, 0, SEARCH_TTL, &error, 0);
	return found;
}

/* Returns true if it has filled in `urls` and `data`. The caller must then free `urls`. */
static bool find_router(struct upnp_request *req, struct UPNPUrls *urls, struct IGDdatas *data, char *lan, int size)
{
	char text[64];
	struct buf from = {.data = (uint8_t *)text, .cap = sizeof(text) - 1, .max = sizeof(text) - 1};
	struct UPNPDev *list;
	int kind;

	if (*req->url)
		return UPNP_GetIGDFromUrl(req->url, urls, data, lan, size) == 1;
	(void)ip4_put(&from, req->client.ip); /* always fits */
	text[from.len] = '\0';
	list = discover_devices(req, text);
	kind = list ? get_valid_igd(list, urls, data, lan, size) : 0;
	freeUPNPDevlist(list);
	if (kind > 1)
		FreeUPNPUrls(urls); /* the device is not connected, or is not a gateway */
	if (kind == 1)
		(void)snprintf(req->url, sizeof(req->url), "%s", urls->rootdescURL ? urls->rootdescURL : "");
	return kind == 1;
}

static const char *add_mapping(
	const struct UPNPUrls *urls, const struct IGDdatas *data, const char *lan, struct portmap_upnp_port *p)
{
	char inside[8], outside[8], seconds[12];
	const char *protocol = p->is_udp ? "UDP" : "TCP";
	int err;

	(void)snprintf(inside, sizeof(inside), "%u", p->inside);
	(void)snprintf(outside, sizeof(outside), "%u", p->outside);
	(void)snprintf(seconds, sizeof(seconds), "%u", PORTMAP_SECONDS);
	err = UPNP_AddPortMapping(
		urls->controlURL, data->first.servicetype, outside, inside, lan, DESCRIPTION, protocol, NULL, seconds);
	/* A permanent mapping would keep the port open after a crash or an uninstall, so none is requested. */
	if (err == ERROR_ONLY_PERMANENT)
		return "the router supports only permanent mappings; forward the port manually";
	return err == 0     ? NULL
	       : err == 718 ? "the port is already in use"
	       : err == 606 ? "not allowed"
			    : "the router rejected the request";
}

static void delete_mapping(const struct UPNPUrls *urls, const struct IGDdatas *data, const struct portmap_upnp_port *p)
{
	char outside[8];

	(void)snprintf(outside, sizeof(outside), "%u", p->outside);
	(void)UPNP_DeletePortMapping(
		urls->controlURL, data->first.servicetype, outside, p->is_udp ? "UDP" : "TCP", NULL);
}

void upnp_run(struct upnp_request *req)
{
	struct UPNPUrls urls = {0};
	struct IGDdatas data = {0};
	char lan[64] = "", outside[64] = "";

	if (!find_router(req, &urls, &data, lan, sizeof(lan)))
		return;
	for (size_t i = 0; i < req->count; i++)
		if (req->is_removal)
			delete_mapping(&urls, &data, &req->ports[i]);
		else if (!req->is_cancelled)
			req->ports[i].refusal = add_mapping(&urls, &data, lan, &req->ports[i]);
	for (size_t i = 0; i < req->count && req->is_cancelled; i++)
		delete_mapping(&urls, &data, &req->ports[i]);
	if (!req->is_removal && !req->is_cancelled &&
		UPNP_GetExternalIPAddress(urls.controlURL, data.first.servicetype, outside) == 0 &&
		ip4_parse(bytes_str(outside), req->ip.ip))
		req->ip.family = 4;
	FreeUPNPUrls(&urls);
}
