/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/compact_addr.h"

#include "proto/base/mem.h"

#include <stdlib.h>
#include <string.h>

void place_set(struct place **at, const struct maddr *a)
{
	struct place *p = xmalloc(sizeof(*p) + a->len);

	p->len = a->len;
	memcpy(p->at, a->at, a->len);
	free(*at);
	*at = p;
}

struct maddr place_get(const struct place *p)
{
	struct maddr a = MADDR_NONE;

	if (!p)
		return a;
	a.len = p->len;
	memcpy(a.at, p->at, p->len);
	return a;
}
