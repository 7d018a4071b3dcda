---
# SPDX-License-Identifier: Apache-2.0
# Every server includes this file once per turn, because the change may restart p2posd.
- name: Change the metrics settings of {{ p2pos__turn }}
  p2pos_metrics:
    settings: "{{ p2pos_metrics }}"
    timeout: "{{ p2pos_timeout }}"
  when: inventory_hostname == p2pos__turn
  any_errors_fatal: true
