/* SPDX-License-Identifier: Apache-2.0 */
/* record.c: names, positions and the encoding of the stored value. */
#include <inttypes.h>
#include <jansson.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/service/postgres/rules.h"

#define RECORD_FORMAT 1
#define TIMELINE_MAX  (INT32_MAX - 1)
#define HEX_DIGITS    "0123456789ABCDEF"

/* ---- names and positions ---- */

struct pg_name pg_name_of_peer(const char *peer_id)
{
	struct pg_name name = {PG_NAME_PREFIX};
	size_t at = strlen(PG_NAME_PREFIX), len = strlen(peer_id), room = PG_NAME_SIZE - 1 - at;

	for (const char *p = peer_id + (len > room ? len - room : 0); *p; p++) {
		char c = *p >= 'A' && *p <= 'Z' ? (char)(*p - 'A' + 'a') : *p;

		name.text[at++] = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ? c : '_';
	}
	return name;
}

bool pg_name_eq(const struct pg_name *a, const struct pg_name *b)
{
	return strcmp(a->text, b->text) == 0;
}

bool pg_set_has(const struct pg_set *s, const char *name)
{
	for (size_t i = 0; i < s->count; i++)
		if (strcmp(s->at[i].text, name) == 0)
			return true;
	return false;
}

bool pg_set_add(struct pg_set *s, const struct pg_name *name)
{
	if (pg_set_has(s, name->text))
		return true;
	if (s->count == PG_STANDBYS_MAX)
		return false;
	s->at[s->count++] = *name;
	return true;
}

bool pg_lsn_parse(const char *text, uint64_t *ret)
{
	static const char digits[] = HEX_DIGITS;
	size_t high = strspn(text, digits), low = text[high] == '/' ? strspn(text + high + 1, digits) : 0;

	if (high < 1 || high > 8 || low < 1 || low > 8 || text[high + 1 + low])
		return false;
	*ret = number_first_unsigned(text, 16) << 32 | number_first_unsigned(text + high + 1, 16);
	return true;
}

const char *pg_lsn_print(uint64_t lsn, char to[PG_LSN_SIZE])
{
	(void)snprintf(to, PG_LSN_SIZE, "%" PRIX32 "/%" PRIX32, (uint32_t)(lsn >> 32), (uint32_t)lsn);
	return to;
}

/* ---- the stored value ---- */

bool pg_is_alone(const struct pg_record *r)
{
	return pg_set_has(&r->standbys, r->primary.text);
}

void pg_record_encode(struct buf *out, const struct pg_record *r)
{
	char fork[PG_LSN_SIZE], position[PG_LSN_SIZE];

	(void)buf_printf(out,
		"{\"postgres\":%d,\"primary\":\"%s\",\"system\":\"%" PRIu64 "\",\"port\":%" PRIu32
		",\"timeline\":%" PRIu32 ",\"parent\":%" PRIu32
		",\"fork\":\"%s\",\"position\":\"%s\",\"stopped\":%s,\"quorum\":%" PRIu32 ",\"standbys\":[",
		RECORD_FORMAT, r->primary.text, r->system, r->port, r->timeline, r->parent, pg_lsn_print(r->fork, fork),
		pg_lsn_print(r->position, position), r->is_stopped ? "true" : "false", r->quorum);
	for (size_t i = 0; i < r->standbys.count; i++)
		(void)buf_printf(out, "%s\"%s\"", i ? "," : "", r->standbys.at[i].text);
	(void)buf_put_str(out, r->has_slots ? "],\"slots\":true" : "]");
	if (r->unarchived[0])
		(void)buf_printf(out, ",\"unarchived\":\"%s\"", r->unarchived);
	if (r->base)
		(void)buf_printf(out, ",\"base\":\"%s\"", pg_lsn_print(r->base, position));
	if (r->origin)
		(void)buf_printf(out, ",\"origin\":%" PRIu32, r->origin);
	if (r->adopted)
		(void)buf_printf(out, ",\"adopted\":%" PRIu32, r->adopted);
	if (r->chosen)
		(void)buf_printf(out, ",\"chosen\":%" PRIu32, r->chosen);
	if (r->parent_fork)
		(void)buf_printf(out, ",\"parent_fork\":\"%s\"", pg_lsn_print(r->parent_fork, position));
	if (r->clean)
		(void)buf_printf(out, ",\"clean\":%" PRIu32, r->clean);
	if (r->is_empty)
		(void)buf_put_str(out, ",\"empty\":true");
	if (r->is_new)
		(void)buf_put_str(out, ",\"new\":true");
	if (r->time_ms)
		(void)buf_printf(out, ",\"time\":%" PRId64, r->time_ms);
	(void)buf_put_u8(out, '}');
}

/* Names end up in configuration files, so nothing but their own alphabet is accepted. */
static bool decode_name(const char *text, struct pg_name *ret)
{
	size_t len = text ? strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_") : 0;

	if (len == 0 || len >= PG_NAME_SIZE || text[len])
		return false;
	(void)snprintf(ret->text, sizeof(ret->text), "%s", text);
	return true;
}

static bool decode_history(json_t *json, struct pg_record *r)
{
	json_int_t origin = 0, adopted = 0, chosen = 0, clean = 0;
	const char *base = "0/0", *parent_fork = "0/0";

	if (json_unpack(json, "{s?s,s?I,s?I,s?I}", "base", &base, "origin", &origin, "adopted", &adopted, "chosen",
		    &chosen))
		return false;
	if (json_unpack(json, "{s?s}", "parent_fork", &parent_fork) || !pg_lsn_parse(parent_fork, &r->parent_fork))
		return false;
	if (json_unpack(json, "{s?I}", "clean", &clean) || clean < 0 || clean > UINT32_MAX)
		return false;
	r->clean = (uint32_t)clean;
	r->origin = (uint32_t)origin;
	r->adopted = (uint32_t)adopted;
	r->chosen = (uint32_t)chosen;
	return r->origin == origin && r->adopted == adopted && r->chosen == chosen && pg_lsn_parse(base, &r->base);
}

int pg_record_decode(struct bytes text, struct pg_record *ret)
{
	json_t *json = json_loadb(text.len ? (const char *)text.at : "", text.len, JSON_REJECT_DUPLICATES, NULL),
	       *names;
	json_int_t format, port, timeline, parent, quorum;
	const char *primary, *system, *fork, *position, *unarchived;
	struct pg_record r = {0};
	int is_stopped, err = P2P_ERR_INVALID;

	if (!json ||
		json_unpack(json, "{s:I,s:s,s:s,s:I,s:I,s:I,s:s,s:s,s:b,s:I,s:o}", "postgres", &format, "primary",
			&primary, "system", &system, "port", &port, "timeline", &timeline, "parent", &parent, "fork",
			&fork, "position", &position, "stopped", &is_stopped, "quorum", &quorum, "standbys", &names))
		goto out;
	if (format != RECORD_FORMAT || port < 1 || port > UINT16_MAX || parent < 0 || parent >= timeline ||
		timeline > TIMELINE_MAX || quorum < 0 || quorum > PG_STANDBYS_MAX || !json_is_array(names) ||
		!system[0] || system[strspn(system, "0123456789")] || !decode_name(primary, &r.primary) ||
		!pg_lsn_parse(fork, &r.fork) || !pg_lsn_parse(position, &r.position) || !decode_history(json, &r))
		goto out;
	for (size_t i = 0; i < json_array_size(names); i++) {
		struct pg_name name;

		if (!decode_name(json_string_value(json_array_get(names, i)), &name) ||
			pg_set_has(&r.standbys, name.text) || !pg_set_add(&r.standbys, &name))
			goto out;
	}
	unarchived = json_string_value(json_object_get(json, "unarchived"));
	if (unarchived && (strlen(unarchived) != PG_SEGMENT_SIZE - 1 || unarchived[strspn(unarchived, HEX_DIGITS)]))
		goto out;
	if (unarchived)
		memcpy(r.unarchived, unarchived, PG_SEGMENT_SIZE);
	r.has_slots = json_is_true(json_object_get(json, "slots"));
	r.is_empty = json_is_true(json_object_get(json, "empty"));
	r.is_new = json_is_true(json_object_get(json, "new"));
	r.time_ms = json_integer_value(json_object_get(json, "time"));
	r.system = number_first_unsigned(system, 10);
	r.port = (uint32_t)port;
	r.timeline = (uint32_t)timeline;
	r.parent = (uint32_t)parent;
	r.is_stopped = is_stopped;
	r.quorum = (uint32_t)quorum;
	*ret = r;
	err = 0;
out:
	json_decref(json);
	return err;
}

uint64_t pg_digest_record(const struct pg_record *r, uint64_t token)
{
	struct buf text = BUF_INIT;
	uint8_t hash[crypto_generichash_BYTES];
	uint64_t digest;

	if (r) {
		pg_record_encode(&text, r);
		(void)buf_printf(&text, "%" PRIu64, token);
	}
	(void)crypto_generichash(hash, sizeof(hash), text.data, text.len, NULL, 0);
	memcpy(&digest, hash, sizeof(digest));
	buf_deinit(&text);
	return digest;
}
