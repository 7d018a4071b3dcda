/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/response.h"

const char *response_reason(unsigned status)
{
	switch (status) {
	case 200: return "OK";
	case 201: return "Created";
	case 204: return "No Content";
	case 400: return "Bad Request";
	case 401: return "Unauthorized";
	case 403: return "Forbidden";
	case 404: return "Not Found";
	case 405: return "Method Not Allowed";
	case 409: return "Conflict";
	case 411: return "Length Required";
	case 413: return "Content Too Large";
	case 421: return "Misdirected Request";
	case 431: return "Request Header Fields Too Large";
	case 500: return "Internal Server Error";
	case 503: return "Service Unavailable";
	case 505: return "HTTP Version Not Supported";
	default: return "Error";
	}
}

void response_put_status(struct buf *out, unsigned status, const char *reason, const char *type)
{
	(void)buf_printf(out, "HTTP/1.1 %u %s\r\nContent-Type: %s\r\n", status, reason, type);
}

void response_put_head(struct buf *out, unsigned status, const char *reason, const char *type, size_t length,
	const char *fields)
{
	response_put_status(out, status, reason, type);
	(void)buf_printf(out, "Content-Length: %zu\r\nConnection: close\r\n%s\r\n", length, fields);
}
