---
# SPDX-License-Identifier: Apache-2.0
- name: Install the package
  ansible.builtin.apt:
    name: "{{ omit if p2pos_package else 'p2pos=' ~ p2pos__server.new_version }}"
    deb: "{{ p2pos__package_file if p2pos_package else omit }}"
    lock_timeout: "{{ p2pos_timeout }}"
