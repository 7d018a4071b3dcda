/* SPDX-License-Identifier: Apache-2.0 */
/* refuse.h: formats the errors, reasons and names of resources. Texts are cut to RESOURCE_TEXT_SIZE. */
#ifndef P2POS_SERVICE_REFUSE_H
#define P2POS_SERVICE_REFUSE_H

#include "cli/service/resource.h"

/* Sets the code, the message and a general hint. */
void resource_refuse(struct resource_error *ret, enum cli_exit code, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

void resource_format(char ret[RESOURCE_TEXT_SIZE], const char *format, ...) __attribute__((format(printf, 2, 3)));

/* A short hash (FNV-1a) that turns an argument into a part of a file name. It must not change between versions. */
uint32_t resource_hash(const char *text);

#endif
