---
# SPDX-License-Identifier: Apache-2.0
- name: Stop the removed notification hooks
  ansible.builtin.systemd:
    name: p2pos-notify@{{ item }}.service
    enabled: false
    state: stopped
  loop: "{{ p2pos_removed_hooks }}"

- name: Delete the removed hooks
  ansible.builtin.file:
    path: /etc/p2pos/{{ item[0] | format(item[1]) }}
    state: absent
  loop: "{{ ['notify.d/%s', 'notify.d/%s.conf', 'hooks.d/%s'] | product(p2pos_removed_hooks) | list }}"

- name: Create the directories of the hooks
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    mode: "0755"
  loop: "{{ p2pos__settings.hook_files | map('dirname') | unique | list }}"

- name: Copy the hooks
  ansible.builtin.copy:
    src: "{{ p2pos__settings.hook_files[item] }}"
    dest: "{{ item }}"
    owner: root
    group: p2pos
    mode: "0750"
  loop: "{{ p2pos__settings.hook_files | list }}"

- name: Write the environment of the notification hooks
  ansible.builtin.template:
    src: notify.conf.j2
    dest: /etc/p2pos/notify.conf
    owner: root
    mode: "0600"
  diff: false # the URL of a webhook is a secret
  register: p2pos__environment
  vars:
    p2pos__variables: "{{ p2pos_notify_environment }}"
  when: p2pos_notify_environment | length > 0

- name: Write the environment of single notification hooks
  ansible.builtin.template:
    src: notify.conf.j2
    dest: /etc/p2pos/notify.d/{{ item }}.conf
    owner: root
    mode: "0600"
  diff: false
  register: p2pos__overrides
  vars:
    p2pos__variables: "{{ p2pos_notify_overrides[item] }}"
  loop: "{{ p2pos_notify_overrides | list }}"

# A handler would not run if a later task failed, and the next run would see no change.
- name: Restart the notification hooks in the new environment # noqa: no-handler command-instead-of-module
  ansible.builtin.command: systemctl try-restart p2pos-notify@*.service
  changed_when: true
  when: p2pos__environment is changed or p2pos__overrides is changed

- name: Start the notification hooks
  ansible.builtin.systemd:
    name: p2pos-notify@{{ item }}.service
    enabled: true
    state: started
  loop: "{{ p2pos_notify_hooks | list }}"

- name: Select the states that run the state hooks
  ansible.builtin.systemd:
    name: p2pos-hook@{{ item }}.service
    enabled: "{{ item in p2pos_hook_states }}"
  loop: "{{ ['unconfigured', 'configured', 'degraded', 'healthy'] if p2pos_state_hooks else [] }}"

- name: Start the unit that reports the states to systemd
  ansible.builtin.systemd:
    name: p2pos-state
    enabled: true
    state: started
  when: p2pos_state_hooks | length > 0
