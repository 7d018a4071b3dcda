/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/unit/stop_check.h"

#include <signal.h>
#include <string.h>

#include "cli/supervisor/resource/unit/group.h"
#include "proto/base/buf.h"
#include "proto/base/text.h"

void unit_proof_begin_reading(struct unit_proof *p)
{
	p->start = p->stop = p->cleanup = (struct unit_commands){0};
	p->container = (struct container){0};
	p->commands_hash = 0;
}

/* Reads the path and the arguments of a command. The path takes the place of argv[0], which the prefix "@" sets.
 * `ret_program` may be NULL. */
static int read_line(sd_bus_message *reply, struct buf *line, char *ret_program)
{
	const char *word = "";
	int err = sd_bus_message_read(reply, "s", &word);

	(void)buf_put_str(line, word);
	if (ret_program && !text_copy(ret_program, UNIT_PROGRAM_SIZE, bytes_str(word)))
		ret_program[0] = '\0';
	if (err >= 0)
		err = sd_bus_message_enter_container(reply, 'a', "s");
	if (err >= 0)
		err = sd_bus_message_read(reply, "s", &word);
	while (err > 0 && (err = sd_bus_message_read(reply, "s", &word)) > 0)
		(void)buf_printf(line, " %s", word);
	return err < 0 ? err : sd_bus_message_exit_container(reply);
}

static int read_command(struct unit_proof *p, struct unit_commands *c, sd_bus_message *reply, char *ret_program)
{
	uint64_t started_us = 0;
	int32_t code = 0, status = 0; /* as in siginfo_t; the code is 0 until the command has ended */
	struct buf line = BUF_INIT;
	int is_optional = 0, err = read_line(reply, &line, ret_program);

	if (err >= 0)
		err = sd_bus_message_read(
			reply, "bttttuii", &is_optional, NULL, &started_us, NULL, NULL, NULL, &code, &status);
	/* systemd lists the start commands first. An empty cgroup proves the stop of a container inside it. */
	if (c == &p->start)
		container_scan(&p->container, buf_cstr(&line));
	else if (p->container.place == CONTAINER_INSIDE && container_is_podman_command(buf_cstr(&line)))
		is_optional = 1;
	p->commands_hash = 31 * p->commands_hash + resource_hash(buf_cstr(&line));
	buf_deinit(&line);
	if (err < 0)
		return err;
	c->count++;
	c->has_success |= code == CLD_EXITED && status == 0;
	c->was_cut_short |= started_us && code != CLD_EXITED;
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

static int read_commands(struct unit_proof *p, struct unit_commands *c, sd_bus_message *reply, char *ret_program)
{
	int err = sd_bus_message_enter_container(reply, 'v', "a(sasbttttuii)");

	if (err >= 0)
		err = sd_bus_message_enter_container(reply, 'a', "(sasbttttuii)");
	while (err >= 0 && (err = sd_bus_message_enter_container(reply, 'r', "sasbttttuii")) > 0)
		err = read_command(p, c, reply, ret_program);
	if (err < 0 || (err = sd_bus_message_exit_container(reply)) < 0)
		return err;
	return sd_bus_message_exit_container(reply);
}

int unit_proof_read_property(struct unit_proof *p, sd_bus_message *reply, const char *key)
{
	int err, flag = 0;

	if (strcmp(key, "ExecStart") == 0)
		return read_commands(p, &p->start, reply, p->program);
	if (strcmp(key, "ExecStartPre") == 0 || strcmp(key, "ExecStartPost") == 0)
		return read_commands(p, &p->start, reply, NULL);
	if (strcmp(key, "ExecStop") == 0)
		return read_commands(p, &p->stop, reply, NULL);
	if (strcmp(key, "ExecStopPost") == 0)
		return read_commands(p, &p->cleanup, reply, NULL);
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

bool unit_proof_has_loose_container(const struct unit_member *m)
{
	const struct container *c = &m->proof.container;

	if (c->place == CONTAINER_IN_SLICE)
		return !unit_group_find(m->group, c->slice);
	return c->place == CONTAINER_OUTSIDE;
}

/* The client of an engine exits when its container ends. If the client is killed, the container keeps running. */
static bool has_abandoned_container(const struct unit_member *m)
{
	static const char *const kills[] = {"signal", "core-dump", "timeout", "watchdog", "oom-kill", NULL};

	if (!unit_proof_has_loose_container(m))
		return false;
	if (m->proof.stop.was_cut_short) /* after that, `podman rm --force` of Podman 4.3 leaves it running */
		return true;
	if (m->proof.stop.has_success || m->proof.cleanup.has_success)
		return false;
	return unit_is_one_of(m->result, kills);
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
	if (is_down && has_abandoned_container(m))
		return UNIT_FAULT_UNKNOWN;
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

	p->is_daemon &= p->commands_hash == p->daemon_hash;
	if (p->is_daemon)
		p->stop.are_required = p->stop.have_failed = p->stop.were_killed = p->stop.are_unfinished = false;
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

void unit_proof_mark_daemon(struct unit_member *m)
{
	m->proof.is_daemon = true;
	m->proof.daemon_hash = m->proof.commands_hash;
	m->proof.fault = UNIT_FAULT_NONE;
	unit_proof_update(m);
}

void unit_proof_close(struct unit_proof *p)
{
	p->closed_run_us = p->run_us;
	p->was_exited = p->expects_stop = false;
	p->fault = UNIT_FAULT_NONE;
}
