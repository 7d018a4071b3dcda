---
# SPDX-License-Identifier: Apache-2.0
# Every server includes this file once per turn, which keeps the others waiting.
- name: Take the turn of {{ p2pos__turn }}
  when: inventory_hostname == p2pos__turn
  any_errors_fatal: true
  vars:
    p2pos__members: "{{ (p2pos__list.stdout | default('{}') | from_json).members | default([]) }}"
  block:
    - name: Read the members
      ansible.builtin.command: "{{ p2pos__ctl }} --json member list"
      register: p2pos__list
      changed_when: false
      when: p2pos__server.cluster | length > 0

    # One or two voters have no quorum without this one, so the drain would never end.
    - name: Drain the node
      ansible.builtin.command: p2posctl node drain --wait --timeout {{ p2pos_timeout }}s
      register: p2pos__drain
      changed_when: true
      when:
        - p2pos__members | p2pos_can_spare_self
        - not p2pos__server.is_only_candidate
        - not p2pos__server.is_drained

    # A drain would stop a service that has no other candidate. The upgrade alone does not.
    # Another user's drain would last until the role undrains too.
    - name: Wait until p2posd may restart
      ansible.builtin.command: p2posctl can upgrade
      register: p2pos__permit
      changed_when: false
      until: p2pos__permit.rc == 0
      retries: "{{ p2pos_timeout }}"
      delay: 1
      when:
        - p2pos__members | p2pos_can_spare_self
        - p2pos__server.is_only_candidate or p2pos__server.is_drained

    - name: Record the drain for a run that resumes this one
      ansible.builtin.file:
        path: "{{ p2pos__drain_file }}"
        state: touch
        mode: "0644"
      when: p2pos__drain is not skipped

    - name: Install the new version
      ansible.builtin.import_tasks: package.yml
      when: p2pos__server.new_version | length > 0

    - name: Wait until the upgraded node is healthy
      ansible.builtin.command: "{{ p2pos__ctl }} health --wait-for healthy"
      changed_when: false
      when: p2pos__members | length > 0

    - name: Undrain the node
      ansible.builtin.shell:
        cmd: "{{ p2pos__ctl }} node undrain && rm {{ p2pos__drain_file }}"
        removes: "{{ p2pos__drain_file }}"
