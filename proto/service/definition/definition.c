/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/definition/definition.h"

#include <assert.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/jsontext.h"
#include "proto/base/normalize.h"
#include "proto/base/quantity.h"
#include "proto/base/text.h"
#include "proto/lease/wire.h"
#include "proto/service/definition/definition_private.h"
#include "proto/service/postgres/host.h"
#include "proto/service/definition/probe_targets.h"
#include "proto/service/definition/resource_list.h"

#define SECOND_MS          INT64_C(1000)
#define HOUR_MS            (3600 * SECOND_MS)
#define TERM_MS_MIN        300
#define ADDRESS_TERM_MS    SECOND_MS
#define ADDRESS_MARGIN_MS  10 /* the kernel silences an address on time, so no process needs time to react */
#define SHORT_TERM_MS      (5 * SECOND_MS)
#define SHORT_MARGIN_SHARE 30 /* percent of a short term */
#define UNIT_MARGIN_MS     SECOND_MS /* the least in which systemd can stop and kill a unit */
#define MARGIN_MS          (3 * SECOND_MS)
#define POSTGRES_STOP_MS   (60 * SECOND_MS) /* for its shutdown checkpoint */
#define COMMAND_STOP_MS    (90 * SECOND_MS) /* what systemd gives a unit */
#define UNSET              (-1)
#define NAME_SIZE          64 /* of a field or option in an error; a longer one is cut */

#define FALLBACK_NO_DEFAULT     NULL, false
#define FALLBACK_DEFAULT(text)  (text), false
#define FALLBACK_COMPUTED(text) NULL, true

const struct field definition_fields[] = {
	{.key = "resources", .type = FIELD_RESOURCES, .scope = SCOPE_SHARED, .effect = SETTINGS_RESTART},
#define X(flag, key, member, type, min, max, argument, fallback, scope, effect, needs, help)                           \
	{key, argument, AT(member), min, max, FALLBACK_##fallback, FIELD_##type, SCOPE_##scope, SETTINGS_##effect,     \
		NEEDS_##needs},
	DEFINITION_OPTIONS(X)
#undef X
};
const size_t definition_field_count = sizeof(definition_fields) / sizeof(definition_fields[0]);

/* A supervisor reports the hashes and these two options. No other change of this kind would be noticed. */
#define X(flag, key, member, type, min, max, argument, fallback, scope, effect, needs, help)                           \
	_Static_assert(SCOPE_##scope != SCOPE_LOCAL || SETTINGS_##effect != SETTINGS_AT_ONCE ||                        \
			       AT(member) == AT(priority) || AT(member) == AT(replication_address),                    \
		"--" flag " is in neither hash");
DEFINITION_OPTIONS(X)
#undef X

struct reader {
	struct definition d;
	bool has_options; /* errors name options, not fields */
	struct definition_error *error;
};

struct name {
	char text[NAME_SIZE];
};

static enum definition_kind find_kind(const char *name)
{
	enum definition_kind kind = 0;

	while (kind < DEFINITION_KINDS && strcmp(definition_kind_name(kind), name) != 0)
		kind++;
	return kind;
}

static const struct field *find_field(const char *key)
{
	for (size_t i = 0; i < definition_field_count; i++)
		if (strcmp(definition_fields[i].key, key) == 0)
			return &definition_fields[i];
	return NULL;
}

const char *definition_check_name(const char *name)
{
	if (!lease_name_is_valid(bytes_str(name)) || name[0] == '.' || name[0] == '-')
		return "it must be 1 to 64 characters from A-Z a-z 0-9 . _ - and must not begin with . or -";
	if (strcmp(name, LEASE_RESTART) == 0)
		return "the lease of that name is reserved for rolling restarts";
	if (strncmp(name, LEASE_JOB_PREFIX, strlen(LEASE_JOB_PREFIX)) == 0)
		return "names that begin with job. are reserved for scheduled jobs";
	return NULL;
}

/* ---- errors ---- */

static void replace_char(char *text, char from, char to)
{
	while ((text = strchr(text, from)))
		*text = to;
}

static void copy_escaped(char *to, size_t size, const char *text)
{
	struct buf b = BUF_INIT;

	(void)text_escape(&b, bytes_str(text), size);
	(void)text_copy(to, size, buf_bytes(&b));
	buf_deinit(&b);
}

static struct name escape_name(const char *text)
{
	struct name n;

	copy_escaped(n.text, sizeof(n.text), text);
	return n;
}

/* The setting as the user wrote it: --check-interval or "check_interval". */
static struct name name_of(const struct reader *r, const char *key)
{
	struct name n;

	if (r->has_options && strcmp(key, "command") == 0)
		return (struct name){"the command after --"};
	(void)snprintf(n.text, sizeof(n.text), r->has_options ? "--%s" : "\"%s\"", key);
	if (r->has_options)
		replace_char(n.text, '_', '-');
	return n;
}

__attribute__((format(printf, 2, 3))) static int refuse(const struct reader *r, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	(void)vsnprintf(r->error->text, sizeof(r->error->text), format, args);
	va_end(args);
	return P2P_ERR_INVALID;
}

static int refuse_unknown(const struct reader *r, const char *key)
{
	if (find_kind(key) != DEFINITION_KINDS)
		return refuse(r, "\"%s\" belongs in the list \"resources\"", key);
	for (size_t i = 0; i < definition_field_count; i++)
		if (text_distance(key, definition_fields[i].key, 3) < 3)
			return refuse(r, "unknown field \"%s\"; did you mean \"%s\"?", escape_name(key).text,
				definition_fields[i].key);
	return refuse(r, "unknown field \"%s\"", escape_name(key).text);
}

/* ---- values ---- */

static int read_text(const struct reader *r, const char *key, const json_t *v, const char **ret)
{
	if (!json_is_string(v))
		return refuse(r, "%s must be a string", name_of(r, key).text);
	if (text_trim(bytes_str(json_string_value(v))).len == 0)
		return refuse(r, "%s must not be empty", name_of(r, key).text);
	if (json_string_length(v) > DEFINITION_TEXT_MAX)
		return refuse(r, "%s is longer than %d bytes", name_of(r, key).text, DEFINITION_TEXT_MAX);
	*ret = json_string_value(v);
	return 0;
}

static int read_texts(const struct reader *r, const char *key, const json_t *v, struct definition_texts *ret)
{
	int err = 0;

	if (!json_is_array(v) && !json_is_string(v))
		return refuse(r, "%s must be a string or a list of strings", name_of(r, key).text);
	ret->count = json_is_array(v) ? json_array_size(v) : 1;
	if (ret->count > DEFINITION_TEXTS_MAX)
		return refuse(r, "%s can have at most %d values", name_of(r, key).text, DEFINITION_TEXTS_MAX);
	for (size_t i = 0; i < ret->count && !err; i++)
		err = read_text(r, key, json_is_array(v) ? json_array_get(v, i) : v, &ret->at[i]);
	return err;
}

static int read_duration(const struct reader *r, const struct field *f, const json_t *v, int64_t *ret)
{
	char min[QUANTITY_TEXT_SIZE], max[QUANTITY_TEXT_SIZE];

	if (!json_is_string(v) || quantity_parse_ms(json_string_value(v), ret))
		return refuse(r, "%s must be a duration such as %s", name_of(r, f->key).text,
			r->has_options ? "500ms or 10s" : "\"500ms\" or \"10s\"");
	if (*ret < f->min || *ret > f->max)
		return refuse(r, "%s must be between %s and %s", name_of(r, f->key).text,
			quantity_format_ms(f->min, min), quantity_format_ms(f->max, max));
	return 0;
}

static int read_command(const struct reader *r, const json_t *words, struct definition_resource *ret)
{
	size_t count = json_array_size(words);

	if (count == 0 || count > DEFINITION_WORDS_MAX)
		return refuse(
			r, "%s must be a list of 1 to %d words", name_of(r, "command").text, DEFINITION_WORDS_MAX);
	for (size_t i = 0; i < count; i++) {
		const json_t *word = json_array_get(words, i);

		if (!json_is_string(word) || json_string_length(word) > DEFINITION_TEXT_MAX)
			return refuse(r, "each word of %s must be a string of at most %d bytes",
				name_of(r, "command").text, DEFINITION_TEXT_MAX);
	}
	ret->words = words;
	return read_text(r, "command", json_array_get(words, 0), &ret->argument);
}

static int read_resource(const struct reader *r, json_t *entry, struct definition_resource *ret)
{
	const char *key = json_object_iter_key(json_object_iter(entry));

	if (json_object_size(entry) != 1)
		return refuse(r, "each entry of \"resources\" must be an object with one field, such as "
				 "{\"unit\": \"nginx.service\"}");
	ret->kind = find_kind(key);
	if (ret->kind == DEFINITION_KINDS)
		return refuse(r, "unknown resource \"%s\"; use address, route, unit, ocf, postgres or command",
			escape_name(key).text);
	if (ret->kind == DEFINITION_COMMAND)
		return read_command(r, json_object_get(entry, key), ret);
	return read_text(r, key, json_object_get(entry, key), &ret->argument);
}

static int read_resources(struct reader *r, const json_t *list)
{
	size_t addresses = 0;

	if (!json_is_array(list))
		return refuse(r, "\"resources\" must be a list");
	for (size_t i = 0; i < json_array_size(list); i++)
		addresses += json_object_get(json_array_get(list, i), "address") != NULL;
	if (addresses > DEFINITION_ADDRESSES_MAX)
		return refuse(r, "a service can have at most %d addresses", DEFINITION_ADDRESSES_MAX);
	if (json_array_size(list) - addresses > DEFINITION_OTHERS_MAX)
		return refuse(
			r, "a service can have at most %d resources besides its addresses", DEFINITION_OTHERS_MAX);
	for (size_t i = 0; i < json_array_size(list); i++) {
		struct definition_resource *one = &r->d.resources[r->d.resource_count++];
		int err = read_resource(r, json_array_get(list, i), one);

		if (err)
			return err;
		for (size_t k = 0; k < i; k++)
			if (json_equal(json_array_get(list, k), json_array_get(list, i)))
				return refuse(r, "%s %s is given twice",
					name_of(r, definition_kind_name(one->kind)).text,
					escape_name(one->argument).text);
	}
	return 0;
}

static int read_field(struct reader *r, const struct field *f, const json_t *v)
{
	void *to = (char *)&r->d + f->offset;
	int64_t *number = to;

	switch (f->type) {
	case FIELD_RESOURCES: return read_resources(r, v);
	case FIELD_TEXTS: return read_texts(r, f->key, v, to);
	case FIELD_TEXT: return read_text(r, f->key, v, to);
	case FIELD_DURATION: return read_duration(r, f, v, number);
	case FIELD_BOOL:
		if (!json_is_boolean(v))
			return refuse(r, "%s must be true or false", name_of(r, f->key).text);
		*(bool *)to = json_is_true(v);
		break;
	case FIELD_NUMBER:
		*number = json_integer_value(v);
		if (json_is_real(v))
			return refuse(r, "%s must be a whole number, without a decimal point", name_of(r, f->key).text);
		if (!r->has_options && jsontext_is_quoted_number(v))
			return refuse(r, "%s is a quoted number; remove the quotes", name_of(r, f->key).text);
		if (!json_is_integer(v) || *number < f->min || *number > f->max)
			return refuse(r, "%s must be a whole number from %lld to %lld", name_of(r, f->key).text,
				(long long)f->min, (long long)f->max);
		break;
	case FIELD_SIZE:
		*number = json_is_integer(v) ? json_integer_value(v) : UNSET;
		if (json_is_string(v) ? quantity_parse_bytes(json_string_value(v), number) != 0 : *number < 0)
			return refuse(r, "%s must be a size such as 1MiB", name_of(r, f->key).text);
		break;
	}
	return 0;
}

/* ---- the whole definition ---- */

size_t definition_count(const struct definition *d, enum definition_kind kind)
{
	size_t count = 0;

	for (size_t i = 0; i < d->resource_count; i++)
		count += d->resources[i].kind == kind;
	return count;
}

bool definition_has_only_addresses(const struct definition *d)
{
	for (size_t i = 0; i < d->resource_count; i++)
		if (!definition_kind_properties(d->resources[i].kind)->is_fenced_by_kernel)
			return false;
	return true;
}

bool definition_has_virtual_ip(const struct definition *d, const char *ip)
{
	uint64_t key = resource_list_hash_address(ip);

	for (const struct definition_resource *r = d->resources; r < d->resources + d->resource_count; r++)
		if (r->kind == DEFINITION_ADDRESS && resource_list_hash_address(r->argument) == key)
			return true;
	return false;
}

static int check_replication_address(const struct reader *r)
{
	const struct definition *d = &r->d;
	const char *host = d->replication_address;

	if (!host)
		return 0;
	if (!pg_is_host(host))
		return refuse(r, "%s must be one host name or IP address, without a port and of at most %d characters",
			name_of(r, "replication_address").text, PG_HOST_SIZE - 1);
	if (definition_has_virtual_ip(d, host))
		return refuse(r, "%s must be this server's own address, not the virtual IP",
			name_of(r, "replication_address").text);
	return 0;
}

static size_t count_commands(const struct definition *d)
{
	size_t count = 0;

	for (size_t i = 0; i < d->resource_count; i++)
		count += !definition_kind_properties(d->resources[i].kind)->runs_beside_command;
	return count;
}

/* Returns a resource that needs fencing and has none, or NULL. */
static const struct definition_resource *find_unfenced(const struct definition *d)
{
	if (d->watchdog)
		return NULL;
	if (d->no_fencing)
		return NULL;
	for (size_t i = 0; i < d->resource_count; i++)
		if (!definition_kind_properties(d->resources[i].kind)->stops_without_supervisor)
			return &d->resources[i];
	return NULL;
}

/* Returns the key of what an option needs and the definition lacks, or NULL. */
static const char *find_missing_need(const struct definition *d, enum field_needs needs)
{
	switch (needs) {
	case NEEDS_POSTGRES: return definition_count(d, DEFINITION_POSTGRES) ? NULL : "postgres";
	case NEEDS_COMMAND: return definition_count(d, DEFINITION_COMMAND) ? NULL : "command";
	case NEEDS_HOOK: return d->on_change ? NULL : "on_change";
	case NEEDS_ANY: break;
	}
	return NULL;
}

/* A variable of ours, such as the fencing token, must not be replaced. */
static bool are_assignments(const struct definition_texts *list)
{
	for (size_t i = 0; i < list->count; i++) {
		const char *text = list->at[i];
		const size_t len = strcspn(text, "= \t\n");

		if (len == 0 || text[len] != '=' || bytes_starts(bytes_str(text), bytes_str("P2POS_")))
			return false;
	}
	return true;
}

static int check_combinations(const struct reader *r)
{
	const struct definition *d = &r->d;
	const struct definition_resource *unfenced = find_unfenced(d);
	size_t databases = definition_count(d, DEFINITION_POSTGRES);
	const char *flaw;

	if (d->resource_count == 0)
		return refuse(r, r->has_options ? "a service needs --address, --unit, --ocf, --postgres or a command"
						: "\"resources\" must list at least one resource");
	for (const struct definition_resource *e = d->resources;
		e < d->resources + d->resource_count && e->kind != DEFINITION_ADDRESS; e++)
		if (e->kind == DEFINITION_ROUTE)
			return refuse(r, "%s %s needs an %s before it, because routes follow a virtual IP",
				name_of(r, "route").text, escape_name(e->argument).text, name_of(r, "address").text);
	/* A process can supervise one command (cli/supervisor), and a database runs as one. */
	if (count_commands(d) > 1)
		return refuse(r, "a service can have one command or one %s; run further programs with %s",
			name_of(r, "postgres").text, name_of(r, "unit").text);
	if (unfenced)
		return refuse(r,
			"%s needs %s, because an agent's effects outlast a frozen or killed supervisor; "
			"%s accepts the risk of two active nodes",
			name_of(r, definition_kind_name(unfenced->kind)).text, name_of(r, "watchdog").text,
			name_of(r, "no_fencing").text);
	if (d->tiebreaker && !definition_has_only_addresses(d))
		return refuse(r, "%s allows only addresses and routes, because other resources need a fencing token",
			name_of(r, "tiebreaker").text);
	if (d->tiebreaker && (d->rank || d->watchdog))
		return refuse(r, "%s cannot be combined with %s, which needs the lease", name_of(r, "tiebreaker").text,
			name_of(r, d->rank ? "rank" : "watchdog").text);
	if (d->watchdog && d->no_fencing)
		return refuse(r, "%s contradicts %s", name_of(r, "no_fencing").text, name_of(r, "watchdog").text);
	if (databases && d->rank)
		return refuse(r, "%s cannot be combined with %s, which ranks by replication position",
			name_of(r, "rank").text, name_of(r, "postgres").text);
	for (const struct field *f = definition_fields; f < definition_fields + definition_field_count; f++) {
		const char *missing = find_missing_need(d, f->needs);

		if (missing && json_object_get(d->json, f->key))
			return refuse(r, "%s needs %s", name_of(r, f->key).text, name_of(r, missing).text);
	}
	if (d->workdir && d->workdir[0] != '/')
		return refuse(r, "%s must be an absolute path", name_of(r, "workdir").text);
	if (!are_assignments(&d->env) || !are_assignments(&d->local_env))
		return refuse(r, "%s must have the form KEY=VALUE, and KEY may not begin with P2POS_",
			name_of(r, are_assignments(&d->env) ? "local_env" : "env").text);
	if (d->async_fallback && d->synchronous != 1)
		return refuse(r, "%s needs %s with one standby", name_of(r, "async_fallback").text,
			name_of(r, "synchronous").text);
	if (d->probe && (flaw = probe_parse_ports(d, &(struct probe_targets){0})))
		return refuse(r, "%s %s", name_of(r, "probe").text, flaw);
	return check_replication_address(r);
}

/* It loses no acknowledged commit, and needs no standby. */
static void complete_mode(struct definition *d)
{
	if (d->synchronous != UNSET)
		return;
	d->synchronous = definition_count(d, DEFINITION_POSTGRES) > 0;
	d->async_fallback = d->synchronous > 0;
}

static int64_t choose_short_margin(const struct definition *d)
{
	int64_t share_ms = d->term_ms * SHORT_MARGIN_SHARE / 100;

	if (definition_count(d, DEFINITION_UNIT) && share_ms < UNIT_MARGIN_MS && UNIT_MARGIN_MS <= d->term_ms / 2)
		return UNIT_MARGIN_MS;
	return share_ms;
}

static int complete_times(struct reader *r)
{
	struct definition *d = &r->d;
	bool is_kernel_fenced = definition_has_only_addresses(d) && !d->watchdog;
	char limit[QUANTITY_TEXT_SIZE];

	if (d->term_ms == UNSET)
		d->term_ms = is_kernel_fenced ? ADDRESS_TERM_MS : LEASE_TERM_MS;
	if (d->margin_ms > d->term_ms / 2)
		return refuse(r, "%s must be at most half of the term, which is %s", name_of(r, "stop_margin").text,
			quantity_format_ms(d->term_ms, limit));
	if (d->margin_ms == UNSET && is_kernel_fenced)
		d->margin_ms = ADDRESS_MARGIN_MS;
	else if (d->margin_ms == UNSET && d->term_ms < SHORT_TERM_MS)
		d->margin_ms = choose_short_margin(d);
	else if (d->margin_ms == UNSET)
		d->margin_ms = d->term_ms / 2 < MARGIN_MS ? d->term_ms / 2 : MARGIN_MS;
	d->planned_stop_ms = d->stop_timeout_ms == UNSET ? COMMAND_STOP_MS : d->stop_timeout_ms;
	if (d->stop_timeout_ms == UNSET)
		d->stop_timeout_ms = definition_count(d, DEFINITION_POSTGRES) ? POSTGRES_STOP_MS : d->margin_ms;
	if (d->stop_timeout_ms < d->margin_ms)
		return refuse(r, "%s must be at least the stop margin, which is %s", name_of(r, "stop_timeout").text,
			quantity_format_ms(d->margin_ms, limit));
	return 0;
}

static void set_default(struct reader *r, const struct field *f)
{
	json_t *v;
	int err;

	if (f->is_computed)
		*(int64_t *)((char *)&r->d + f->offset) = UNSET;
	if (!f->default_text)
		return;
	assert(f->type != FIELD_TEXT && f->type != FIELD_TEXTS); /* they would point into `v` */
	v = f->type == FIELD_NUMBER ? jsontext_from_word(f->default_text) : json_string(f->default_text);
	err = read_field(r, f, v);
	assert(!err);
	json_decref(v);
}

static int read_object(struct reader *r, json_t *take_json, struct definition *ret)
{
	const char *key;
	json_t *v;
	int err = 0;

	r->d = (struct definition){.json = take_json};
	for (size_t i = 0; i < definition_field_count; i++)
		set_default(r, &definition_fields[i]);
	json_object_foreach (take_json, key, v) {
		const struct field *f = find_field(key);

		err = f ? read_field(r, f, v) : refuse_unknown(r, key);
		if (err)
			break;
	}
	complete_mode(&r->d);
	if (!err)
		err = check_combinations(r);
	if (!err)
		err = complete_times(r);
	if (err)
		json_decref(take_json);
	else
		*ret = r->d;
	return err;
}

int definition_parse(struct bytes text, struct definition *ret, struct definition_error *ret_error)
{
	struct reader r = {.error = ret_error};
	char shown[JSON_ERROR_TEXT_LENGTH];
	struct plain_error flaw;
	json_error_t error;
	json_t *json;

	if (text.len > DEFINITION_BYTES_MAX)
		return refuse(&r, "the file is larger than %d bytes", DEFINITION_BYTES_MAX);
	if (plain_text(text, &text, &flaw))
		return flaw.line ? refuse(&r, "line %zu %s", flaw.line, flaw.what)
				 : refuse(&r, "the file %s", flaw.what);
	json = json_loadb((const char *)text.at, text.len, JSON_REJECT_DUPLICATES | JSON_DECODE_ANY, &error);
	if (!json) {
		jsontext_explain_error(text, &error);
		copy_escaped(shown, sizeof(shown), error.text);
		return refuse(&r, "invalid JSON in line %d, column %d: %s", error.line, error.column, shown);
	}
	if (json_is_object(json))
		return read_object(&r, json, ret);
	json_decref(json);
	return refuse(&r, "the file must contain a JSON object");
}

static void add_option(json_t *json, const struct definition_option *o)
{
	struct name key = escape_name(o->name);
	const struct field *f;

	replace_char(key.text, '-', '_');
	f = find_field(key.text);
	if (find_kind(o->name) != DEFINITION_KINDS) {
		json_array_append_new(json_object_get(json, "resources"), json_pack("{s:s}", o->name, o->value));
	} else if (f && f->type == FIELD_TEXTS) {
		if (!json_object_get(json, key.text))
			json_object_set_new(json, key.text, json_array());
		json_array_append_new(json_object_get(json, key.text), json_string(o->value));
	} else if (f && f->type == FIELD_BOOL) {
		json_object_set_new(json, key.text, json_true());
	} else if (f && f->type == FIELD_NUMBER) {
		bool is_bare = !o->value[0] && f->argument[0] == '=';

		json_object_set_new(json, key.text, jsontext_from_word(is_bare ? f->argument + 1 : o->value));
	} else {
		json_object_set_new(json, key.text, json_string(o->value));
	}
}

static json_t *encode_options(const struct definition_edit *e)
{
	json_t *json = json_pack("{s:[]}", "resources"), *words = json_array();

	for (size_t i = 0; i < e->count; i++)
		if (strcmp(e->options[i].name, "unset") != 0)
			add_option(json, &e->options[i]);
	for (size_t i = 0; i < e->word_count; i++)
		json_array_append_new(words, json_string(e->command[i]));
	if (e->word_count)
		json_array_append_new(json_object_get(json, "resources"), json_pack("{s:O}", "command", words));
	json_decref(words);
	return json;
}

int definition_apply(const struct definition *base, const struct definition_edit *e, struct definition *ret,
	struct definition_error *ret_error)
{
	struct reader r = {.has_options = true, .error = ret_error};
	json_t *json = base ? json_deep_copy(base->json) : json_pack("{s:[]}", "resources");

	for (size_t i = 0; i < e->count; i++) {
		struct name key = escape_name(e->options[i].value + strspn(e->options[i].value, "-"));

		if (strcmp(e->options[i].name, "unset") != 0)
			continue;
		replace_char(key.text, '-', '_');
		if (find_kind(key.text) == DEFINITION_KINDS &&
			(!find_field(key.text) || strcmp(key.text, "resources") == 0)) {
			json_decref(json);
			return refuse(
				&r, "--unset: a service has no option '%s'", escape_name(e->options[i].value).text);
		}
		settings_remove(json, key.text);
	}
	settings_merge(json, encode_options(e));
	if (json_dumpb(json, NULL, 0, JSON_INDENT(2)) < DEFINITION_BYTES_MAX)
		return read_object(&r, json, ret);
	json_decref(json);
	return refuse(&r, "the options are larger than the %d bytes of a service file", DEFINITION_BYTES_MAX);
}

void definition_deinit(struct definition *d)
{
	json_decref(d->json);
	*d = (struct definition){0};
}

int definition_print(struct buf *out, const struct definition *d)
{
	size_t len = json_dumpb(d->json, NULL, 0, JSON_INDENT(2));
	uint8_t *to = buf_grow(out, len + 1);

	if (!to)
		return P2P_ERR_TOO_LARGE;
	(void)json_dumpb(d->json, (char *)to, len, JSON_INDENT(2));
	to[len] = '\n';
	return 0;
}

void definition_put_summary(struct buf *out, const struct definition *d)
{
	for (const struct definition_resource *r = d->resources; r < d->resources + d->resource_count; r++) {
		struct bytes shown = bytes_str(r->argument);

		if (!definition_kind_properties(r->kind)->has_public_argument)
			shown.len = strcspn(r->argument, ",");
		(void)buf_printf(out, "%s%s ", r > d->resources ? ", " : "", definition_kind_name(r->kind));
		(void)text_escape(out, shown, DEFINITION_SUMMARY_SIZE);
	}
}

void definition_summarize(const struct definition *d, char ret[DEFINITION_SUMMARY_SIZE])
{
	struct buf b = BUF_INIT;

	definition_put_summary(&b, d);
	if (!text_copy(ret, DEFINITION_SUMMARY_SIZE, buf_bytes(&b)))
		memcpy(ret + DEFINITION_SUMMARY_SIZE - sizeof("..."), "...", sizeof("..."));
	buf_deinit(&b);
}
