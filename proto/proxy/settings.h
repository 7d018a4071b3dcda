/* SPDX-License-Identifier: Apache-2.0 */
/* settings.h: which proxy is used, with which credentials, and for which destinations.
 *
 * All types are values without pointers. No error text of this module contains any part of the input, because a
 * mistyped URL or file may contain a password. */
#ifndef P2POS_PROXY_SETTINGS_H
#define P2POS_PROXY_SETTINGS_H

#include "proto/multi/maddr.h"

#define PROXY_HOST_SIZE       254                   /* a DNS name and its NUL */
#define PROXY_TARGET_SIZE     (PROXY_HOST_SIZE + 8) /* HOST:PORT */
#define PROXY_URL_SIZE        (PROXY_TARGET_SIZE + 10)
#define PROXY_EXCEPTIONS_MAX  32  /* a longer list is refused */
#define PROXY_EXCEPTION_SIZE  128 /* a longer entry is refused */
#define PROXY_CREDENTIAL_MAX  255 /* bytes of a user name or a password (RFC 1929) */

enum proxy_kind { PROXY_NONE, PROXY_HTTP, PROXY_SOCKS5 };

/* A host and a port. */
struct proxy_target {
	char name[PROXY_HOST_SIZE]; /* "" if the host is an IP address */
	struct maddr_ip ip;         /* for a name, only the port is set */
};

struct proxy_settings {
	enum proxy_kind kind;
	struct proxy_target server;
	bool hides_addresses; /* the node does not listen, and reaches nothing directly */
	uint16_t exception_count;
	char exceptions[PROXY_EXCEPTIONS_MAX][PROXY_EXCEPTION_SIZE];
};

/* The owner wipes it. */
struct proxy_credentials {
	char user[PROXY_CREDENTIAL_MAX + 1]; /* "" if there are no credentials */
	char password[PROXY_CREDENTIAL_MAX + 1];
};

/* Parses http://HOST:PORT, socks5://HOST:PORT or socks5h://HOST:PORT into `kind` and `server`. An empty text means no
 * proxy. Returns NULL, or the problem as the end of a sentence about the URL. */
const char *proxy_parse_url(struct bytes text, struct proxy_settings *s);
/* Returns `to`, which is "" if there is no proxy. */
char *proxy_format_url(const struct proxy_settings *s, char to[PROXY_URL_SIZE]);

/* Adds a domain (which includes its subdomains, with or without a leading dot), an IP address or a CIDR range. Returns
 * NULL, or the problem as the end of a sentence about the entry. */
const char *proxy_add_exception(struct proxy_settings *s, struct bytes text);

/* Parses one line, USER:PASSWORD. Returns 0 or P2P_ERR_INVALID. */
int proxy_parse_credentials(struct bytes text, struct proxy_credentials *ret);

/* Whether the destination must be reached through the proxy. Loopback is not, unless `hides_addresses` is set. A name
 * is compared only with names, because comparing it with a range would need a local DNS query. */
bool proxy_covers_name(const struct proxy_settings *s, struct bytes name);
bool proxy_covers(const struct proxy_settings *s, const struct proxy_target *t);

/* Returns P2P_ERR_INVALID unless the name consists of letters, digits, '-', '_' and '.'. */
int proxy_target_from_name(struct bytes name, uint16_t port, struct proxy_target *ret);
/* The leading host and port of a multiaddr. Returns P2P_ERR_INVALID if it does not start with them. */
int proxy_target_from_maddr(const struct maddr *a, struct proxy_target *ret);
/* Formats HOST:PORT, with an IPv6 address in brackets. Returns `to`. */
char *proxy_format_target(const struct proxy_target *t, char to[PROXY_TARGET_SIZE]);

/* Replaces a leading DNS name by the unspecified IP address. The result has the kind that the address would have after
 * a lookup, which a node behind a proxy does not make. Other addresses are returned unchanged. */
struct maddr proxy_mask_name(const struct maddr *a);

#endif
