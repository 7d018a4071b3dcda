/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/schema.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/rpc/results.h"

#define KEY_SIZE 64 /* the declared names are shorter */

enum row_kind {
	ROW_END = '\0',
	ROW_TYPE = 'T',
	ROW_ENUM = 'E',
	ROW_STRING = 'S',
	ROW_RESULT = 'R',
	ROW_EVENT = 'V',
	ROW_FIELD = 'f',
	ROW_ADDED = 'a',
	ROW_OPTIONAL = 'o',
	ROW_INCLUDE = 'i',
};

struct row {
	enum row_kind kind;
	const char *name, *type, *about;
	const char *next;
	size_t table;
};

static const char *const tables[] = {rpc_results_node, rpc_results_cluster, rpc_results_service, rpc_results_messages,
	rpc_results_diagnose, rpc_results_events};

#define TABLE_COUNT      (sizeof(tables) / sizeof(tables[0]))
#define BEFORE_FIRST_ROW ((struct row){.next = tables[0]})

/* ---- rows ---- */

static bool read_row(struct row *r)
{
	while (*r->next == ROW_END) {
		if (r->table + 1 == TABLE_COUNT)
			return false;
		r->next = tables[++r->table];
	}
	r->kind = (enum row_kind)r->next[0];
	r->name = r->next + 1;
	r->type = r->name + strlen(r->name) + 1;
	r->about = r->type + strlen(r->type) + 1;
	r->next = r->about + strlen(r->about) + 1;
	return true;
}

static bool read_field(struct row *r)
{
	if (!read_row(r))
		return false;
	return r->kind == ROW_FIELD || r->kind == ROW_ADDED || r->kind == ROW_OPTIONAL || r->kind == ROW_INCLUDE;
}

static bool find_row(enum row_kind kind, struct bytes name, struct row *ret)
{
	struct row r = BEFORE_FIRST_ROW;

	while (read_row(&r))
		if (r.kind == kind && bytes_eq(bytes_str(r.name), name)) {
			*ret = r;
			return true;
		}
	return false;
}

static struct row get_row(enum row_kind kind, const char *name)
{
	struct row r = BEFORE_FIRST_ROW;
	const bool is_declared = find_row(kind, bytes_str(name), &r);

	assert(is_declared);
	(void)is_declared;
	return r;
}

typedef void field_fn(void *arg, const struct row *field);

static void visit_fields(struct row r, field_fn *visit, void *arg)
{
	while (read_field(&r))
		if (r.kind == ROW_INCLUDE)
			visit_fields(get_row(ROW_TYPE, r.name), visit, arg);
		else
			visit(arg, &r);
}

/* ---- type expressions ---- */

static bool cut_suffix(struct bytes *text, struct bytes suffix)
{
	if (text->len < suffix.len || !bytes_eq(bytes_from(*text, text->len - suffix.len), suffix))
		return false;
	text->len -= suffix.len;
	return true;
}

static json_t *build_simple_type(struct bytes name)
{
	static const struct {
		const char *name, *json_type;
	} primitives[] = {
		{"text", "string"}, {"bool", "boolean"}, {"int", "integer"}, {"real", "number"}, {"object", "object"}};

	for (size_t i = 0; i < sizeof(primitives) / sizeof(primitives[0]); i++)
		if (bytes_eq(name, bytes_str(primitives[i].name)))
			return json_pack("{s:s}", "type", primitives[i].json_type);
	if (bytes_eq(name, BYTES_LIT("uint")))
		return json_pack("{s:s, s:i}", "type", "integer", "minimum", 0);
	if (bytes_eq(name, BYTES_LIT("any")))
		return json_object();
	return json_pack("{s:s+%}", "$ref", RPC_SCHEMA_REF, (const char *)name.at, name.len);
}

static json_t *build_type(struct bytes type)
{
	if (cut_suffix(&type, BYTES_LIT("|null")))
		return json_pack("{s:[o, {s:s}]}", "oneOf", build_type(type), "type", "null");
	if (cut_suffix(&type, BYTES_LIT("]")))
		return json_pack("{s:s, s:o}", "type", "array", "items", build_type(bytes_from(type, 1)));
	if (cut_suffix(&type, BYTES_LIT("}")))
		return json_pack(
			"{s:s, s:o}", "type", "object", "additionalProperties", build_type(bytes_from(type, 1)));
	return build_simple_type(type);
}

static json_t *describe(json_t *schema, const char *about)
{
	if (about[0])
		json_object_set_new(schema, "description", json_string(about));
	return schema;
}

/* ---- objects ---- */

static void add_field(void *object, const struct row *field)
{
	json_t *schema = describe(build_type(bytes_str(field->type)), field->about);

	if (field->kind == ROW_ADDED)
		json_object_set_new(schema, "x-added", json_true());
	if (field->kind != ROW_OPTIONAL)
		json_array_append_new(json_object_get(object, "required"), json_string(field->name));
	json_object_set_new(json_object_get(object, "properties"), field->name, schema);
}

/* Declares the field that daemon/control/peer_names.c adds beside a peer ID. */
static void add_name_field(void *properties, const struct row *field)
{
	struct bytes type = bytes_str(field->type), stem = bytes_str(field->name);
	const char *suffix = "_name", *name_type = "text";
	char key[KEY_SIZE];
	json_t *schema;

	(void)cut_suffix(&type, BYTES_LIT("|null"));
	if (bytes_eq(type, BYTES_LIT("[Id]"))) {
		suffix = "_names";
		name_type = "[text|null]";
	} else if (!bytes_eq(type, BYTES_LIT("Id"))) {
		return;
	} else if (cut_suffix(&stem, BYTES_LIT("peer_id"))) {
		suffix = stem.len == 0 && json_object_get(properties, "name") ? "peer_name" : "name";
	}
	(void)snprintf(key, sizeof(key), "%.*s%s", (int)stem.len, (const char *)stem.at, suffix);
	if (json_object_get(properties, key))
		return;
	schema = build_type(bytes_str(name_type));
	json_object_set_new(schema, "x-name-of", json_string(field->name));
	json_object_set_new(properties, key, schema);
}

static json_t *new_object(void)
{
	return json_pack("{s:s, s:{}, s:[]}", "type", "object", "properties", "required");
}

static json_t *add_fields(json_t *object, struct row declaration)
{
	visit_fields(declaration, add_field, object);
	visit_fields(declaration, add_name_field, json_object_get(object, "properties"));
	return object;
}

static json_t *build_enum(const char *values)
{
	json_t *list = json_array();

	while (*values) {
		const size_t len = strcspn(values, " ");

		json_array_append_new(list, json_stringn(values, len));
		values += len + strspn(values + len, " ");
	}
	return json_pack("{s:s, s:o}", "type", "string", "enum", list);
}

json_t *rpc_schema_build_types(void)
{
	json_t *types = json_object(), *schema;

	for (struct row r = BEFORE_FIRST_ROW; read_row(&r);) {
		if (r.kind == ROW_TYPE)
			schema = add_fields(new_object(), r);
		else if (r.kind == ROW_ENUM)
			schema = build_enum(r.type);
		else if (r.kind == ROW_STRING)
			schema = build_type(BYTES_LIT("text"));
		else
			continue;
		assert(!json_object_get(types, r.name));
		json_object_set_new(schema, "title", json_string(r.name));
		json_object_set_new(types, r.name, describe(schema, r.about));
	}
	return types;
}

json_t *rpc_schema_build_events(void)
{
	const struct row header = get_row(ROW_TYPE, "EventHeader");
	json_t *events = json_object();

	for (struct row r = BEFORE_FIRST_ROW; read_row(&r);)
		if (r.kind == ROW_EVENT)
			json_object_set_new(
				events, r.name, describe(add_fields(add_fields(new_object(), header), r), r.about));
	return events;
}

json_t *rpc_schema_build_result(const struct rpc_method *m, const char **ret_about)
{
	const struct row result = get_row(ROW_RESULT, m->name);
	json_t *schema;

	*ret_about = result.about;
	if (result.type[0])
		return build_type(bytes_str(result.type));
	schema = add_fields(new_object(), result);
	/* Client generators name their types after the title. */
	json_object_set_new(schema, "title", json_sprintf("%s result", m->name));
	return schema;
}

/* ---- the list of field names ---- */

static const char *find_mark(struct bytes type)
{
	struct row declaration;

	(void)cut_suffix(&type, BYTES_LIT("|null"));
	if (bytes_eq(type, BYTES_LIT("Attachment"))) /* released without a mark */
		return "";
	if (type.at[0] == '[')
		return "[]";
	if (type.at[0] == '{' || bytes_eq(type, BYTES_LIT("object")) || find_row(ROW_TYPE, type, &declaration))
		return "{}";
	return "";
}

static void list_field(void *arg, const struct row *field)
{
	struct buf *out = arg;

	(void)buf_printf(out, "%s%s%s%s", out->len ? " " : "", field->name, find_mark(bytes_str(field->type)),
		field->kind == ROW_OPTIONAL ? "?" : "");
}

void rpc_schema_list_fields(const struct rpc_method *m, struct buf *out)
{
	const struct row result = get_row(ROW_RESULT, m->name);

	visit_fields(result.type[0] ? get_row(ROW_TYPE, result.type) : result, list_field, out);
}
