/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a DNS response to a TXT query. The parsed strings must respect the limits and lie within the parser's
 * copy of the data. */
#include <stdlib.h>

#include "daemon/io/dns_txt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct dns_txt t;

	if (dns_txt_parse(bytes_of(data, size), "_dnsaddr.example.org", &t))
		return 0;
	if (t.count > DNS_TEXTS_MAX)
		abort();
	for (size_t i = 0; i < t.count; i++)
		if (t.texts[i].len > DNS_TEXT_BYTES_MAX || (t.texts[i].len && (t.texts[i].at < t.data.data ||
			t.texts[i].at + t.texts[i].len > t.data.data + t.data.len)))
			abort();
	dns_txt_deinit(&t);
	return 0;
}
