/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/http/host_names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/utsname.h>

#include "config/file.h"
#include "daemon/http/host.h"
#include "daemon/io/thread_pool.h"
#include "proto/base/mem.h"

#define FILE_BYTES_MAX ((size_t)16 * 1024 * 1024) /* a larger file is ignored */
#define REREAD_MS      10000                      /* unknown names cause at most one read in this time */

struct host_names {
	struct loop *loop;
	struct host_name_list current;
	struct host_name_list next; /* belongs to the thread pool while `is_reading` */
	mono_t reread_at;
	bool is_reading;
	bool is_freed; /* while reading; the end of the read frees it */
};

/* ---- parsing ---- */

/* Removes and returns the text up to the first of the `separators`, which is dropped. */
static struct bytes take_until(struct bytes *text, const char *separators)
{
	size_t len = 0;
	struct bytes taken;

	while (len < text->len && !strchr(separators, text->at[len]))
		len++;
	taken = bytes_head(*text, len);
	*text = bytes_from(*text, len < text->len ? len + 1 : len);
	return taken;
}

/* The comment is left out. */
static struct bytes take_line(struct bytes *text)
{
	struct bytes line = take_until(text, "\n");

	return take_until(&line, "#;");
}

/* The word is empty at the end of the line. */
static struct bytes take_word(struct bytes *line)
{
	struct bytes word = BYTES_NONE;

	while (word.len == 0 && line->len > 0)
		word = take_until(line, " \t\r");
	return word;
}

static bool is_same_name(struct bytes a, struct bytes b)
{
	return a.len > 0 && a.len == b.len && strncasecmp((const char *)a.at, (const char *)b.at, a.len) == 0;
}

/* `domain` may be empty. */
static void add_name(struct host_name_list *list, struct bytes name, struct bytes domain)
{
	if (domain.len > 0 && domain.at[domain.len - 1] == '.')
		domain.len--;
	if (list->count == HOST_NAMES_MAX || name.len + 1 + domain.len >= HOST_NAME_SIZE)
		return;
	(void)snprintf(list->names[list->count++], HOST_NAME_SIZE, "%.*s%s%.*s", (int)name.len, (const char *)name.at,
		domain.len ? "." : "", (int)domain.len, domain.len ? (const char *)domain.at : "");
}

static bool has_word(struct bytes line, struct bytes word)
{
	while (line.len > 0)
		if (is_same_name(take_word(&line), word))
			return true;
	return false;
}

/* A line without the short name is about another machine, such as a blocked web1.tracker.example. */
static void add_hosts_names(struct host_name_list *list, struct bytes short_name, struct bytes hosts)
{
	while (hosts.len > 0) {
		struct bytes line = take_line(&hosts);

		(void)take_word(&line); /* the address */
		if (!has_word(line, short_name))
			continue;
		while (line.len > 0) {
			struct bytes domain = take_word(&line), label = take_until(&domain, ".");

			if (domain.len > 0 && is_same_name(label, short_name))
				add_name(list, short_name, domain);
		}
	}
}

/* As in the resolver, the last `domain` or `search` line counts. */
static struct bytes find_local_domain(struct bytes resolv_conf)
{
	struct bytes domain = BYTES_NONE;

	while (resolv_conf.len > 0) {
		struct bytes line = take_line(&resolv_conf), keyword = take_word(&line);

		if (bytes_eq(keyword, BYTES_LIT("search")) || bytes_eq(keyword, BYTES_LIT("domain")))
			domain = take_word(&line);
	}
	return domain;
}

void host_names_derive(const char *host_name, struct bytes hosts, struct bytes resolv_conf, struct host_name_list *ret)
{
	struct bytes domain = bytes_str(host_name), short_name = take_until(&domain, ".");

	ret->count = 0;
	if (short_name.len == 0)
		return;
	if (domain.len == 0)
		domain = find_local_domain(resolv_conf);
	add_name(ret, short_name, BYTES_NONE);
	if (domain.len > 0)
		add_name(ret, short_name, domain);
	add_hosts_names(ret, short_name, hosts);
}

/* ---- reading ---- */

static struct bytes read_file(const char *path, struct buf *text)
{
	return file_read(path, text, NULL) == 0 ? buf_bytes(text) : BYTES_NONE;
}

static void read_names(void *arg)
{
	struct buf hosts = BUF_WITH_MAX(FILE_BYTES_MAX), resolv_conf = BUF_WITH_MAX(FILE_BYTES_MAX);
	struct host_names *h = arg;
	struct utsname machine;

	host_names_derive(uname(&machine) == 0 ? machine.nodename : "", read_file("/etc/hosts", &hosts),
		read_file("/etc/resolv.conf", &resolv_conf), &h->next);
	buf_deinit(&hosts);
	buf_deinit(&resolv_conf);
}

static void on_names_read(void *arg)
{
	struct host_names *h = arg;

	h->is_reading = false;
	h->current = h->next;
	if (h->is_freed)
		free(h);
}

struct host_names *host_names_new(struct loop *l)
{
	struct host_names *h = xcalloc(1, sizeof(*h));

	h->loop = l;
	h->reread_at = loop_now(l);
	read_names(h);
	h->current = h->next;
	return h;
}

void host_names_free(struct host_names *h)
{
	if (h && h->is_reading)
		h->is_freed = true;
	else
		free(h);
}

bool host_names_match(struct host_names *h, const struct maddr_ip *at, struct bytes host)
{
	for (size_t i = 0; i < h->current.count; i++)
		if (host_is_named(at, h->current.names[i], host))
			return true;
	if (!h->is_reading && mono_reached(h->reread_at, loop_now(h->loop))) {
		h->is_reading = true;
		h->reread_at = mono_add_ms(loop_now(h->loop), REREAD_MS);
		thread_pool_run(h->loop, read_names, on_names_read, h);
	}
	return false;
}
