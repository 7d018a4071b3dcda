/* SPDX-License-Identifier: Apache-2.0 */
/* result_check.h: checks the result of a method against its declared type (proto/rpc/results.h). */
#ifndef P2POS_TESTS_RESULT_CHECK_H
#define P2POS_TESTS_RESULT_CHECK_H

#include <jansson.h>
#include <stdbool.h>

struct result_fault {
	const char *field; /* the innermost field with a fault, borrowed from the result or the types; or "" */
};

/* Returns false if a field is missing, has another type, or is not declared. */
bool result_check(const char *method, json_t *result, struct result_fault *ret_fault);

#endif
