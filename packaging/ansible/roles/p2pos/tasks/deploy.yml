---
# SPDX-License-Identifier: Apache-2.0
# Every server includes this file once per turn. With `throttle`, the other servers would go on after a failure.
- name: Add or change services on {{ p2pos__turn.host }}
  p2pos_service:
    step: deploy
    names: "{{ p2pos__turn.names }}"
    definitions: "{{ p2pos_services }}"
    disable_units: "{{ p2pos_disable_units }}"
    wait: "{{ p2pos_wait_for_services }}"
    timeout: "{{ p2pos_timeout }}"
  when: inventory_hostname == p2pos__turn.host
  any_errors_fatal: true
