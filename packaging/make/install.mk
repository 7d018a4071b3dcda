# SPDX-License-Identifier: Apache-2.0
# Installation, with the units and the manual pages.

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
	install -m 0644 docs/reference/description.schema.json $(SHAREDIR)/p2pos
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
