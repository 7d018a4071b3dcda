/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/systemctl.h"

#include "cli/ui/out.h"

#define SYSTEMCTL_MS (15 * 60 * 1000) /* longer than the unit's own timeouts */

struct child_result try_systemctl(const char *verb, const char *unit, const char *option)
{
	return child_run((char *[]){"systemctl", (char *)verb, (char *)unit, (char *)option, NULL}, SYSTEMCTL_MS);
}

int run_systemctl(struct cli *c, const char *verb, const char *unit, const char *option)
{
	struct child_result r = try_systemctl(verb, unit, option);

	return r.code ? out_fail(c, CLI_FAILED, NULL, "systemd could not %s %s: %s", verb, unit ? unit : "itself",
				r.reason)
		      : 0;
}
