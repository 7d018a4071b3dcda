/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/process/leftover.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "config/file.h"
#include "proto/base/number.h"

/* The search delays the kill, so it ends at these limits. A server opens its port before it forks or has clients. */
#define PROCESSES_MAX   32
#define DESCRIPTORS_MAX 1024
/* A UDP client looks like a server, except that the kernel gives it a port from here on by default. */
#define EPHEMERAL_PORT_MIN 32768
#define TITLE_BYTES_MAX    65536 /* of an agent */

/* The columns of /proc/net/tcp and its siblings; see proc(5). */
#define ROW_FORMAT "%*s %32[0-9A-F]:%4s %*s %2s %*s %*s %*s %*s %*s %20s"

struct sockets {
	unsigned long inodes[DESCRIPTORS_MAX];
	size_t count;
};

static void list_sockets(pid_t pid, struct sockets *ret)
{
	static const char prefix[] = "socket:[";

	ret->count = 0;
	for (int fd = 0; fd < DESCRIPTORS_MAX; fd++) {
		char path[48], target[32] = "";

		(void)snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int)pid, fd);
		if (readlink(path, target, sizeof(target) - 1) > 0 && strncmp(target, prefix, strlen(prefix)) == 0)
			ret->inodes[ret->count++] = number_first(target + strlen(prefix));
	}
}

static bool has_socket(const struct sockets *s, unsigned long inode)
{
	for (size_t i = 0; i < s->count; i++)
		if (s->inodes[i] == inode)
			return true;
	return false;
}

/* The kernel prints an address as one or four words of 32 bits, each as it is in memory. */
static bool is_loopback(const char *hex)
{
	struct in6_addr a = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
	size_t count = strlen(hex) / 8;

	for (size_t i = 0; i < count; i++) {
		char word[9] = "";

		memcpy(word, hex + 8 * i, 8);
		a.s6_addr32[4 - count + i] = (uint32_t)number_first_unsigned(word, 16);
	}
	return IN6_IS_ADDR_LOOPBACK(&a) || (IN6_IS_ADDR_V4MAPPED(&a) && a.s6_addr[12] == IN_LOOPBACKNET);
}

static unsigned search_table(pid_t pid, const char *table, const struct sockets *s)
{
	char path[48], row[256], address[33], port_text[5], state_text[3], inode[21];
	bool is_tcp = table[0] == 't';
	unsigned found = 0;
	FILE *f;

	(void)snprintf(path, sizeof(path), "/proc/%d/net/%s", (int)pid, table);
	f = fopen(path, "re");
	if (!f)
		return 0;
	while (!found && fgets(row, sizeof(row), f)) {
		unsigned long port, state;

		if (sscanf(row, ROW_FORMAT, address, port_text, state_text, inode) != 4)
			continue;
		port = number_first_unsigned(port_text, 16);
		state = number_first_unsigned(state_text, 16);
		if (is_tcp && state != TCP_LISTEN) /* only connections follow, and there may be millions */
			break;
		if (!is_tcp && (state == TCP_ESTABLISHED || port >= EPHEMERAL_PORT_MIN))
			continue;
		if (!is_loopback(address) && has_socket(s, number_first(inode)))
			found = (unsigned)port;
	}
	(void)fclose(f);
	return found;
}

static unsigned find_port(pid_t pid)
{
	static const char *const tables[] = {"tcp", "tcp6", "udp", "udp6", NULL};
	unsigned port = 0;
	struct sockets s;

	list_sockets(pid, &s);
	for (size_t i = 0; s.count > 0 && tables[i] && !port; i++)
		port = search_table(pid, tables[i], &s);
	return port;
}

static struct leftover describe_process(pid_t pid, unsigned port)
{
	struct leftover found = {.port = port};
	char path[48];
	FILE *f;

	(void)snprintf(path, sizeof(path), "/proc/%d/comm", (int)pid);
	f = fopen(path, "re");
	if (!f)
		return (struct leftover){0}; /* it has ended by itself */
	if (fscanf(f, "%15[ -~]", found.name) != 1)
		found.name[0] = '?';
	(void)fclose(f);
	return found;
}

struct leftover leftover_identify(const struct tree *t)
{
	for (size_t i = 0; i < t->count && i < PROCESSES_MAX; i++) {
		unsigned port = find_port(t->at[i].pid);

		if (port)
			return describe_process(t->at[i].pid, port);
	}
	return t->count > 0 ? describe_process(t->at[0].pid, 0) : (struct leftover){0};
}

bool leftover_is_agent(pid_t pid)
{
	static const char *const agents[] = {"gpg-agent", "dirmngr", "keyboxd", "ssh-agent", "dbus-daemon", NULL};
	const struct leftover process = describe_process(pid, 0);
	struct buf words = BUF_WITH_MAX(TITLE_BYTES_MAX);
	bool is_master;
	char path[48];

	for (size_t i = 0; agents[i]; i++)
		if (strcmp(process.name, agents[i]) == 0)
			return true;
	/* With ControlPersist, which Ansible sets, ssh stays under the title "ssh: SOCKET [mux]". */
	(void)snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)pid);
	is_master = strcmp(process.name, "ssh") == 0 && file_read(path, &words, NULL) == 0 &&
		    bytes_starts(buf_bytes(&words), BYTES_LIT("ssh: "));
	buf_deinit(&words);
	return is_master;
}
