/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/unit/proof.h"

#include <signal.h>
#include <string.h>

#include "cli/supervisor/unit/group.h"

void unit_proof_begin_reading(struct unit_proof *p)
{
	p->start = p->stop = p->cleanup = (struct unit_commands){0};
}

static int read_command(struct unit_commands *c, sd_bus_message *reply)
{
	uint64_t started_us = 0;
	int32_t code = 0, status = 0; /* as in siginfo_t; the code is 0 until the command has ended */
	int is_optional = 0, err = sd_bus_message_skip(reply, "sas");

	if (err >= 0)
		err = sd_bus_message_read(
			reply, "bttttuii", &is_optional, NULL, &started_us, NULL, NULL, NULL, &code, &status);
	if (err < 0)
		return err;
	c->exist = true;
	c->were_terminated |= code == CLD_KILLED && status == SIGTERM;
	if (started_us && (!c->started_us || started_us < c->started_us))
		c->started_us = started_us;
	if (!is_optional) {
		c->are_required = true;
		c->have_failed |= code == CLD_EXITED && status != 0;
		c->were_killed |= code == CLD_KILLED || code == CLD_DUMPED;
		c->are_unfinished |= started_us && !code;
	}
	return sd_bus_message_exit_container(reply);
}

static int read_commands(struct unit_commands *c, sd_bus_message *reply)
{
	int err = sd_bus_message_enter_container(reply, 'v', "a(sasbttttuii)");

	if (err >= 0)
		err = sd_bus_message_enter_container(reply, 'a', "(sasbttttuii)");
	while (err >= 0 && (err = sd_bus_message_enter_container(reply, 'r', "sasbttttuii")) > 0)
		err = read_command(c, reply);
	if (err < 0 || (err = sd_bus_message_exit_container(reply)) < 0)
		return err;
	return sd_bus_message_exit_container(reply);
}

int unit_proof_read_property(struct unit_proof *p, sd_bus_message *reply, const char *key)
{
	int err, flag = 0;

	if (strcmp(key, "ExecStartPre") == 0 || strcmp(key, "ExecStart") == 0 || strcmp(key, "ExecStartPost") == 0)
		return read_commands(&p->start, reply);
	if (strcmp(key, "ExecStop") == 0)
		return read_commands(&p->stop, reply);
	if (strcmp(key, "ExecStopPost") == 0)
		return read_commands(&p->cleanup, reply);
	if (strcmp(key, "InactiveExitTimestampMonotonic") == 0)
		return sd_bus_message_read(reply, "v", "t", &p->run_us);
	if (strcmp(key, "ActiveEnterTimestampMonotonic") == 0)
		return sd_bus_message_read(reply, "v", "t", &p->active_us);
	if (strcmp(key, "ActiveExitTimestampMonotonic") == 0)
		return sd_bus_message_read(reply, "v", "t", &p->active_exit_us);
	if (strcmp(key, "ExecMainExitTimestampMonotonic") == 0)
		return sd_bus_message_read(reply, "v", "t", &p->main_exit_us);
	if (strcmp(key, "RemainAfterExit") != 0)
		return sd_bus_message_skip(reply, "v");
	err = sd_bus_message_read(reply, "v", "b", &flag);
	p->remains_after_exit = flag;
	return err;
}

/* For a unit whose result is a failure. */
static enum unit_fault find_fault(const struct unit_member *m)
{
	const struct unit_proof *p = &m->proof;
	bool is_down = unit_member_is_down(m);
	bool was_active = p->active_us >= p->start.started_us;
	bool has_ended_first = !p->remains_after_exit && p->main_exit_us && p->main_exit_us <= p->active_exit_us;
	bool was_interrupted = !was_active && (p->start.were_terminated || strcmp(m->result, "timeout") == 0);

	/* A command such as `kill $MAINPID` fails if the main process has ended by itself. */
	if (p->cleanup.have_failed || (p->stop.have_failed && !has_ended_first))
		return UNIT_FAULT_FAILED;
	if (p->stop.were_killed || p->cleanup.were_killed ||
		(is_down && (p->stop.are_unfinished || p->cleanup.are_unfinished)))
		return UNIT_FAULT_KILLED;
	if (p->was_exited && is_down)
		return UNIT_FAULT_FAILED;
	if (p->stop.are_required && !p->stop.started_us && (was_interrupted || (p->expects_stop && is_down)))
		return UNIT_FAULT_SKIPPED;
	/* A reload of systemd discards the results of commands. */
	if (m->group->has_inherited_run && is_down && p->cleanup.are_required && !p->cleanup.started_us)
		return UNIT_FAULT_UNKNOWN;
	return UNIT_FAULT_NONE;
}

/* A stop that began before this supervisor knew the unit concerns the lease only if its predecessor started it. */
static void judge_earlier_run(struct unit_member *m)
{
	if (m->group->has_inherited_run)
		m->proof.expects_stop = m->is_part;
	else if (unit_member_is_down(m) || strcmp(m->state, "deactivating") == 0)
		unit_proof_close(&m->proof);
}

void unit_proof_update(struct unit_member *m)
{
	struct unit_proof *p = &m->proof;
	bool has_failed = m->result[0] && strcmp(m->result, "success") != 0; /* a target has no result */

	if (!p->was_read)
		judge_earlier_run(m);
	p->was_read = true;
	p->was_exited |= strcmp(m->sub_state, "exited") == 0;
	if (strcmp(m->state, "active") == 0) {
		p->fault = UNIT_FAULT_NONE;
	} else if (!has_failed && unit_member_is_down(m)) {
		unit_proof_close(p);
	} else if (has_failed && !p->fault && p->run_us != p->closed_run_us) {
		p->fault = find_fault(m);
	}
}

void unit_proof_close(struct unit_proof *p)
{
	p->closed_run_us = p->run_us;
	p->was_exited = p->expects_stop = false;
	p->fault = UNIT_FAULT_NONE;
}
