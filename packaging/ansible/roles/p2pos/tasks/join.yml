---
# SPDX-License-Identifier: Apache-2.0
- name: Read the join string
  ansible.builtin.command: "{{ p2pos__ctl }} node join-string --field join"
  register: p2pos__seed_string
  changed_when: false
  any_errors_fatal: true
  when: inventory_hostname == p2pos__plan.seed

- name: Make the new servers members
  ansible.builtin.import_tasks: approve.yml
  vars:
    p2pos__hosts: "{{ p2pos__plan.joiners }}"
    p2pos__join_string: "{{ hostvars[p2pos__plan.seed].p2pos__seed_string.stdout }}"
