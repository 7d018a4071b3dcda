---
# SPDX-License-Identifier: Apache-2.0
- name: Install the package
  ansible.builtin.apt:
    name: p2pos={{ p2pos__server.new_version }}
    lock_timeout: "{{ p2pos_timeout }}"
  when: p2pos_package | length == 0

# The apt module would first download python3-apt where that is missing.
- name: Install the package file # noqa: command-instead-of-module
  ansible.builtin.command: >-
    apt-get install --yes --no-remove --no-install-recommends -o DPkg::Lock::Timeout={{ p2pos_timeout }}
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold {{ p2pos__package_file }}
  environment:
    DEBIAN_FRONTEND: noninteractive
  changed_when: true
  when: p2pos_package | length > 0
