/* SPDX-License-Identifier: Apache-2.0 */
/* doctor: the machine: files and their modes, the kernel's clock and buffers, room on the disk. */
#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/timex.h>
#include <unistd.h>

#include "cli/diag/doctor.h"
#include "cli/local/node_paths.h"
#include "cli/local/secret.h"
#include "cli/local/system_key.h"
#include "config/file.h"
#include "config/key_access.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"

#define UDP_BUFFER_WANTED   7340032              /* what QUIC asks the kernel for (spec quic.md) */
#define DISK_BYTES_FAIL     (64ull * 1024 * 1024)  /* history stops soon */
#define DISK_BYTES_WARN     (512ull * 1024 * 1024)
/* The kernel adds 0.5 ms to its maximum error each second, until the NTP client resets it. With the longest poll
 * interval of systemd-timesyncd, 2,048 s, a healthy clock reaches 1 s. */
#define CLOCK_ERROR_US_WARN  2000000
#define CLOCK_ERROR_US_UNSET 16000000 /* where the kernel starts and stops counting */

static void look_at_config(struct doctor *d)
{
	struct config_report *r = xcalloc(1, sizeof(*r));
	int err = config_load(d->config_path, d->config, r);

	d->has_config = err == 0;
	if (err == P2P_ERR_NOT_FOUND)
		doctor_say(d, DOCTOR_FAIL, "config",
			"create a cluster: p2posctl init --cluster ID; or join one: p2posctl join STRING",
			"%s does not exist", d->config_path);
	else if (err == P2P_ERR_DENIED)
		doctor_say(d, DOCTOR_WARN, "config", "use sudo", "permission denied: cannot read %s", d->config_path);
	else if (err)
		doctor_say(d, DOCTOR_FAIL, "config", "show the errors: p2posctl config check", "%s: %s", d->config_path,
			config_first_error(r) ? config_first_error(r)->message : err_text(err));
	else if (r->warnings)
		doctor_say(d, DOCTOR_WARN, "config", "show the errors: p2posctl config check",
			"%s, %u warnings: %s", d->config_path,
			r->warnings, r->faults[0].message);
	else
		doctor_say(d, DOCTOR_OK, "config", NULL, "%s, 0 warnings", d->config_path);
	free(r);
}

/* Others may not write it, and where it may hold a secret not read it either. */
static void look_at_mode(struct doctor *d, const char *path, mode_t allowed, const char *name)
{
	struct stat st;
	char fix[1200];

	if (stat(path, &st) != 0) {
		if (errno == EACCES)
			doctor_say(d, DOCTOR_WARN, name, "use sudo", "permission denied: cannot access %s", path);
		return; /* what is not there is told of elsewhere */
	}
	snprintf(fix, sizeof(fix), "chmod %04o %s", (unsigned)allowed, path);
	if (st.st_mode & 07777 & ~allowed)
		doctor_say(d, DOCTOR_FAIL, name, fix, "%s has mode %04o, but must not be more permissive than %04o",
			path,
			(unsigned)(st.st_mode & 07777), (unsigned)allowed);
	else
		doctor_say(d, DOCTOR_OK, name, NULL, "%s, mode %04o", path, (unsigned)(st.st_mode & 07777));
}

/* The service's files belong to its user; one of another owner keeps it from starting. */
static void look_at_owner(struct doctor *d, const char *path)
{
	const struct passwd *user = getpwnam(PLACE_SERVICE_USER);
	struct stat st;
	char fix[1200];

	if (strcmp(d->data_dir, CLI_STATE_DEFAULT) != 0 || !user || stat(path, &st) != 0 || st.st_uid == user->pw_uid)
		return;
	snprintf(fix, sizeof(fix), "chown %s %s", PLACE_SERVICE_USER, path);
	doctor_say(d, DOCTOR_FAIL, "owner", fix, "%s is owned by uid %u, not by %s", path, (unsigned)st.st_uid,
		PLACE_SERVICE_USER);
}

/* Whether the key is a link or open to a group, in a way that p2posd accepts. */
static bool is_mounted_secret(const struct doctor *d, const char *key)
{
	struct key_access access;
	struct stat st, dir;

	if (lstat(key, &st) != 0 || !(st.st_mode & 077) || stat(d->data_dir, &dir) != 0)
		return false;
	key_access_check(key, geteuid() == 0 ? dir.st_uid : geteuid(), &access);
	return access.flaw == KEY_SAFE;
}

static void look_at_files(struct doctor *d)
{
	char *key = secret_path(d->data_dir, "node.key"), *db = secret_path(d->data_dir, "p2pos.db");

	look_at_mode(d, d->config_path, 0640, "config mode");
	if (is_mounted_secret(d, key)) {
		doctor_say(d, DOCTOR_OK, "node key", NULL, "%s, no other user can read or replace it", key);
	} else {
		look_at_mode(d, key, 0600, "node key");
		look_at_owner(d, key);
	}
	look_at_owner(d, db);
	free(key);
	free(db);
}

static void check_system_key(struct doctor *d)
{
	char fix[1200], *path;
	struct key_public key;
	struct place p;

	if (!d->has_config)
		return;
	place_init(&p, strcmp(d->data_dir, CLI_STATE_DEFAULT) == 0 ? NULL : d->data_dir);
	path = system_key_find_path(&p, d->config->cluster_id);
	snprintf(fix, sizeof(fix),
		"move it to offline storage, or encrypt it: p2posctl key convert @%s --to encrypted --in-place", path);
	if (system_key_is_plain(path, &key) && system_keys_has(&d->config->system_keys, &key))
		doctor_say(d, DOCTOR_WARN, "system key", fix,
			"%s is not encrypted, and anyone who reads it controls the cluster", path);
	free(path);
	place_deinit(&p);
}

/* STA_UNSYNC is ignored, because an NTP client leaves it set to keep the kernel from writing the hardware clock. */
static void look_at_clock(struct doctor *d)
{
	struct timex t = {0};

	if (adjtimex(&t) < 0)
		doctor_say(d, DOCTOR_WARN, "clock", NULL, "cannot read the clock status from the kernel: %s",
			strerror(errno));
	else if (t.maxerror >= CLOCK_ERROR_US_UNSET)
		doctor_say(d, DOCTOR_WARN, "clock", "timedatectl set-ntp true  (or install chrony)",
			"not synchronised by NTP; heartbeats tolerate 5 min of skew, but signing should be within 2 s");
	else if (t.maxerror > CLOCK_ERROR_US_WARN)
		doctor_say(d, DOCTOR_WARN, "clock", "chronyc tracking  (or timedatectl timesync-status)",
			"synchronised, but it may be off by %.1f s", (double)t.maxerror / 1e6);
	else
		doctor_say(d, DOCTOR_OK, "clock", NULL, "synchronised, maximum error %.3f s", (double)t.maxerror / 1e6);
}

static bool speaks_quic(const struct doctor *d)
{
	for (unsigned i = 0; d->has_config && i < d->config->net.transports.count; i++)
		if (d->config->net.transports.at[i] == NET_QUIC)
			return true;
	return !d->has_config;
}

static void look_at_udp(struct doctor *d)
{
	struct buf text = BUF_WITH_MAX(64);
	long long max = -1;

	if (!speaks_quic(d))
		return;
	if (file_read("/proc/sys/net/core/rmem_max", &text, NULL) == 0)
		max = number_first(buf_cstr(&text));
	buf_deinit(&text);
	if (max < 0)
		doctor_say(d, DOCTOR_WARN, "udp buffers", NULL, "net.core.rmem_max cannot be read");
	else if (max < UDP_BUFFER_WANTED)
		doctor_say(d, DOCTOR_WARN, "udp buffers",
			access("/usr/lib/sysctl.d/00-p2pos.conf", R_OK) == 0
				? "sysctl --system  (file /usr/lib/sysctl.d/00-p2pos.conf is installed)"
				: "sysctl -w net.core.rmem_max=7340032",
			"net.core.rmem_max is %lld, but %d is recommended for QUIC", max, UDP_BUFFER_WANTED);
	else
		doctor_say(d, DOCTOR_OK, "udp buffers", NULL, "net.core.rmem_max is %lld", max);
}

static void look_at_disk(struct doctor *d)
{
	struct statvfs fs;
	unsigned long long room;

	if (statvfs(d->data_dir, &fs) != 0) {
		doctor_say(d, errno == EACCES ? DOCTOR_WARN : DOCTOR_FAIL, "disk",
			errno == EACCES ? "use sudo" :
			"create a cluster: p2posctl init --cluster ID; or join one: p2posctl join STRING",
			"cannot access %s: %s", d->data_dir, strerror(errno));
		return;
	}
	room = (unsigned long long)fs.f_bavail * fs.f_frsize;
	if (fs.f_flag & ST_RDONLY)
		doctor_say(d, DOCTOR_FAIL, "disk", "remount it read-write",
			"the file system of %s is read-only", d->data_dir);
	else if (room < DISK_BYTES_FAIL)
		doctor_say(d, DOCTOR_FAIL, "disk", "free up disk space",
			"only %llu MiB free in %s: history cannot be recorded", room >> 20,
			d->data_dir);
	else
		doctor_say(d, room < DISK_BYTES_WARN ? DOCTOR_WARN : DOCTOR_OK, "disk",
			room < DISK_BYTES_WARN ? "free up disk space"
			: NULL, "%llu MiB free in %s", room >> 20, d->data_dir);
}

void doctor_look_at_machine(struct doctor *d)
{
	look_at_config(d);
	look_at_files(d);
	check_system_key(d);
	look_at_clock(d);
	look_at_udp(d);
	look_at_disk(d);
}
