/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/stop_check.h"

enum stop_availability stop_classify_member(const struct stop_member *m)
{
	if (m->is_self || !m->is_online || m->is_restarting)
		return STOP_MEMBER_DOWN;
	return m->is_drained ? STOP_MEMBER_DRAINED : STOP_MEMBER_STAYS;
}

enum stop_verdict stop_check_quorum(const struct stop_facts *f)
{
	if (f->quorum == 0)
		return STOP_NO_CLUSTER;
	return f->staying >= f->quorum + f->cut_off ? STOP_KEEPS_QUORUM : STOP_LOSES_QUORUM;
}
