---
# SPDX-License-Identifier: Apache-2.0
- name: Stop on all servers at the first failure
  any_errors_fatal: true
  block:
    - name: Check the inventory and the servers
      ansible.builtin.import_tasks: check.yml

    - name: Install p2pos
      ansible.builtin.import_tasks: install.yml

    - name: Replace the system key
      ansible.builtin.include_tasks: rekey.yml
      when: p2pos__rekey.is_due | default(false) and not ansible_check_mode

    - name: Upgrade one server at a time
      ansible.builtin.include_tasks: upgrade.yml
      loop: "{{ p2pos__plan.upgrades }}"
      loop_control:
        loop_var: p2pos__turn
      when: not ansible_check_mode

    - name: Create the cluster
      ansible.builtin.include_tasks: create.yml
      when: p2pos__plan.is_new and not ansible_check_mode

    - name: Add the new servers
      ansible.builtin.include_tasks: join.yml
      when: p2pos__plan.joiners | length > 0 and not ansible_check_mode

    - name: Wait until the node is healthy
      ansible.builtin.command: "{{ p2pos__ctl }} health --wait-for healthy"
      changed_when: false

    - name: Apply the grants and roles of the members
      ansible.builtin.include_tasks: roles.yml
      when: p2pos__plan.grants or p2pos__plan.roles | length > 0

    # In check mode, a server cannot try these changes before the steps above have been done.
    - name: Configure the running node
      when: not ansible_check_mode or p2pos__plan.steps[inventory_hostname] | length == 0
      block:
        - name: Try the metrics settings
          p2pos_metrics:
            settings: "{{ p2pos_metrics }}"
            timeout: "{{ p2pos_timeout }}"
            is_plan: true
          register: p2pos__metrics
          when: p2pos_metrics | length > 0

        - name: Change the metrics settings of one server at a time
          ansible.builtin.include_tasks: metrics.yml
          loop: "{{ ansible_play_batch | p2pos_metrics_turns(hostvars) }}"
          loop_control:
            loop_var: p2pos__turn

        - name: Set up the hooks
          ansible.builtin.import_tasks: hooks.yml

        - name: Deploy the services
          ansible.builtin.import_tasks: services.yml
