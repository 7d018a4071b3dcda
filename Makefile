# SPDX-License-Identifier: Apache-2.0
# make                the programs, in build/
# make check          unit tests and simulator        make check-asan   the same under ASan+UBSan
# make check-e2e      clusters of real processes      make fuzz-smoke   every fuzz target for a moment
# make fuzz           every fuzz target for ten minutes; FUZZ_SECONDS=60 TARGETS="yamux ws": two for one
# make faults         the fault matrix, as a table    make mutants      mutation testing: lists the mutants that survive
# make planted        seeds bugs, each of which the simulator must find
# make lint           the rules of the tree           make bench        figures, as ratios of one run
# make release        what is published               make deb          Debian packages
# make web            the page of the Web Admin       make check-web    its types, rules and unit tests
# make demo           a temporary cluster of three nodes on loopback, without root; needs dnsmasq and socat
# make site           the manual with navigation and a search, in build/site; installs MkDocs there with pip
# make generated      the references and the web UI's types, from the tables in the source
# make format         formats the new C files, and the changed lines of the others
# make compile_commands.json   for clangd and other editors' tools
#
# BUILD=dir keeps the output of differently configured builds apart. ONLY="proto/base proto/yamux"
# selects the unit tests of those folders. SIMS="mixed leases" selects simulations, and WITHOUT_SIMS leaves some out.

# Searching the built-in rules for every source and header takes a second per call.
MAKEFLAGS += --no-builtin-rules

BUILD   ?= build
# The demo and the quick tests use a directory of this name, which is neither optimized nor hardened. It compiles in
# less than half the time.
ifeq ($(notdir $(BUILD)),quick)
OPT     ?= -O0
NGTCP2_OPT := -O0
endif
ifeq ($(origin CC),default)
CC      := gcc
endif
PREFIX  ?= /usr/local
PKG_CONFIG ?= pkg-config
DESTDIR ?=
# V=1 shows the commands.
Q       := $(if $(V),,@)
VERSION := $(shell cat VERSION)
# Of a checkout git knows it; what `git archive` made has it in the file.
REVISION := $(shell grep -v Format packaging/REVISION || git rev-parse --short HEAD 2>/dev/null || echo unknown)

PKGS        := libuv libsodium sqlite3 libcares jansson miniupnpc gnutls libsystemd
# GnuTLS and ngtcp2 come with proto/conn, by which p2posctl publishes straight to a node.
CLI_PKGS    := libsodium jansson smartcols zlib gnutls
SUPERVISOR_PKGS := libsodium jansson libmnl libnftnl libsystemd gnutls
# Only the headers are used. The library is loaded at run time, on the nodes that need it.
LOADED_PKGS := libpq

# The versions and licences of the libraries that are linked statically.
NOTICES :=
# A directory that packaging/portable/toolchain.py has written.
TOOLCHAIN :=
ifneq ($(TOOLCHAIN),)
override CC         := $(abspath $(TOOLCHAIN))/gcc
override PKG_CONFIG := $(abspath $(TOOLCHAIN))/pkg-config
NOTICES += $(TOOLCHAIN)/notice
endif

# An older ngtcp2 can be aborted by any peer (rule R-40). Then, or with NGTCP2=static, the release that
# packaging/ngtcp2.sh pins is built in NGTCP2_DIR and linked statically.
NGTCP2_MIN  := 1.11
NGTCP2_PKGS := libngtcp2 libngtcp2_crypto_gnutls
NGTCP2_DIR  ?= $(BUILD)/ngtcp2
NGTCP2      := $(shell $(PKG_CONFIG) --exists $(foreach p,$(NGTCP2_PKGS),'$(p) >= $(NGTCP2_MIN)') 2>/dev/null || echo static)
ifeq ($(NGTCP2),static)
NGTCP2_BUILT  := $(NGTCP2_DIR)/version
NOTICES       += $(NGTCP2_DIR)/notice
NGTCP2_CFLAGS := -isystem $(NGTCP2_DIR)/include
NGTCP2_LIBS   := $(NGTCP2_DIR)/lib/libngtcp2_crypto_gnutls.a $(NGTCP2_DIR)/lib/libngtcp2.a
else
PKGS     += $(NGTCP2_PKGS)
CLI_PKGS += $(NGTCP2_PKGS)
endif

# The database has STRICT tables, which an older SQLite would refuse only at run time.
MINIMUMS := gnutls >= 3.7.3, sqlite3 >= 3.37
ifneq ($(filter-out clean format units dist deb site site-tools web web-update check-web lint-web check-web-unit,$(or $(MAKECMDGOALS),all)),)
ifneq ($(shell $(PKG_CONFIG) --exists '$(MINIMUMS)' 2>/dev/null && echo yes),yes)
$(error the build needs the development files of $(MINIMUMS); see docs/reference/platforms.md)
endif
endif

# CI sets WERROR=1. Elsewhere, a new warning of another compiler or C library must not stop the build.
WARN     := -Wall -Wextra -Wshadow $(if $(WERROR),-Werror) -Wstrict-prototypes -Wmissing-prototypes -Wvla
# Ubuntu's compiler and package flags set a level of their own, and a second definition is an error.
FORTIFY  := $(if $(findstring _FORTIFY_SOURCE,$(CFLAGS)),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
HARDEN   := -fstack-protector-strong $(FORTIFY) -fPIE
OPT      ?= -O2 -g
SAN      ?=
ifneq ($(SAN)$(filter quick,$(notdir $(BUILD))),)
HARDEN   := -fPIE
endif
CFLAGS_  := -std=gnu11 $(OPT) $(WARN) $(HARDEN) $(SAN) -I. -I$(BUILD)/gen $(NGTCP2_CFLAGS) \
            -D_GNU_SOURCE -DP2POS_VERSION='"$(VERSION)"' $(shell $(PKG_CONFIG) --cflags $(PKGS) $(CLI_PKGS) $(SUPERVISOR_PKGS) $(LOADED_PKGS)) $(CFLAGS)
LDFLAGS_ := -pie -Wl,-z,relro,-z,now -Wl,--as-needed -Wl,--gc-sections $(SAN) $(LDFLAGS)
CFLAGS_  += -ffunction-sections -fdata-sections
# From GCC 15 on, {0} clears only the first member of a union, unless this option is given.
CFLAGS_  += $(shell $(CC) -fzero-init-padding-bits=all -E -x c /dev/null >/dev/null 2>&1 && echo -fzero-init-padding-bits=all)
# Hundreds of test programs are linked, and gold does that in half the time. It lacks some newer options. CI selects lld,
# which halves the time again, but cannot link what GCC's -flto writes.
TEST_LINKER ?= gold
FAST_LINKER := $(shell $(CC) $(LDFLAGS) -fuse-ld=$(TEST_LINKER) -Wl,--version >/dev/null 2>&1 && echo -fuse-ld=$(TEST_LINKER))
# Packed relocations make p2posd 100 kB smaller. They need glibc 2.36, which the linker does not check, so the portable
# build has none. A linker without them only warns.
PACK_FLAG   := -Wl,-z,pack-relative-relocs
PACK_RELOCS  = $(shell echo '_Static_assert(__GLIBC_PREREQ(2, 36), ""); int main(void) { return 0; }' | \
	$(CC) $(LDFLAGS_) -fPIE -include features.h $(PACK_FLAG),--fatal-warnings -x c -o /dev/null - 2>/dev/null && \
	echo $(PACK_FLAG))

# libunistring has no pkg-config file. libdl and libresolv are separate from libc before glibc 2.34.
LIBC_LIBS   := -lpthread -lm -ldl -lresolv
DAEMON_LIBS := $(NGTCP2_LIBS) $(shell $(PKG_CONFIG) --libs $(PKGS)) -lunistring $(LIBC_LIBS)
CLI_LIBS    := $(NGTCP2_LIBS) $(shell $(PKG_CONFIG) --libs $(CLI_PKGS)) -lunistring $(LIBC_LIBS)
SUPERVISOR_LIBS := $(shell $(PKG_CONFIG) --libs $(SUPERVISOR_PKGS)) -lunistring $(LIBC_LIBS)

LIB_DIRS := $(shell find proto config daemon cli -type d 2>/dev/null)
dir_src = $(foreach d,$(1),$(wildcard $(d)/*.c))

PROTO_DIRS  := $(filter proto/%,$(LIB_DIRS))
PROTO_SRC   := $(call dir_src,$(PROTO_DIRS))
CONFIG_SRC  := $(call dir_src,$(filter config,$(LIB_DIRS)))
DAEMON_SRC  := $(filter-out daemon/main.c,$(call dir_src,$(filter daemon daemon/%,$(LIB_DIRS))))
CLI_SRC     := $(filter-out %/main.c,$(call dir_src,$(filter cli cli/%,$(LIB_DIRS))))
ifdef ONLY
TEST_SRC    := $(foreach d,$(ONLY),$(wildcard tests/unit/$(d)/test_*.c))
else
TEST_SRC    := $(shell find tests/unit -name 'test_*.c' 2>/dev/null)
endif
TESTLIB_SRC := $(wildcard tests/lib/*.c)
SIM_SRC     := $(wildcard tests/sim/*.c)
SIMS        := $(filter-out $(WITHOUT_SIMS),$(basename $(notdir $(SIM_SRC))))
FUZZ_SRC    := $(wildcard tests/fuzz/fuzz_*.c)

obj = $(patsubst %.c,$(BUILD)/obj/%.o,$(1))
TEST_BIN := $(patsubst tests/unit/%.c,$(BUILD)/tests/%,$(TEST_SRC))
SIM_BIN  := $(addprefix $(BUILD)/sim/,$(SIMS))
SIM_LONG := %/scale %/liveness # which begin first
FUZZ_BIN := $(patsubst tests/fuzz/%.c,$(BUILD)/fuzz/%,$(FUZZ_SRC))
REPLAY_BIN := $(patsubst tests/fuzz/%.c,$(BUILD)/replay/%,$(FUZZ_SRC))

.PHONY: all check check-unit check-sim check-asan check-e2e fuzz-smoke lint format bench measure \
        install clean
all: $(NGTCP2_BUILT) $(BUILD)/p2posd $(BUILD)/p2posctl $(BUILD)/p2pos-supervisor $(BUILD)/p2pos-state

# The one thing that changes with each commit is compiled where it is shown.
$(BUILD)/gen/config/revision.h: LINE = P2POS_REVISION "$(REVISION)"
$(BUILD)/gen/config/revision.h: FORCE
	@mkdir -p $(@D)
	@grep -qsxF '#define $(LINE)' $@ || echo '#define $(LINE)' >$@
$(call obj,$(shell grep -rl --include='*.c' config/revision.h daemon cli)): $(BUILD)/gen/config/revision.h

# So does the version, which they get by the command line.
$(call obj,$(shell grep -rl --include='*.c' P2POS_VERSION proto config daemon cli tests)): VERSION

# `p2posctl help WORD` searches the common tasks of the manual.
$(BUILD)/gen/cli/tasks.inc: cli/tasks.awk docs/start/tasks.md docs/README.md
	$(Q)mkdir -p $(@D) && awk -f $^ >$@.new && mv $@.new $@
$(call obj,cli/help.c) lint-c compile_commands.json: $(BUILD)/gen/cli/tasks.inc

# The readers of the views follow from their structs and the schema (proto/view/README.md).
VIEWS := $(basename $(shell grep -l '^.VIEW_OF' proto/view/*.h))
$(BUILD)/gen/proto/view/%.inc: proto/view/readers.awk $(wildcard proto/rpc/results_*.c) proto/view/%.h
	$(Q)mkdir -p $(@D) && awk -f $^ >$@.new && mv $@.new $@
$(call obj,$(VIEWS:=.c)): $(BUILD)/obj/%.o: $(BUILD)/gen/%.inc
lint-c compile_commands.json: $(VIEWS:%=$(BUILD)/gen/%.inc)

# Signed times reach from the year 1 to 9999, also on 32-bit systems. No time_t leaves this file.
$(call obj,proto/base/rfc3339.c): CFLAGS_ += -D_TIME_BITS=64 -D_FILE_OFFSET_BITS=64

# Unit tests spend their time in the code under test, so optimizing them costs more than it saves.
$(BUILD)/obj/tests/unit/%.o: CFLAGS_ += -O0 -U_FORTIFY_SOURCE

$(NGTCP2_DIR)/version: packaging/ngtcp2.sh
	$(Q)NGTCP2_OPT="$(NGTCP2_OPT)" CC="$(CC)" PKG_CONFIG="$(PKG_CONFIG)" packaging/ngtcp2.sh $(@D)

# The other files compile while that library is being downloaded and built.
$(call obj,$(wildcard proto/quic/*.c tests/*/*.c) $(TEST_SRC)): $(NGTCP2_BUILT)

# Prints a line for every 50th file of the programs, and of the tests.
SOURCES_programs := $(call dir_src,$(LIB_DIRS))
SOURCES_tests    := $(TESTLIB_SRC) $(TEST_SRC) $(SIM_SRC) $(FUZZ_SRC)
show_progress = $(eval COMPILED_$(1) += x)$(if $(filter %00 %50,$(words $(COMPILED_$(1)))), \
	echo "compiling the $(1): $(words $(COMPILED_$(1))) of $(words $(SOURCES_$(1))) files")

$(BUILD)/obj/%.o: %.c
	@$(call show_progress,$(if $(filter tests/%,$<),tests,programs))
	$(Q)[ -d $(@D) ] || mkdir -p $(@D); $(CC) $(CFLAGS_) -MMD -MP -c -o $@ $<

$(BUILD)/libproto.a: $(call obj,$(PROTO_SRC))
$(BUILD)/libconfig.a: $(call obj,$(CONFIG_SRC))
$(BUILD)/libdaemon.a: $(call obj,$(DAEMON_SRC))
$(BUILD)/libcli.a: $(call obj,$(CLI_SRC))
$(BUILD)/libtest.a: $(call obj,$(TESTLIB_SRC))
$(BUILD)/%.a:
	@mkdir -p $(@D)
	@rm -f $@
	$(Q)ar rcs $@ $^

ARCHIVES := $(BUILD)/libdaemon.a $(BUILD)/libcli.a $(BUILD)/libconfig.a $(BUILD)/libproto.a

$(BUILD)/p2posd: $(BUILD)/obj/daemon/main.o $(BUILD)/libdaemon.a $(BUILD)/libconfig.a $(BUILD)/libproto.a
	$(Q)$(CC) $(LDFLAGS_) $(PACK_RELOCS) -o $@ $^ $(DAEMON_LIBS)
# For a test: p2posd without messages and services. It fails to link if anything else calls them.
CORE_SRC := $(filter-out daemon/features.c $(foreach d,messages service,daemon/$(d)/%),$(DAEMON_SRC))
$(BUILD)/p2posd-core: $(call obj,daemon/main.c tests/e2e/core_features.c $(CORE_SRC)) $(BUILD)/libconfig.a $(BUILD)/libproto.a
	$(Q)$(CC) $(LDFLAGS_) $(FAST_LINKER) -o $@ $^ $(DAEMON_LIBS)
$(BUILD)/p2posctl: $(BUILD)/obj/cli/main.o $(BUILD)/libcli.a $(BUILD)/libconfig.a $(BUILD)/libproto.a
	$(Q)$(CC) $(LDFLAGS_) -o $@ $^ $(CLI_LIBS)
$(BUILD)/p2pos-supervisor: $(BUILD)/obj/cli/supervisor/main.o $(BUILD)/libcli.a $(BUILD)/libconfig.a $(BUILD)/libproto.a
	$(Q)$(CC) $(LDFLAGS_) -o $@ $^ $(SUPERVISOR_LIBS)
$(BUILD)/p2pos-state: $(BUILD)/obj/cli/state/main.o $(BUILD)/libcli.a $(BUILD)/libproto.a
	$(Q)$(CC) $(LDFLAGS_) -o $@ $^ $(SUPERVISOR_LIBS)

.PHONY: demo
demo:
	@$(MAKE) --no-print-directory BUILD=$(BUILD)/quick all
	$(Q)packaging/demo.sh $(BUILD)/quick

include $(addprefix packaging/make/,test.mk lint.mk install.mk release.mk web.mk)

clean:
	rm -rf $(BUILD)

-include $(shell find $(BUILD)/obj -name '*.d' 2>/dev/null)
.SECONDARY:
