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

PKGS        := libuv libsodium sqlite3 libcares jansson miniupnpc gnutls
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
SUPERVISOR_LIBS := $(shell $(PKG_CONFIG) --libs $(SUPERVISOR_PKGS)) $(LIBC_LIBS)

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
CORE_SRC := $(filter-out daemon/features.c $(foreach d,messages service,daemon/$(d)/% daemon/api/$(d)/%),$(DAEMON_SRC))
$(BUILD)/p2posd-core: $(call obj,daemon/main.c tests/e2e/core_features.c $(CORE_SRC)) $(BUILD)/libconfig.a $(BUILD)/libproto.a
	$(Q)$(CC) $(LDFLAGS_) $(FAST_LINKER) -o $@ $^ $(DAEMON_LIBS)
$(BUILD)/p2posctl: $(BUILD)/obj/cli/main.o $(BUILD)/libcli.a $(BUILD)/libconfig.a $(BUILD)/libproto.a
	$(Q)$(CC) $(LDFLAGS_) -o $@ $^ $(CLI_LIBS)
$(BUILD)/p2pos-supervisor: $(BUILD)/obj/cli/supervisor/main.o $(BUILD)/libcli.a $(BUILD)/libconfig.a $(BUILD)/libproto.a
	$(Q)$(CC) $(LDFLAGS_) -o $@ $^ $(SUPERVISOR_LIBS)
$(BUILD)/p2pos-state: $(BUILD)/obj/cli/state/main.o $(BUILD)/libcli.a $(BUILD)/libproto.a
	$(Q)$(CC) $(LDFLAGS_) -o $@ $^ $(CLI_LIBS)

# A test program sees everything; the linker takes what it calls.
TEST_LIBS := $(FAST_LINKER) $(DAEMON_LIBS) $(CLI_LIBS) $(SUPERVISOR_LIBS) -lcmocka
$(BUILD)/tests/%: $(BUILD)/obj/tests/unit/%.o $(BUILD)/libtest.a $(ARCHIVES)
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS_) -o $@ $< -Wl,--start-group $(BUILD)/libtest.a $(ARCHIVES) -Wl,--end-group $(TEST_LIBS)
# Signatures can be made cheap in simulations (tests/lib/cheap_keys.h).
SIM_WRAP := -Wl,--wrap=crypto_sign_detached,--wrap=crypto_sign_verify_detached
$(BUILD)/sim/%: $(BUILD)/obj/tests/sim/%.o $(BUILD)/libtest.a $(BUILD)/libproto.a
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS_) $(SIM_WRAP) -o $@ $< -Wl,--start-group $(BUILD)/libtest.a $(BUILD)/libproto.a -Wl,--end-group $(TEST_LIBS)

SIM_ORDER := $(filter $(SIM_LONG),$(SIM_BIN)) $(filter-out $(SIM_LONG),$(SIM_BIN))
check: $(SIM_BIN) $(TEST_BIN)
	@tests/lib/run-programs "$(BUILD)/tests" $(SIM_ORDER) $(TEST_BIN)
check-unit: $(TEST_BIN)
	@tests/lib/run-programs "$(BUILD)/tests" $(TEST_BIN)
check-sim: $(SIM_BIN)
	@tests/lib/run-programs "$(BUILD)/sim" $(SIM_ORDER)
# The simulations of large clusters take most of the time.
SIM_LARGE := %/crowd %/liveness %/neighbours %/scale %/topology
check-sim-small: $(filter-out $(SIM_LARGE),$(SIM_BIN))
# Each of these takes a few seconds at most, also without optimization.
SIM_SHORT := bootstrap chains equivocation messages partition postgres restart revoke rolling services
check-sim-short: $(addprefix $(BUILD)/sim/,$(SIM_SHORT))
check-sim-small check-sim-short:
	@tests/lib/run-programs "$(BUILD)/sim" $^
.PHONY: check-sim-small check-sim-short
# -g1 is enough for stack traces with line numbers. A program without relocations and with one copy of the sanitizer
# runtime starts and ends faster; Clang links the runtime statically by default.
ASAN_LINK  := -no-pie $(if $(findstring clang,$(CC)),,$(FAST_LINKER) -static-libasan -static-libubsan)
ASAN_BUILD := BUILD=$(BUILD)/asan NGTCP2_DIR=$(NGTCP2_DIR) OPT="-O1 -g1" LDFLAGS="$(ASAN_LINK) $(LDFLAGS)" \
	SAN="-fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer"
check-asan check-asan-unit check-asan-sim check-asan-sim-small check-asan-corpus:
	$(MAKE) $(ASAN_BUILD) $(subst -asan,,$@)

# The whole program under the sanitizers; for clusters of real processes.
asan-programs:
	$(MAKE) $(ASAN_BUILD) all $(BUILD)/asan/p2posd-core
.PHONY: asan-programs check-asan-unit check-asan-sim check-asan-sim-small check-asan-corpus

# Of the unit tests and the simulator, and what they are linked with.
mutants: $(filter $(addprefix $(BUILD)/tests/proto/,cluster/% diagnose/% lease/% liveness/% membership/% mesh/% \
	messages/% p2pos/% service/%),$(TEST_BIN)) $(SIM_BIN)
	@nice python3 tests/mutants.py $(MUTANTS)
mutants: MUTANT_SAN := -fsanitize=address,undefined -fno-sanitize-recover=all
mutants: export COMPILE = $(CC) $(CFLAGS_) -O1 $(MUTANT_SAN)
mutants: export LINK = $(LDFLAGS_) $(MUTANT_SAN) $(SIM_WRAP) -Wl,--start-group $(BUILD)/libtest.a $(ARCHIVES) -Wl,--end-group $(TEST_LIBS)
# Rules that are broken on purpose, which the simulator must find.
planted: $(BUILD)/sim/forecast $(BUILD)/sim/mixed $(BUILD)/sim/postgres $(BUILD)/sim/long_lived_cluster
	@python3 tests/mutants.py --planted $(MUTANTS)
planted: export COMPILE = $(CC) $(CFLAGS_)
planted: export LINK = $(LDFLAGS_) $(SIM_WRAP) -Wl,--start-group $(BUILD)/libtest.a $(BUILD)/libproto.a -Wl,--end-group $(TEST_LIBS)
.PHONY: mutants planted

build/linearizable: $(wildcard tests/linearizable/*)
	$(Q)cd tests/linearizable && go build -buildvcs=false -o $(abspath $@) .

# Preloaded into nodes by the end-to-end tests; never built with sanitizers. Parallel tests may build it at the same
# time, so it is renamed into place and nobody loads a partial file.
$(BUILD)/libfault.so: tests/e2e/fault.c tests/e2e/fault_watchdog.c
	@mkdir -p $(@D)
	$(Q)$(CC) -std=gnu11 -D_GNU_SOURCE -O2 -g $(WARN) -fPIC -shared -o $@.$$$$ $^ && mv $@.$$$$ $@

$(BUILD)/libnomem.so: tests/faults/nomem.c
	@mkdir -p $(@D)
	$(Q)$(CC) -std=gnu11 -D_GNU_SOURCE -O2 -g $(WARN) -fPIC -shared -o $@ $<

# The fault matrix as a table; FM="17 20" for single rows.
faults: all
	@P2POS_BUILD=$(abspath $(BUILD)) python3 tests/faults/run.py $(FM)
.PHONY: faults

check-e2e: all $(BUILD)/libfault.so $(BUILD)/p2posd-core
	P2POS_BUILD=$(abspath $(BUILD)) tests/lib/clean-env python3 tests/e2e/run.py

# libFuzzer comes with clang; objects are built apart because they carry its instrumentation.
FUZZ_FLAGS := -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer
fuzz-build:
	$(MAKE) BUILD=$(BUILD)/fuzzing NGTCP2_DIR=$(NGTCP2_DIR) CC=clang OPT="-O1 -g1" SAN="$(FUZZ_FLAGS)" fuzz-programs
fuzz-programs: $(FUZZ_BIN)
# Parsers of the programs themselves that stand alone.
$(BUILD)/fuzz/fuzz_dns_txt: $(BUILD)/obj/daemon/io/dns_txt.o
$(BUILD)/fuzz/fuzz_tar: $(BUILD)/obj/cli/local/tar.o
$(BUILD)/fuzz/fuzz_tar: private DAEMON_LIBS += -lz
$(BUILD)/fuzz/fuzz_core: $(patsubst %,$(BUILD)/obj/tests/lib/%.o,core_rig people p2ptest)
$(BUILD)/fuzz/fuzz_core: private DAEMON_LIBS += -lcmocka
$(BUILD)/fuzz/%: $(BUILD)/obj/tests/fuzz/%.o $(BUILD)/libconfig.a $(BUILD)/libproto.a
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS_) -fsanitize=fuzzer -o $@ $(filter %.o,$^) $(filter %.a,$^) $(DAEMON_LIBS)
# The same targets without libFuzzer: they replay their corpus, with any compiler and the objects of the normal build.
$(BUILD)/replay/%: $(call obj,tests/fuzz/%.c tests/fuzz/replay.c) $(BUILD)/libtest.a $(ARCHIVES)
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS_) -o $@ $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(TEST_LIBS)
check-corpus: $(REPLAY_BIN)
	@tests/lib/run-programs "$(BUILD)/replay" $(REPLAY_BIN)
.PHONY: fuzz fuzz-build fuzz-programs check-corpus
fuzz-smoke: fuzz-build
	tests/fuzz/smoke $(BUILD)/fuzzing/fuzz
# What it finds is kept from run to run.
fuzz: fuzz-build
	FUZZ_KEEP=$(BUILD)/fuzzing/corpus FUZZ_RUNS=-1 FUZZ_SECONDS=$${FUZZ_SECONDS:-600} FUZZ_SEED=0 \
		tests/fuzz/smoke $(BUILD)/fuzzing/fuzz $(TARGETS)

$(BUILD)/tables: $(BUILD)/obj/tests/lint/tables.o $(BUILD)/libproto.a
	$(Q)$(CC) $(LDFLAGS_) -o $@ $^ $(CLI_LIBS)
generated: $(BUILD)/p2posctl $(BUILD)/tables
	$(Q)$(BUILD)/p2posctl help --reference >docs/reference/p2posctl.md
	$(Q)python3 tests/lint/generate.py $(BUILD)/tables
.PHONY: generated

lint: lint-quick lint-new
lint-quick: $(BUILD)/p2posctl $(BUILD)/tables
	tests/lint/arrows.sh
	tests/lint/headers.sh "$(CC) $(NGTCP2_CFLAGS)"
	tests/lint/words.sh
	tests/lint/docs.sh $(BUILD)/p2posctl
	python3 tests/lint/generate.py --check $(BUILD)/tables
	python3 tests/lint/cites.py
	python3 tests/lint/bounds.py
	COMPILE= LINK= python3 tests/mutants.py --planted-apply
# The files that tests/lint/exempt.txt does not list.
lint-new: lint-python lint-format lint-c
lint-format:
	@python3 tests/lint/format.py --check
lint-python:
	@files=$$(tests/lint/newer.sh '*.py') && tests/lint/python.sh $$files
lint-c: export TIDY_FLAGS = $(subst ',,$(filter-out -fzero-init-%,$(CFLAGS_)))
lint-c: $(BUILD)/gen/config/revision.h $(NGTCP2_BUILT)
ifeq ($(shell command -v clang-tidy),)
	@echo "skipped clang-tidy: it is not installed"
else
	@files=$$(tests/lint/newer.sh '*.c') && echo "$$files" | xargs -n 12 -P "$$(nproc)" tests/lint/tidy.sh && \
		echo "clang-tidy: new files are clean ($$(echo "$$files" | wc -l))"
endif
.PHONY: lint-quick lint-new lint-c lint-format lint-python

# Costs of the pure code as ratios of one run, and p2posd beside go- and rust-libp2p, some four minutes; what
# whole nodes take, of real processes.
BENCH_SRC := $(wildcard tests/bench/*.c)
$(BUILD)/bench: $(call obj,$(BENCH_SRC)) $(BUILD)/libtest.a $(ARCHIVES)
	$(Q)$(CC) $(LDFLAGS_) -o $@ $(call obj,$(BENCH_SRC)) -Wl,--start-group $(BUILD)/libtest.a $(ARCHIVES) \
		-Wl,--end-group $(TEST_LIBS)
bench: $(BUILD)/bench all
	@$(BUILD)/bench
	@tests/interop/run --bench || echo "bench: goes on with the peers that are there"
	@P2POS_BUILD=$(abspath $(BUILD)) python3 tests/bench/peers.py
measure: all
	@P2POS_BUILD=$(abspath $(BUILD)) python3 tests/bench/measure.py
	@P2POS_BUILD=$(abspath $(BUILD)) python3 tests/bench/members.py

.PHONY: demo
demo:
	@$(MAKE) --no-print-directory BUILD=$(BUILD)/quick all
	$(Q)packaging/demo.sh $(BUILD)/quick

format:
	@python3 tests/lint/format.py

# The flags are those of this build, without the ones that only GCC knows.
compile_commands.json: export COMPILE = cc $(filter-out -fzero-init-%,$(CFLAGS_))
compile_commands.json: FORCE $(BUILD)/gen/config/revision.h $(NGTCP2_BUILT)
	$(Q)tests/lint/sources.sh '*.c' | python3 tests/lint/compile_commands.py >$@.new && mv $@.new $@

# Where things go; packaging/ has templates that name these.
BINDIR     = $(PREFIX)/bin
LIBEXECDIR = $(PREFIX)/libexec/p2pos
UNITDIR    = $(PREFIX)/lib/systemd/system
DOCDIR     = $(PREFIX)/share/doc/p2pos
UNITS      := $(notdir $(basename $(wildcard packaging/systemd/*.in)))

# The units with the paths of this installation filled in; also for the test that looks at them.
units: $(addprefix $(BUILD)/units/,$(UNITS))
$(BUILD)/units/%: packaging/systemd/%.in FORCE
	@mkdir -p $(@D)
	$(Q)sed 's|@bindir@|$(BINDIR)|g; s|@libexecdir@|$(LIBEXECDIR)|g; s|@docdir@|$(DOCDIR)|g' $< >$@
FORCE:
.PHONY: units FORCE

MANUAL = $(wildcard docs/*.md $(addprefix docs/*/*.,md png svg proto json))
EXAMPLES = $(shell cd packaging && find examples -type f)
ANSIBLE  = $(shell cd packaging && find ansible -name '*.yml' -o -name '*.j2' -o -name '*.py')

# STRIP= keeps the symbols, for packages that split them off.
STRIP ?= -s
install: all units
	install -d $(addprefix $(DESTDIR),$(BINDIR) $(LIBEXECDIR) $(UNITDIR) $(DOCDIR)/docs \
		$(addprefix $(PREFIX)/lib/,sysusers.d tmpfiles.d sysctl.d))
	install $(STRIP) -m 0755 $(BUILD)/p2posd $(BUILD)/p2posctl $(DESTDIR)$(BINDIR)
	install $(STRIP) -m 0755 $(BUILD)/p2pos-supervisor $(BUILD)/p2pos-state $(DESTDIR)$(LIBEXECDIR)
	install -m 0755 packaging/update.sh $(DESTDIR)$(LIBEXECDIR)/p2pos-update
	install -m 0755 packaging/shell-handler.sh $(DESTDIR)$(LIBEXECDIR)/p2pos-shell-handler
	install -m 0755 packaging/restart-standbys.sh $(DESTDIR)$(LIBEXECDIR)/p2pos-restart-standbys
	install -m 0755 packaging/lifecycle.sh $(DESTDIR)$(LIBEXECDIR)/p2pos-lifecycle
	install -m 0755 packaging/upgrade-check.sh $(DESTDIR)$(LIBEXECDIR)/p2pos-upgrade-check
	install -m 0755 install.sh $(DESTDIR)$(LIBEXECDIR)
	install -m 0644 $(addprefix $(BUILD)/units/,$(UNITS)) $(DESTDIR)$(UNITDIR)
	install -D -m 0644 -t $(DESTDIR)$(dir $(UNITDIR:/=))system-preset packaging/systemd/80-p2pos.preset
	install -m 0644 packaging/sysusers.d/p2pos.conf $(DESTDIR)$(PREFIX)/lib/sysusers.d
	install -m 0644 packaging/tmpfiles.d/p2pos.conf $(DESTDIR)$(PREFIX)/lib/tmpfiles.d
	install -m 0644 packaging/sysctl.d/00-p2pos.conf $(DESTDIR)$(PREFIX)/lib/sysctl.d
	install -D -m 0644 packaging/needrestart/p2pos.conf $(SHAREDIR)/p2pos/needrestart.conf
	install -m 0644 README.md SECURITY.md LICENSE CHANGELOG.md config/config.example.json $(DESTDIR)$(DOCDIR)
	for page in $(MANUAL); do install -D -m 0644 $$page $(DESTDIR)$(DOCDIR)/$$page || exit; done
	for file in $(EXAMPLES); do install -D -m $$([ -x packaging/$$file ] && echo 0755 || echo 0644) packaging/$$file \
		$(DESTDIR)$(DOCDIR)/$$file || exit; done
	for file in $(ANSIBLE); do install -D -m 0644 packaging/$$file $(SHAREDIR)/p2pos/$$file || exit; done
	@$(MAKE) --no-print-directory install-reading install-web
	packaging/link-manual.sh $(DESTDIR)$(DOCDIR)

# What the tables of p2posctl print: completions, the schema, the manual pages where scdoc is; and what
# a Prometheus and a Grafana take as it is.
# CTL is a p2posctl that runs here, where the one that is built does not.
SHAREDIR = $(DESTDIR)$(PREFIX)/share
CTL     ?= $(BUILD)/p2posctl
install-reading: $(CTL)
	install -d $(addprefix $(SHAREDIR)/,bash-completion/completions zsh/vendor-completions \
		fish/vendor_completions.d p2pos doc/p2pos/grafana)
	$(CTL) completion bash >$(SHAREDIR)/bash-completion/completions/p2posctl
	$(CTL) completion zsh >$(SHAREDIR)/zsh/vendor-completions/_p2posctl
	$(CTL) completion fish >$(SHAREDIR)/fish/vendor_completions.d/p2posctl.fish
	$(CTL) config schema >$(SHAREDIR)/p2pos/config.schema.json
	$(if $(NOTICES),cat $(NOTICES) >$(SHAREDIR)/p2pos/bundled-libraries)
	install -m 0644 packaging/grafana/grafana-dashboard.json packaging/grafana/alerts.yml \
		$(SHAREDIR)/doc/p2pos/grafana
	sed -i 's|file:///usr/share/doc/p2pos|file://$(DOCDIR)|' $(SHAREDIR)/doc/p2pos/grafana/alerts.yml
	@if command -v scdoc >/dev/null; then $(MAKE) --no-print-directory install-man; \
		else echo "no scdoc: the manual pages are left out"; fi
install-man: man
	install -d $(addprefix $(SHAREDIR)/man/,man5 man7 man8)
	for n in 5 7 8; do install -m 0644 $(BUILD)/man/*.$$n $(SHAREDIR)/man/man$$n; done
man: $(CTL)
	packaging/man/build.sh $(CTL) $(BUILD)/man
.PHONY: install-reading install-man man

# What is committed, as one file that needs neither git nor Node.js to be built. xz writes the same with two threads
# and with more, and something else with one.
DIST := p2pos-$(VERSION)
dist: $(BUILD)/$(DIST).tar.xz
$(BUILD)/$(DIST).tar.xz: FORCE
	@mkdir -p $(@D)
	@command -v xz >/dev/null || packaging/apt-packages.sh xz-utils >&2
	$(Q)git archive --format=tar --prefix=$(DIST)/ -o $@.tar HEAD && xz -T2 <$@.tar >$@.new && rm $@.tar && mv $@.new $@
	@echo $@

# Debian packages of what is committed, with debhelper. DEB_BUILD_OPTIONS= runs the unit tests, too.
# They use this distribution's shared libraries. LIBRARIES=bundled builds a portable package instead.
DEB_BUILD_OPTIONS ?= nocheck
deb: dist
	@DEB_BUILD_OPTIONS="$(DEB_BUILD_OPTIONS)" packaging/build-deb.sh $(BUILD)/$(DIST).tar.xz $(BUILD)/deb

# Everything that is published (docs/updates.md): TRUST is the file that says whom its installations trust, KEYS the
# release keys that are here, and APT_KEY the gpg key that signs the APT repository.
ARCHITECTURES ?= amd64 arm64
release: dist $(BUILD)/p2posctl
	@P2POSCTL=$(BUILD)/p2posctl packaging/release.sh $(BUILD)/$(DIST).tar.xz $(BUILD)/release "$(TRUST)" "$(ARCHITECTURES)" $(KEYS)
.PHONY: dist deb release

# The web UI is one file. A built copy is committed, so that installing needs no Node.js. `make web` builds the page
# from its source, `make web-update` replaces the committed copy, and `make check-web` fails if the two differ.
WEB := $(BUILD)/web/index.html
$(WEB): $(shell find web/src -type f 2>/dev/null) web/index.html web/vite.config.ts web/node_modules/.from-lock.json
	$(Q)cd web && node_modules/.bin/vite build --logLevel warn --outDir $(abspath $(@D))
	@sha256sum $@
web/node_modules/.from-lock.json: web/package-lock.json
	$(Q)cd web && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error && cp package-lock.json node_modules/.from-lock.json
web: $(WEB)
web-update: $(WEB)
	install -D -m 0644 $(WEB) web/built/index.html
	cd web/built && sha256sum index.html >../index.html.sha256
install-web:
	install -D -m 0644 web/built/index.html $(SHAREDIR)/p2pos/web/index.html

# Types, rules and unit tests of the page; and that it is the same text whenever it is built.
check-web: lint-web check-web-unit
lint-web: web/node_modules/.from-lock.json
	@cd web && npm run --silent lint
check-web-unit: $(WEB)
	@cmp $(WEB) web/built/index.html || { echo "web: web/built/index.html does not match its source: run make web-update"; exit 1; }
	@cd web && npm run --silent test
	@echo "web: the same page as the committed one ($$(wc -c <$(WEB)) bytes)"
.PHONY: web web-update install-web check-web lint-web check-web-unit

site-tools: $(BUILD)/mkdocs/requirements.txt
$(BUILD)/mkdocs/requirements.txt: packaging/site/requirements.txt
	@python3 -m pip --version >/dev/null 2>&1 || packaging/apt-packages.sh python3-pip
	$(Q)rm -rf $(@D) && python3 -m pip install -q --root-user-action ignore --no-warn-conflicts --target $(@D) -r $< && cp $< $@
site: site-tools
	$(Q)PYTHONPATH=$(BUILD)/mkdocs python3 -m mkdocs build -f packaging/site/mkdocs.yml -d $(abspath $(BUILD))/site
	@echo "open $(BUILD)/site/index.html"
.PHONY: site site-tools

clean:
	rm -rf $(BUILD)

-include $(shell find $(BUILD)/obj -name '*.d' 2>/dev/null)
.SECONDARY:
