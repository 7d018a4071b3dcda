/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/result_check.h"

#include <string.h>

#include "proto/rpc/openrpc.h"
#include "proto/rpc/schema.h"

static json_t *document; /* kept until the test program ends */

static bool fits(json_t *schema, json_t *value, struct result_fault *fault);

static bool contains(const json_t *list, const json_t *value)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (json_equal(json_array_get(list, i), value))
			return true;
	return false;
}

static bool fits_object(json_t *schema, json_t *object, struct result_fault *fault)
{
	json_t *properties = json_object_get(schema, "properties");
	json_t *others = json_object_get(schema, "additionalProperties"), *value;
	const char *key;
	size_t i;

	if (!properties && !others)
		return true;
	json_array_foreach (json_object_get(schema, "required"), i, value) {
		fault->field = json_string_value(value);
		if (!json_object_get(object, fault->field))
			return false;
	}
	json_object_foreach (object, key, value) {
		json_t *declared = others ? others : json_object_get(properties, key);

		fault->field = key;
		if (!declared || !fits(declared, value, fault))
			return false;
	}
	return true;
}

static bool fits_array(json_t *schema, const json_t *array, struct result_fault *fault)
{
	for (size_t i = 0; i < json_array_size(array); i++)
		if (!fits(json_object_get(schema, "items"), json_array_get(array, i), fault))
			return false;
	return true;
}

static bool fits(json_t *schema, json_t *value, struct result_fault *fault)
{
	json_t *types = json_object_get(json_object_get(document, "components"), "schemas");
	json_t *values = json_object_get(schema, "enum"), *choices = json_object_get(schema, "oneOf");
	const char *ref = json_string_value(json_object_get(schema, "$ref"));
	const char *type = json_string_value(json_object_get(schema, "type"));

	if (ref)
		return fits(json_object_get(types, ref + strlen(RPC_SCHEMA_REF)), value, fault);
	if (choices) /* a type, or null */
		return json_is_null(value) || fits(json_array_get(choices, 0), value, fault);
	if (!type)
		return schema != NULL;
	if (strcmp(type, "object") == 0)
		return json_is_object(value) && fits_object(schema, value, fault);
	if (strcmp(type, "array") == 0)
		return json_is_array(value) && fits_array(schema, value, fault);
	if (strcmp(type, "string") == 0)
		return json_is_string(value) && (!values || contains(values, value));
	if (strcmp(type, "integer") == 0)
		return json_is_integer(value) &&
		       (!json_object_get(schema, "minimum") || json_integer_value(value) >= 0);
	if (strcmp(type, "number") == 0)
		return json_is_number(value);
	return strcmp(type, "boolean") == 0 && json_is_boolean(value);
}

bool result_check(const char *method, json_t *result, struct result_fault *ret_fault)
{
	json_t *described;

	if (!document)
		document = openrpc_build();
	described = json_array_get(json_object_get(document, "methods"), rpc_method_find(method)->id);
	ret_fault->field = "";
	return fits(json_object_get(json_object_get(described, "result"), "schema"), result, ret_fault);
}
