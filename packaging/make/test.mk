# SPDX-License-Identifier: Apache-2.0
# Unit tests, simulations, end-to-end tests, fuzzing and benchmarks.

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
