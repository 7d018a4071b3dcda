---
# SPDX-License-Identifier: Apache-2.0
- name: Find the services that run on this server
  p2pos_info:
  register: p2pos__now

# A definition that one server refuses is deployed on none.
- name: Try the definitions
  ansible.builtin.command:
    cmd: "{{ p2pos__ctl }} service add {{ item }} - --dry-run --field changed"
    stdin: "{{ p2pos_services[item] | to_json }}"
  loop: "{{ p2pos_services | list }}"
  register: p2pos__tried
  check_mode: false
  changed_when: false

# The holder comes last, so that a service moves at most once.
- name: Change the standbys
  ansible.builtin.import_tasks: deploy.yml
  vars:
    p2pos__is_holder: false

- name: Change the holders
  ansible.builtin.import_tasks: deploy.yml
  vars:
    p2pos__is_holder: true
