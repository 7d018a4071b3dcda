# SPDX-License-Identifier: Apache-2.0
# The source archive, packages, releases and the manual's site.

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

site-tools: $(BUILD)/mkdocs/requirements.txt
$(BUILD)/mkdocs/requirements.txt: packaging/site/requirements.txt
	@python3 -m pip --version >/dev/null 2>&1 || packaging/apt-packages.sh python3-pip
	$(Q)rm -rf $(@D) && python3 -m pip install -q --root-user-action ignore --no-warn-conflicts --target $(@D) -r $< && cp $< $@
site: site-tools
	$(Q)PYTHONPATH=$(BUILD)/mkdocs python3 -m mkdocs build -f packaging/site/mkdocs.yml -d $(abspath $(BUILD))/site
	@echo "open $(BUILD)/site/index.html"
.PHONY: site site-tools
