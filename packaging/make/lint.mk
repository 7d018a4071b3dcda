# SPDX-License-Identifier: Apache-2.0
# Generated files, formatting and lints.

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

format:
	@python3 tests/lint/format.py

# The flags are those of this build, without the ones that only GCC knows.
compile_commands.json: export COMPILE = cc $(filter-out -fzero-init-%,$(CFLAGS_))
compile_commands.json: FORCE $(BUILD)/gen/config/revision.h $(NGTCP2_BUILT)
	$(Q)tests/lint/sources.sh '*.c' | python3 tests/lint/compile_commands.py >$@.new && mv $@.new $@
