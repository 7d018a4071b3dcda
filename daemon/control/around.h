/* SPDX-License-Identifier: Apache-2.0 */
/* around.h: what the core cannot see of a node, gathered for its explanation. */
#ifndef P2POS_CONTROL_AROUND_H
#define P2POS_CONTROL_AROUND_H

#include "daemon/control/face.h"
#include "daemon/control/server.h"
#include "daemon/io/interfaces.h"
#include "proto/diagnose/findings.h"

/* `facts` points into the rest, which is therefore not copied. */
struct around {
	struct core_surroundings facts;
	struct core_alert alerts[ALERTS_KEPT];
	struct core_network networks[INTERFACE_IPS_MAX];
	char dns_failed[MADDR_TEXT_MAX + 1], dns_host[MADDR_TEXT_MAX + 1];
	char proxy_url[PROXY_URL_SIZE], txt_skipped[CONFIG_NAME_SIZE];
};

/* Texts of alerts are borrowed from the control socket until the next one is noted. */
void around_look(struct control *c, struct around *ret);

/* Appends the findings that are alerts too, whatever happened before.
 * Returns all findings, which the caller frees. */
struct findings *around_add_alerts(
	const struct control *c, const struct core_view *view, const struct around *a, struct view_alerts *list);

/* Looks whether descriptors ran out since the last time; to be called now and then. */
void around_note_starved(struct control *c);

#endif
