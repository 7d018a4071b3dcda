/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/attachment.h"

#include <inttypes.h>

#include "proto/http/response.h"

const char *attachment_image_type(struct bytes start)
{
	if (bytes_starts(start, BYTES_LIT("\x89PNG\r\n\x1a\n")))
		return "image/png";
	if (bytes_starts(start, BYTES_LIT("\xff\xd8\xff")))
		return "image/jpeg";
	if (bytes_starts(start, BYTES_LIT("GIF87a")) || bytes_starts(start, BYTES_LIT("GIF89a")))
		return "image/gif";
	if (bytes_starts(start, BYTES_LIT("RIFF")) && bytes_starts(bytes_from(start, 8), BYTES_LIT("WEBP")))
		return "image/webp";
	if (bytes_starts(bytes_from(start, 4), BYTES_LIT("ftypavif")))
		return "image/avif";
	if (bytes_starts(start, BYTES_LIT("BM")) && bytes_starts(bytes_from(start, 6), BYTES_LIT("\0\0\0\0")))
		return "image/bmp";
	return NULL;
}

/* Each of three measures alone prevents scripts: the type with nosniff, the disposition, and the sandbox. */
void attachment_put_head(struct buf *out, const char *name, uint64_t size, const char *image_type)
{
	response_put_status(out, 200, "OK", image_type ? image_type : "application/octet-stream");
	(void)buf_printf(out,
		"Content-Length: %" PRIu64 "\r\nConnection: close\r\nCache-Control: no-store\r\n"
		"X-Content-Type-Options: nosniff\r\nCross-Origin-Resource-Policy: same-origin\r\n"
		"Content-Security-Policy: sandbox; default-src 'none'; frame-ancestors 'none'\r\n"
		"Content-Disposition: attachment; filename*=UTF-8''",
		size);
	for (; *name; name++) /* RFC 8187; with every byte escaped, none can end the field */
		(void)buf_printf(out, "%%%02X", (unsigned char)*name);
	(void)buf_put_str(out, "\r\n\r\n");
}
