/* SPDX-License-Identifier: Apache-2.0 */
/* web: loads the page, listens on loopback, prints the URL and runs the server (cli/web/server.h). */
#include <arpa/inet.h>
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/local/secret.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "cli/web/server.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

#define PAGE_BYTES_MAX (4u * 1024 * 1024) /* far above the size of the real page */
#define PATH_SIZE      4096
#define TOKEN_FILE_MAX 256  /* bytes; a longer file holds no token */
#define READ_ONLY_PORT 4180 /* a permanent URL needs a fixed port */
#define BACKLOG        64   /* a browser opens six connections */

/* The directory is relative to p2posctl, because one build is installed under any prefix. */
static int read_page(struct cli *c, struct buf *out)
{
	const char *dir = getenv("P2POS_WEB_DIR");
	char self[PATH_SIZE] = "", path[PATH_SIZE + 64];

	if (dir) {
		(void)snprintf(path, sizeof(path), "%s/index.html", dir);
	} else if (readlink("/proc/self/exe", self, sizeof(self) - 1) > 0) {
		dir = dirname(self);
		(void)snprintf(path, sizeof(path), "%s/../%s/index.html", dir,
			strcmp(strrchr(dir, '/'), "/build") == 0 ? "web/built" : "share/p2pos/web");
	} else {
		return out_fail(c, CLI_SOFTWARE, NULL, "cannot find the path of p2posctl: %s", strerror(errno));
	}
	if (file_read(path, out, NULL) == 0)
		return 0;
	return out_fail(c, CLI_NOINPUT, "set P2POS_WEB_DIR to the directory that contains index.html",
		"the web UI is not installed (%s not found)", path);
}

static int read_port(struct cli *c, uint16_t *ret)
{
	const char *text = cli_value(c, "port");
	uint64_t port = cli_given(c, "read-only") ? READ_ONLY_PORT : 0;

	if (text && (!number_parse(bytes_str(text), UINT16_MAX, &port) || port == 0))
		return out_fail(c, CLI_USAGE, "use a port from 1 to 65535, such as --port 4180",
			"--port: '%s' is not a valid port", text);
	*ret = (uint16_t)port;
	return 0;
}

/* Listens only on loopback. Port 0 selects any free port. */
static int listen_at(struct cli *c, uint16_t *port, int *ret)
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(*port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
	socklen_t size = sizeof(a);
	const int on = 1;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if (fd < 0 || bind(fd, (struct sockaddr *)&a, size) || listen(fd, BACKLOG) ||
		getsockname(fd, (struct sockaddr *)&a, &size)) {
		int e = errno;

		if (fd >= 0)
			close(fd);
		if (cli_given(c, "read-only"))
			return out_fail(c, CLI_UNAVAILABLE, NULL, "--port: cannot listen on port %u: %s", *port,
				strerror(e));
		return out_fail(c, CLI_UNAVAILABLE, "leave out the option to use any free port",
			"cannot listen on port %u: %s", *port, strerror(e));
	}
	*port = ntohs(a.sin_port);
	*ret = fd;
	return 0;
}

static void print_address(struct cli *c, json_t *r)
{
	struct utsname u;

	(void)uname(&u);
	printf("%s\n\n%s Press Ctrl-C to stop the server.\nTo use a "
		"browser on another machine, first run there:  ssh -L %lld:127.0.0.1:%lld %s\n",
		out_text(r, "address"),
		cli_given(c, "read-only") ? "This URL is read-only and stays valid after a restart."
					  : "This URL works once, in one browser on this machine.",
		out_number(r, "port"), out_number(r, "port"), u.nodename);
}

/* Reads the token from `path`. If that file does not exist, creates it with a random token. */
static int load_token(struct cli *c, const char *path, struct ui_access *ret)
{
	struct buf text = BUF_SECRET(TOKEN_FILE_MAX);
	struct file_info info = {0};
	int err = file_read(path, &text, &info), code = 0;
	struct ui_access fresh;

	if (err == P2P_ERR_NOT_FOUND) {
		ui_access_init(&fresh, c->rng);
		code = secret_create_line(c, path, fresh.key);
		err = ui_access_init_read_only(ret, bytes_str(fresh.key));
		ui_access_deinit(&fresh);
	} else if (!err) {
		err = ui_access_init_read_only(ret, text_trim(buf_bytes(&text)));
	}
	buf_deinit(&text);
	if (err == P2P_ERR_INVALID || err == P2P_ERR_TOO_LARGE)
		return out_fail(c, CLI_DATAERR, NULL, "--read-only: %s does not contain a token of 32 hex digits", path);
	if (!err && (info.mode & S_IROTH))
		out_note(c, "warning: every user of this machine can read the token in %s", path);
	return err ? out_fail(c, CLI_NOINPUT, NULL, "--read-only: cannot read %s: %s", path, err_text(err)) : code;
}

static int serve(struct cli *c, int listener, uint16_t port, struct bytes page)
{
	const char *token_file = cli_value(c, "read-only");
	struct ui_access ui = {0};
	json_t *r;
	int code = 0;

	if (token_file)
		code = load_token(c, token_file, &ui);
	else
		ui_access_init(&ui, c->rng);
	if (!code) {
		r = json_pack("{s:o, s:i}", "address",
			json_sprintf("http://127.0.0.1:%u/%s%s", port, token_file ? "?token=" : "#",
				token_file ? ui.key : ui.secret),
			"port", port);
		code = out_line(c, r, print_address) ? web_serve(c, listener, page, &ui) : CLI_OK;
		json_decref(r);
	}
	ui_access_deinit(&ui);
	return code;
}

int cmd_web(struct cli *c)
{
	struct buf page = BUF_WITH_MAX(PAGE_BYTES_MAX);
	uint16_t port = 0;
	int listener = -1, code = read_port(c, &port);
	json_t *hello;

	/* This call reports problems with the control socket in the same way as any other command. */
	if (!code)
		code = rpc_call(c, "rpc.hello", NULL, 0, &hello);
	if (!code) {
		json_decref(hello);
		code = read_page(c, &page);
	}
	if (!code)
		code = listen_at(c, &port, &listener);
	if (!code)
		code = serve(c, listener, port, buf_bytes(&page));
	if (listener >= 0)
		close(listener);
	buf_deinit(&page);
	return code;
}
