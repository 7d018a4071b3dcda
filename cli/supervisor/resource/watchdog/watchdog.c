/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/watchdog/watchdog.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "cli/supervisor/resource/resource.h"
#include "proto/base/mem.h"
#include "proto/lease/wire.h"

#define RETRY_NS     (2 * NS_PER_SEC) /* of opening the device, and of disarming it */
#define FEED_NS      (500 * NS_PER_MS)
#define FEED_SOON_NS (50 * NS_PER_MS) /* once the reset is less than SOON_NS away */
#define SOON_NS      (1600 * NS_PER_MS)
#define SHORTEST_MAX ((int)((lease_longest_margin_ms(LEASE_TERM_MS_MAX) - 2 * WATCHDOG_SLACK_MS) / 1000))

#define ATTRIBUTE_SIZE  40
#define QEMU_PCI_VENDOR "0x1af4"

struct watchdog {
	struct resource r;
	const struct resource_context *context;
	char *path;
	char name[NAME_MAX + 1]; /* in /sys/class/watchdog */
	int device;              /* -1 unless it is usable */
	int original_timeout, timeout;
	uint64_t timeouts;
	bool is_armed;
	int64_t kill_at, reset_at;
};

int watchdog_choose_timeout(uint64_t timeouts, int64_t left_ns)
{
	int64_t longest = (left_ns - WATCHDOG_SLACK_MS * NS_PER_MS) / (2 * NS_PER_SEC);

	for (int t = longest < WATCHDOG_TIMEOUT_MAX ? (int)longest : WATCHDOG_TIMEOUT_MAX; t > 0; t--)
		if (timeouts >> t & 1)
			return t;
	return 0;
}

int watchdog_shorten_timeout(uint64_t timeouts, int64_t left_ns, int timeout, int64_t reset_in_ns)
{
	int t = watchdog_choose_timeout(timeouts, left_ns);

	if (reset_in_ns + timeout * NS_PER_SEC <= left_ns)
		return 0;
	if (t)
		return t;
	t = __builtin_ctzll(timeouts);
	return t * NS_PER_SEC < reset_in_ns ? t : 0; /* setting it restarts the timer, which must not delay the reset */
}

/* With the shortest timeout T, the reset comes T before the deadline. That must be within the stop margin. A renewal
 * must leave 2 T even if it is slow, or the timer could not be restarted. */
static int find_longest_usable_timeout(const struct resource_context *c)
{
	int64_t by_margin_ms = c->margin_ms - 2 * WATCHDOG_SLACK_MS, by_term_ms = c->term_ms / 3;

	return (int)((by_margin_ms < by_term_ms ? by_margin_ms : by_term_ms) / 1000);
}

/* ---- the device ---- */

/* Returns the first line of the attribute, which is empty if it cannot be read. */
static const char *read_attribute(const struct watchdog *w, const char *attribute, char ret[ATTRIBUTE_SIZE])
{
	char path[PATH_MAX];
	int fd;

	memset(ret, 0, ATTRIBUTE_SIZE);
	(void)snprintf(path, sizeof(path), "/sys/class/watchdog/%s/%s", w->name, attribute);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return ret;
	if (read(fd, ret, ATTRIBUTE_SIZE - 1) > 0)
		ret[strcspn(ret, "\n")] = '\0';
	close(fd);
	return ret;
}

/* QEMU resets a q35 machine when the TCO timer runs out for the second time, or never with ICH9-LPC.noreboot, which
 * the driver does not notice. No choice of timeouts allows for that. */
static bool is_emulated_tco(const struct watchdog *w)
{
	char text[ATTRIBUTE_SIZE];

	if (strcmp(read_attribute(w, "identity", text), "iTCO_wdt") != 0)
		return false;
	return strcmp(read_attribute(w, "device/../subsystem_vendor", text), QEMU_PCI_VENDOR) == 0;
}

static bool set_option(const struct watchdog *w, int option)
{
	return ioctl(w->device, WDIOC_SETOPTIONS, &option) == 0;
}

/* This also restarts the timer. Returns false unless the device takes the timeout exactly. */
static bool set_timeout(const struct watchdog *w, int seconds)
{
	int actual = seconds;

	return ioctl(w->device, WDIOC_SETTIMEOUT, &actual) == 0 && actual == seconds;
}

static void close_device(struct watchdog *w)
{
	if (w->device >= 0)
		close(w->device);
	w->device = -1;
}

/* Opening a watchdog arms it, so these are checked first. */
static bool is_safe_to_open(struct watchdog *w)
{
	char text[ATTRIBUTE_SIZE];
	char nowayout = read_attribute(w, "nowayout", text)[0];

	if (!nowayout)
		resource_format(w->r.reason,
			"not a watchdog, or the kernel does not describe it in /sys/class/watchdog/%s", w->name);
	else if (nowayout != '0')
		resource_format(w->r.reason, "the driver has nowayout set, so the watchdog could never be disarmed");
	else if (strcmp(read_attribute(w, "state", text), "inactive") != 0)
		resource_format(w->r.reason,
			"the device is armed by another program, or by a supervisor that was killed");
	else
		return true;
	return false;
}

static bool probe_device(struct watchdog *w)
{
	struct watchdog_info info = {0};
	int shortest = 0;

	/* The kernel remembers a "V" (the magic close) that an earlier user wrote to the disabled device, and would
	 * disarm the device when this process is killed. Any other write clears that. */
	if (!set_option(w, WDIOS_DISABLECARD) || write(w->device, "\n", 1) != 1 ||
		ioctl(w->device, WDIOC_GETSUPPORT, &info) || ioctl(w->device, WDIOC_GETTIMEOUT, &w->original_timeout)) {
		resource_format(w->r.reason, "cannot control the device: %s", strerror(errno));
		(void)!write(w->device, "V", 1); /* in case it is still armed */
		return false;
	}
	if (!(info.options & WDIOF_MAGICCLOSE) || (info.options & WDIOF_ALARMONLY)) {
		resource_format(w->r.reason, "the device would not reset the machine after the supervisor is killed");
		return false;
	}
	w->timeouts = 0;
	for (int t = WATCHDOG_TIMEOUT_MAX; t > 0; t--)
		if (set_timeout(w, t)) {
			w->timeouts |= UINT64_C(1) << t;
			shortest = t;
		}
	(void)set_timeout(w, w->original_timeout);
	if (!shortest)
		resource_format(w->r.reason, "the device accepts no timeout from 1 to %d s", WATCHDOG_TIMEOUT_MAX);
	else if (shortest > SHORTEST_MAX)
		resource_format(w->r.reason,
			"the device's shortest timeout is %d s, and at most %d s fit in a stop margin", shortest,
			SHORTEST_MAX);
	else if (shortest > find_longest_usable_timeout(w->context))
		resource_format(w->r.reason,
			"the device's shortest timeout is %d s, which needs --stop-margin %ds and --term %ds",
			shortest, shortest + 1, 3 * shortest);
	else
		return true;
	return false;
}

static void open_device(struct watchdog *w)
{
	assert(!w->is_armed); /* the probe disarms the device */
	w->r.is_ready = false;
	w->r.wakeup = process_now() + RETRY_NS;
	if (!is_safe_to_open(w))
		return;
	w->device = open(w->path, O_WRONLY | O_CLOEXEC);
	if (w->device < 0) {
		resource_format(w->r.reason, "cannot open the device: %s",
			errno == EBUSY ? "another program or service uses it" : strerror(errno));
		return;
	}
	w->r.wakeup = INT64_MAX; /* what the probe finds does not change */
	w->r.is_ready = probe_device(w);
	if (w->r.is_ready)
		w->r.reason[0] = '\0';
	else
		close_device(w);
}

/* ---- while the lease is held ---- */

static void fail(struct watchdog *w, const char *what)
{
	if (w->r.state != RESOURCE_RUNNING)
		return;
	w->r.state = RESOURCE_FAILED;
	resource_format(w->r.reason, "%s", what);
}

static void restart_timer(struct watchdog *w, int timeout, int64_t now)
{
	if (!set_timeout(w, timeout)) {
		fail(w, "the device refused a timeout that it accepted before");
		return;
	}
	w->timeout = timeout;
	w->reset_at = now + timeout * NS_PER_SEC;
}

static void feed(struct watchdog *w)
{
	int64_t now = process_now(), last_chance;
	int timeout = watchdog_choose_timeout(w->timeouts, w->kill_at - now);

	if (timeout) /* the death of this process restarts the timer once more */
		assert(now + 2 * NS_PER_SEC * timeout <= w->kill_at);
	if (timeout && now + timeout * NS_PER_SEC > w->reset_at)
		restart_timer(w, timeout, now);
	w->r.wakeup = now + (w->reset_at - now < SOON_NS ? FEED_SOON_NS : FEED_NS);
	last_chance = w->kill_at - WATCHDOG_SLACK_MS * NS_PER_MS - 2 * NS_PER_SEC * timeout - FEED_SOON_NS;
	if (timeout && last_chance > now && last_chance < w->r.wakeup)
		w->r.wakeup = last_chance;
}

static void start(struct resource *r, uint64_t token, struct process_deadlines d)
{
	struct watchdog *w = (struct watchdog *)r;

	(void)token;
	assert(!w->is_armed);
	r->state = RESOURCE_FAILED;
	if (w->device < 0)
		return;
	r->state = RESOURCE_RUNNING;
	w->kill_at = d.kill_at;
	w->reset_at = 0;
	feed(w);
	if (!w->reset_at) {
		fail(w, "too little of the term is left to arm the watchdog");
		return;
	}
	w->is_armed = true;
	if (!set_option(w, WDIOS_ENABLECARD))
		fail(w, "the device cannot be armed");
	else if (process_now() >= w->reset_at) /* enabling started the timer, later than it was computed for */
		fail(w, "the supervisor was paused while it armed the watchdog");
}

static void set_deadlines(struct resource *r, struct process_deadlines d)
{
	struct watchdog *w = (struct watchdog *)r;
	int64_t now = process_now();
	int shorter;

	w->kill_at = d.kill_at;
	if (!w->is_armed)
		return;
	shorter = watchdog_shorten_timeout(w->timeouts, w->kill_at - now, w->timeout, w->reset_at - now);
	if (shorter)
		restart_timer(w, shorter, now);
	feed(w);
}

static void stop(struct resource *r)
{
	struct watchdog *w = (struct watchdog *)r;

	if (w->is_armed && !set_option(w, WDIOS_DISABLECARD)) {
		r->state = RESOURCE_STUCK;
		resource_format(r->reason, "cannot disarm the device: %s", strerror(errno));
		feed(w);
		return;
	}
	w->is_armed = false;
	r->state = RESOURCE_STOPPED;
	if (w->device >= 0) {
		(void)set_timeout(w, w->original_timeout);
		r->wakeup = INT64_MAX;
	}
}

static void step(struct resource *r)
{
	struct watchdog *w = (struct watchdog *)r;

	if (process_now() < r->wakeup)
		return;
	if (r->state == RESOURCE_STUCK)
		stop(r);
	else if (w->is_armed)
		feed(w);
	else if (w->device < 0)
		open_device(w);
	else
		r->wakeup = INT64_MAX;
}

static bool claim(struct resource *r, struct resource_error *ret)
{
	(void)ret;
	open_device((struct watchdog *)r);
	return true;
}

/* An armed device stays armed. */
static void free_watchdog(struct resource *r)
{
	struct watchdog *w = (struct watchdog *)r;

	close_device(w);
	free(w->path);
	free(w);
}

struct resource *watchdog_new(const struct resource_context *context, const char *argument, struct resource_error *ret)
{
	static const struct resource_ops ops = {claim, start, set_deadlines, stop, step, .free = free_watchdog};
	char path[PATH_MAX];
	const char *name;
	struct watchdog *w;

	if (find_longest_usable_timeout(context) < 1) {
		resource_refuse(ret, CLI_USAGE,
			"--watchdog needs a --stop-margin of at least 1500ms and a --term of at least 3s");
		return NULL;
	}
	if (!realpath(argument, path) || access(path, W_OK) != 0) {
		resource_refuse(ret, errno == EACCES ? CLI_NOPERM : CLI_NOINPUT, "--watchdog %s: %s", argument,
			strerror(errno));
		return NULL;
	}
	w = xcalloc(1, sizeof(*w));
	w->r = (struct resource){.ops = &ops, .fd = -1, .wakeup = INT64_MAX};
	resource_format(w->r.label, "watchdog %s", argument);
	w->context = context;
	w->path = xstrdup(path);
	w->device = -1;
	name = strrchr(path, '/') + 1;
	(void)snprintf(w->name, sizeof(w->name), "%.255s", strcmp(name, "watchdog") == 0 ? "watchdog0" : name);
	if (is_emulated_tco(w))
		resource_format(w->r.risk, "QEMU's iTCO_wdt resets the machine late or never; "
					   "give the virtual machine an i6300esb watchdog, and name that device");
	return &w->r;
}
