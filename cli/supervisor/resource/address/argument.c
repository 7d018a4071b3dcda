/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/argument.h"

#include <arpa/inet.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/number.h"

bool address_refuse(struct resource_error *ret, enum cli_exit code, const char *hint, const char *format, ...)
{
	va_list args;

	ret->code = code;
	snprintf(ret->hint, sizeof(ret->hint), "%s", hint);
	va_start(args, format);
	vsnprintf(ret->message, sizeof(ret->message), format, args);
	va_end(args);
	return false;
}

static bool parse_prefix(const char *text, size_t length, struct vip *ip)
{
	uint64_t bits;

	if (!number_parse(bytes_of(text, length), 8 * (uint64_t)ip->size, &bits) || text[0] == '0')
		return false;
	ip->prefix = (unsigned)bits;
	return true;
}

static bool is_unicast(const struct vip *ip)
{
	struct in6_addr v6;

	if (ip->family == AF_INET)
		return ip->bytes[0] != 0 && ip->bytes[0] != IN_LOOPBACKNET && ip->bytes[0] < 224;
	memcpy(&v6, ip->bytes, sizeof(v6));
	return ip->bytes[0] != 0 && !IN6_IS_ADDR_MULTICAST(&v6) && !IN6_IS_ADDR_LINKLOCAL(&v6);
}

bool address_parse(const char *argument, struct address_argument *a, struct resource_error *ret)
{
	static const char hint[] = "write it like 192.0.2.10/24, 2001:db8::10/64 or 192.0.2.10/24@eth0";
	size_t length = strcspn(argument, "/@"), cidr_length = strcspn(argument, "@");
	const char *interface = argument[cidr_length] ? argument + cidr_length + 1 : NULL;
	struct vip *ip = &a->ip;

	if (length < sizeof(ip->text))
		memcpy(ip->text, argument, length);
	ip->family = strchr(ip->text, ':') ? AF_INET6 : AF_INET;
	ip->size = ip->family == AF_INET ? 4 : 16;
	ip->prefix = 8 * ip->size;
	if (inet_pton(ip->family, ip->text, ip->bytes) != 1)
		return address_refuse(ret, CLI_USAGE, hint, "--address %.100s: not an IPv4 or IPv6 address", argument);
	inet_ntop(ip->family, ip->bytes, ip->text, sizeof(ip->text));
	if (length < cidr_length && !parse_prefix(argument + length + 1, cidr_length - length - 1, ip))
		return address_refuse(ret, CLI_USAGE, hint,
			"--address %.100s: the prefix length must be between 1 and %u", argument, 8 * ip->size);
	if (!is_unicast(ip))
		return address_refuse(ret, CLI_USAGE, "",
			"--address %s: a loopback, multicast, reserved or IPv6 link-local address cannot be a virtual "
			"IP",
			ip->text);
	if (interface && (!*interface || strlen(interface) >= sizeof(a->interface)))
		return address_refuse(ret, CLI_USAGE, hint, "--address %.100s: not a valid interface name", argument);
	if (interface)
		snprintf(a->interface, sizeof(a->interface), "%s", interface);
	return true;
}

static bool is_network_or_broadcast(const struct vip *ip, unsigned prefix)
{
	uint32_t host, mask;

	if (ip->family != AF_INET || prefix > 30)
		return false;
	memcpy(&host, ip->bytes, sizeof(host));
	mask = UINT32_MAX >> prefix;
	host = ntohl(host) & mask;
	return host == 0 || host == mask;
}

static bool choose_interface(struct mnl_socket *requests, struct address_argument *a, struct resource_error *ret)
{
	struct link_state link = {0};
	struct address_survey s;
	const char *text = a->ip.text;
	char name[IF_NAMESIZE] = "?";
	int error = a->interface[0] ? link_read_state(requests, a->interface, &link) : 0;

	if (!error)
		error = link_survey_addresses(requests, &a->ip, link.index, &s);
	if (error)
		return address_refuse(
			ret, CLI_FAILED, "", "--address %s: cannot list the interfaces: %s", text, strerror(error));
	if (s.own_index) {
		(void)if_indextoname(s.own_index, name);
		return address_refuse(ret, CLI_CONFIG,
			"choose an unused address, or stop the program that has configured this one",
			"--address %s: it is this server's own address on %s", text, name);
	}
	if (a->interface[0] && !link.index)
		return address_refuse(
			ret, CLI_CONFIG, "", "--address %s: interface %s does not exist", text, a->interface);
	if (!a->interface[0] && s.tied_index)
		return address_refuse(ret, CLI_CONFIG, "name the interface: ADDRESS/PREFIX@INTERFACE",
			"--address %s: more than one interface is on its subnet", text);
	if (!a->interface[0] && (!s.subnet_index || !if_indextoname(s.subnet_index, a->interface)))
		return address_refuse(ret, CLI_CONFIG,
			"check the address, or name the interface: ADDRESS/PREFIX@INTERFACE",
			"--address %s: it is outside every subnet of this server", text);
	if (is_network_or_broadcast(&a->ip, s.subnet_index ? s.subnet_prefix : a->ip.prefix))
		return address_refuse(ret, CLI_CONFIG, "",
			"--address %s: it is the network or broadcast address of its subnet", text);
	return true;
}

bool address_resolve(struct mnl_socket *requests, const char *argument, struct address_argument *ret,
	struct resource_error *ret_error)
{
	struct address_argument a = {0};

	if (!address_parse(argument, &a, ret_error) || !choose_interface(requests, &a, ret_error))
		return false;
	*ret = a;
	return true;
}
