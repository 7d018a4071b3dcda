# SPDX-License-Identifier: Apache-2.0
# The web UI.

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
