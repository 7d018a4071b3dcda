/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/resolv_conf.h"

#include <netinet/in.h>
#include <resolv.h>

#include "proto/base/text.h"

static struct stat stat_file(void)
{
	struct stat st;

	return stat(_PATH_RESCONF, &st) == 0 ? st : (struct stat){0};
}

void resolv_conf_read(struct resolv_conf *ret)
{
	struct __res_state system = {0};

	*ret = (struct resolv_conf){.timeout_ms = RES_TIMEOUT * 1000, .file = stat_file()};
	if (res_ninit(&system) != 0)
		return;
	if (system.retrans > 0)
		ret->timeout_ms = system.retrans * 1000;
	for (char **domain = system.dnsrch; *domain && ret->domain_count < RESOLV_DOMAINS_MAX; domain++) {
		struct bytes name = bytes_str(*domain);

		if (name.len && name.at[name.len - 1] == '.')
			name.len--;
		if (name.len && text_copy(ret->domains[ret->domain_count], sizeof(ret->domains[0]), name))
			ret->domain_count++;
	}
	res_nclose(&system);
}

bool resolv_conf_has_changed(const struct resolv_conf *conf)
{
	const struct stat now = stat_file();

	if (now.st_ino != conf->file.st_ino || now.st_size != conf->file.st_size)
		return true;
	return now.st_ctim.tv_sec != conf->file.st_ctim.tv_sec || now.st_ctim.tv_nsec != conf->file.st_ctim.tv_nsec;
}
