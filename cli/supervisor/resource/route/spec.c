/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/route/spec.h"

#include <arpa/inet.h>
#include <glob.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"

#define BLANKS              " \t"
#define IPV6_DEFAULT_METRIC 1024 /* the kernel's replacement for 0 */

enum part { PART_TO, PART_VIA, PART_DEV, PART_SRC, PART_METRIC, PART_TABLE, PART_SCOPE, PART_TYPE, PART_ONLINK, PARTS };

struct keyword {
	const char *name;
	uint32_t value;
};

/* These are followed by a value. */
static const struct keyword parts[] = {{"to", PART_TO}, {"via", PART_VIA}, {"gw", PART_VIA}, {"dev", PART_DEV},
	{"oif", PART_DEV}, {"src", PART_SRC}, {"metric", PART_METRIC}, {"preference", PART_METRIC},
	{"priority", PART_METRIC}, {"table", PART_TABLE}, {"scope", PART_SCOPE}, {NULL, 0}};
static const struct keyword types[] = {{"unicast", RTN_UNICAST}, {"blackhole", RTN_BLACKHOLE},
	{"unreachable", RTN_UNREACHABLE}, {"prohibit", RTN_PROHIBIT}, {NULL, 0}};
static const struct keyword scopes[] = {
	{"global", RT_SCOPE_UNIVERSE}, {"universe", RT_SCOPE_UNIVERSE}, {"link", RT_SCOPE_LINK}, {NULL, 0}};
static const struct keyword tables[] = {{"main", RT_TABLE_MAIN}, {"default", RT_TABLE_DEFAULT}, {NULL, 0}};

#define REFUSE(flaw, ...) (resource_format(flaw, __VA_ARGS__), false)

static bool find_keyword(const struct keyword *list, const char *name, uint32_t *ret)
{
	while (list->name && strcmp(list->name, name) != 0)
		list++;
	if (list->name)
		*ret = list->value;
	return list->name != NULL;
}

/* A leading zero is refused, because ip(8) would read the number as octal. */
static bool parse_number(const char *text, uint32_t *ret)
{
	char *end;
	unsigned long long n = strtoull(text, &end, 0);

	if (text[0] < '0' || text[0] > '9' || (text[0] == '0' && text[1] && text[1] != 'x') || *end || n > UINT32_MAX)
		return false;
	*ret = (uint32_t)n;
	return true;
}

static bool get_bit(const struct route_prefix *p, unsigned i)
{
	return p->bytes[i / 8] & (0x80 >> i % 8);
}

bool route_prefix_parse(const char *text, size_t size, struct route_prefix *ret)
{
	char copy[INET6_ADDRSTRLEN + sizeof("/128")], *slash;
	struct route_prefix p = {0};

	if (!text_copy(copy, sizeof(copy), bytes_head(bytes_str(text), size)))
		return false;
	p.family = strchr(copy, ':') ? AF_INET6 : AF_INET;
	p.length = 8 * route_prefix_size(&p);
	slash = strchr(copy, '/');
	if (slash)
		*slash = '\0';
	if (inet_pton(p.family, copy, p.bytes) != 1 || (slash && !parse_number(slash + 1, &p.length)) ||
		p.length > 8 * route_prefix_size(&p))
		return false;
	*ret = p;
	return true;
}

bool route_prefix_contains(const struct route_prefix *p, const struct route_prefix *address)
{
	for (unsigned i = 0; i < p->length; i++)
		if (get_bit(p, i) != get_bit(address, i))
			return false;
	return p->family == address->family;
}

bool route_prefix_has_same_address(const struct route_prefix *a, const struct route_prefix *b)
{
	return a->family == b->family && memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}

bool route_spec_has_same_key(const struct route_spec *a, const struct route_spec *b)
{
	return route_prefix_has_same_address(&a->destination, &b->destination) &&
	       a->destination.length == b->destination.length && a->metric == b->metric && a->table == b->table;
}

/* Each line of the file is a number and a name. */
static bool read_table_file(const char *path, const char *name, uint32_t *ret)
{
	FILE *file = fopen(path, "re");
	bool is_found = false;
	char line[512];

	while (file && !is_found && fgets(line, sizeof(line), file)) {
		char *rest, *number = strtok_r(line, BLANKS "\n", &rest), *word = strtok_r(NULL, BLANKS "\n", &rest);

		is_found = word && strcmp(word, name) == 0 && parse_number(number, ret);
	}
	if (file)
		(void)fclose(file);
	return is_found;
}

static bool find_table(const char *name, uint32_t *ret)
{
	bool is_found = parse_number(name, ret) || find_keyword(tables, name, ret);
	glob_t files = {0};

	if (!is_found && glob("/{etc,usr/share,usr/lib}/iproute2/rt_tables{,.d/*.conf}", GLOB_BRACE, NULL, &files) == 0)
		for (size_t i = 0; i < files.gl_pathc && !is_found; i++)
			is_found = read_table_file(files.gl_pathv[i], name, ret);
	globfree(&files);
	return is_found;
}

static bool is_destination(const char *word)
{
	return strpbrk(word, ".:/") || strcmp(word, "default") == 0 || strcmp(word, "default6") == 0;
}

/* Sorts the words of `text`, which it cuts up, by the part that each gives. */
static bool split_parts(char *text, const char *ret[PARTS], char flaw[RESOURCE_TEXT_SIZE])
{
	char *rest;

	for (const char *word = strtok_r(text, BLANKS, &rest); word; word = strtok_r(NULL, BLANKS, &rest)) {
		const char *value = word;
		uint32_t part = PART_TO, type;

		if (find_keyword(parts, word, &part))
			value = strtok_r(NULL, BLANKS, &rest);
		else if (find_keyword(types, word, &type))
			part = PART_TYPE;
		else if (strcmp(word, "onlink") == 0)
			part = PART_ONLINK;
		else if (!is_destination(word))
			return REFUSE(
				flaw, "unknown word '%.40s'; use via, dev, src, metric, table, scope or onlink", word);
		if (!value)
			return REFUSE(flaw, "'%s' needs a value", word);
		if (ret[part])
			return REFUSE(flaw, "'%.50s' conflicts with '%.50s'", value, ret[part]);
		ret[part] = value;
	}
	return true;
}

/* `text` may be NULL. */
static bool read_address(const char *text, struct route_prefix *ret, char flaw[RESOURCE_TEXT_SIZE])
{
	static const struct route_prefix unspecified;

	if (text && (strchr(text, '/') || !route_prefix_parse(text, SIZE_MAX, ret) ||
			    memcmp(ret->bytes, unspecified.bytes, sizeof(ret->bytes)) == 0))
		return REFUSE(flaw, "'%.50s' is not the IPv4 or IPv6 address of a host", text);
	return true;
}

static bool read_destination(const char *text, struct route_spec *s, char flaw[RESOURCE_TEXT_SIZE])
{
	struct route_prefix *to = &s->destination;

	if (!text)
		return REFUSE(flaw, "it has no destination, such as 198.51.100.0/24 or default");
	if (strcmp(text, "default") == 0)
		to->family = s->gateway.family == AF_INET6 || s->source.family == AF_INET6 ? AF_INET6 : AF_INET;
	else if (strcmp(text, "default6") == 0)
		to->family = AF_INET6;
	else if (!route_prefix_parse(text, SIZE_MAX, to))
		return REFUSE(flaw, "'%.50s' is not an IPv4 or IPv6 prefix", text);
	for (unsigned i = to->length; i < 8 * sizeof(to->bytes); i++)
		if (get_bit(to, i))
			return REFUSE(flaw, "%s has bits set beyond its prefix length", text);
	if ((s->gateway.family && s->gateway.family != to->family) ||
		(s->source.family && s->source.family != to->family))
		return REFUSE(flaw, "it mixes IPv4 and IPv6");
	return true;
}

static bool read_path(const char *const words[PARTS], struct route_spec *s, char flaw[RESOURCE_TEXT_SIZE])
{
	bool is_link_local =
		s->gateway.family == AF_INET6 && s->gateway.bytes[0] == 0xfe && s->gateway.bytes[1] >> 6 == 2;
	uint32_t type = RTN_UNICAST, scope;

	if (words[PART_TYPE])
		(void)find_keyword(types, words[PART_TYPE], &type);
	if (type == RTN_UNICAST && !words[PART_VIA] && !words[PART_DEV])
		return REFUSE(flaw, "it needs 'via' or 'dev'");
	if (type != RTN_UNICAST && (words[PART_VIA] || words[PART_DEV] || words[PART_SRC]))
		return REFUSE(flaw, "'%s' cannot be combined with 'via', 'dev' or 'src'", words[PART_TYPE]);
	if (words[PART_ONLINK] && (!words[PART_VIA] || !words[PART_DEV]))
		return REFUSE(flaw, "'onlink' needs 'via' and 'dev'");
	if (is_link_local && !words[PART_DEV])
		return REFUSE(flaw, "a link-local gateway needs 'dev'");
	if (words[PART_DEV] && !text_copy(s->interface, sizeof(s->interface), bytes_str(words[PART_DEV])))
		return REFUSE(flaw, "'%.40s' is not a valid interface name", words[PART_DEV]);
	scope = type == RTN_UNICAST && !words[PART_VIA] ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
	if (words[PART_SCOPE] && (!find_keyword(scopes, words[PART_SCOPE], &scope) || (words[PART_VIA] && scope)))
		return REFUSE(flaw, "the scope must be 'global', or 'link' for a route without a gateway");
	s->type = (uint8_t)type;
	s->scope = (uint8_t)scope;
	s->is_onlink = words[PART_ONLINK] != NULL;
	return true;
}

static bool read_numbers(const char *const words[PARTS], struct route_spec *s, char flaw[RESOURCE_TEXT_SIZE])
{
	if (words[PART_METRIC] && !parse_number(words[PART_METRIC], &s->metric))
		return REFUSE(flaw, "the metric must be a number from 0 to %u", UINT32_MAX);
	if (words[PART_TABLE] && !find_table(words[PART_TABLE], &s->table))
		return REFUSE(flaw, "table '%.40s' is neither a number nor a name in /etc/iproute2/rt_tables",
			words[PART_TABLE]);
	if (s->table == RT_TABLE_UNSPEC)
		s->table = RT_TABLE_MAIN;
	if (s->metric == 0 && s->destination.family == AF_INET6)
		s->metric = IPV6_DEFAULT_METRIC;
	return true;
}

bool route_spec_parse(const char *text, struct route_spec *ret, char ret_flaw[RESOURCE_TEXT_SIZE])
{
	const char *words[PARTS] = {NULL};
	char *copy = xstrdup(text);
	struct route_spec s = {0};
	bool is_valid = split_parts(copy, words, ret_flaw) && read_address(words[PART_VIA], &s.gateway, ret_flaw) &&
			read_address(words[PART_SRC], &s.source, ret_flaw) &&
			read_destination(words[PART_TO], &s, ret_flaw) && read_path(words, &s, ret_flaw) &&
			read_numbers(words, &s, ret_flaw);

	free(copy);
	if (is_valid)
		*ret = s;
	return is_valid;
}
