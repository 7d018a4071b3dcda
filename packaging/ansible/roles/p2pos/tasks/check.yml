---
# SPDX-License-Identifier: Apache-2.0
- name: Check the variables
  p2pos_settings:
    names: "{{ query('ansible.builtin.varnames', '^p2pos_[^_]') }}"
    cluster: "{{ p2pos_cluster }}"
    keys_dir: "{{ p2pos_keys_dir }}"
    ctl: "{{ p2pos_ctl }}"
    package: "{{ p2pos_package }}"
    repository: "{{ p2pos_repository }}"
    repository_key: "{{ p2pos_repository_key }}"
    listen: "{{ p2pos_listen }}"
    member_role: "{{ p2pos_member_role }}"
    tags: "{{ p2pos_tags }}"
    removed_tags: "{{ p2pos_removed_tags }}"
    services: "{{ p2pos_services }}"
    removed_services: "{{ p2pos_removed_services }}"
    metrics: "{{ p2pos_metrics }}"
    notify_hooks: "{{ p2pos_notify_hooks }}"
    notify_environment: "{{ p2pos_notify_environment }}"
    notify_overrides: "{{ p2pos_notify_overrides }}"
    state_hooks: "{{ p2pos_state_hooks }}"
    hook_states: "{{ p2pos_hook_states }}"
    removed_hooks: "{{ p2pos_removed_hooks }}"
    removed_system_keys: "{{ p2pos_removed_system_keys }}"
    replace: "{{ p2pos_replace | bool }}"
    timeout: "{{ p2pos_timeout }}"
  register: p2pos__settings

- name: Read the state of the server
  p2pos_info:
    source: "{{ p2pos__source }}"
    source_file: "{{ p2pos__source_file }}"
    drain_file: "{{ p2pos__drain_file }}"
    package: "{{ p2pos__settings.package }}"
    upgrade: "{{ p2pos_upgrade }}"
  register: p2pos__server

- name: Compare the servers with the inventory
  p2pos_plan:
  run_once: true # noqa: run-once[task]
  register: p2pos__plan

- name: Check that the system key can be replaced
  p2pos_rekey:
    step: check
    timeout: "{{ p2pos_timeout }}"
  run_once: true # noqa: run-once[task]
  register: p2pos__rekey
  when: p2pos_removed_system_keys | length > 0

- name: Check that the new servers can be approved
  p2pos_approve:
    hosts: "{{ p2pos__plan.outside }}"
    timeout: "{{ p2pos_timeout }}"
    check_only: true
  when: inventory_hostname == p2pos__plan.seed and p2pos__plan.outside | length > 0 and not p2pos__plan.is_new

- name: Show the steps that check mode cannot try
  ansible.builtin.debug:
    msg: Would {{ p2pos__plan.steps[inventory_hostname] | join(', ') }}
  changed_when: true
  when: ansible_check_mode and p2pos__plan.steps[inventory_hostname] | length > 0
