---
# SPDX-License-Identifier: Apache-2.0
- name: Read the peer ID of a node that this run has started
  ansible.builtin.command: "{{ p2pos__ctl }} node id --field peer_id"
  register: p2pos__role_id
  changed_when: false
  when: not p2pos__server.peer_id
  any_errors_fatal: true

- name: Promote and demote members
  p2pos_roles:
    timeout: "{{ p2pos_timeout }}"
  when: inventory_hostname == p2pos__plan.seed
  any_errors_fatal: true
