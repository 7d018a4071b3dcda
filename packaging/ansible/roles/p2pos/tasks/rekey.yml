---
# SPDX-License-Identifier: Apache-2.0
- name: Finish each step on all servers before the next
  any_errors_fatal: true
  block:
    - name: Create the new keys on the control machine
      p2pos_rekey:
        step: prepare
        timeout: "{{ p2pos_timeout }}"
      run_once: true # noqa: run-once[task]
      register: p2pos__remaining

    - name: Trust the new system key
      p2pos_rekey:
        step: add
        key: "{{ p2pos__remaining.key }}"
        timeout: "{{ p2pos_timeout }}"

    - name: Sign with the new system key
      p2pos_rekey:
        step: sign
        key: "{{ p2pos__remaining.key }}"
        timeout: "{{ p2pos_timeout }}"
      when: inventory_hostname == p2pos__plan.reference

    - name: Wait until the node uses the new system key
      p2pos_rekey:
        step: wait
        key: "{{ p2pos__remaining.key }}"
        timeout: "{{ p2pos_timeout }}"

    - name: Remove the old system keys
      p2pos_rekey:
        step: remove
        timeout: "{{ p2pos_timeout }}"

    - name: Move the new key files into place
      p2pos_rekey:
        step: finish
        key: "{{ p2pos__remaining.key }}"
        timeout: "{{ p2pos_timeout }}"
      run_once: true # noqa: run-once[task]
