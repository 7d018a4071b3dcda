---
# SPDX-License-Identifier: Apache-2.0
# The apt module would first download python3-apt where that is missing, and fail if any repository is dead.
- name: Install the package # noqa: command-instead-of-module
  ansible.builtin.command: >-
    apt-get install --yes --no-remove -o DPkg::Lock::Timeout={{ p2pos_timeout }}
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold
    {{ '--no-install-recommends ' ~ p2pos__package_file if p2pos_package else 'p2pos=' ~ p2pos__server.new_version }}
  environment:
    DEBIAN_FRONTEND: noninteractive
  changed_when: true
