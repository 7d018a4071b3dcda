---
# SPDX-License-Identifier: Apache-2.0
- name: Add the APT repository
  ansible.builtin.template:
    src: p2pos.sources.j2
    dest: "{{ p2pos__source_file }}"
    mode: "0644"
  when: p2pos__server.is_source_outdated

- name: Get the package
  when: p2pos__server.new_version | length > 0 and not ansible_check_mode
  block:
    - name: Copy the package file
      ansible.builtin.copy:
        src: "{{ p2pos__settings.package.path }}"
        dest: "{{ p2pos__package_file }}"
        mode: "0644"
      when: p2pos_package | length > 0

    - name: Check whether the package file needs other packages # noqa: command-instead-of-module
      ansible.builtin.command: apt-get install --simulate --no-install-recommends {{ p2pos__package_file }}
      register: p2pos__simulation
      changed_when: false
      failed_when: false
      when: p2pos_package | length > 0

    # A server that lacks nothing but the package file needs no mirror. An unrelated repository may be dead, so only
    # the installation shows whether the lists are sufficient.
    - name: Update the package lists
      ansible.builtin.apt:
        update_cache: true
        lock_timeout: "{{ p2pos_timeout }}"
      failed_when: false
      when: p2pos__simulation.stdout_lines | default([]) | select('match', 'Inst ') | list | length != 1

    # An upgrade would find this out only after the drain.
    - name: Check that the package file suits this server # noqa: command-instead-of-module
      ansible.builtin.command: apt-get install --simulate --no-remove --no-install-recommends {{ p2pos__package_file }}
      register: p2pos__simulation
      changed_when: false
      failed_when: false
      when: p2pos_package | length > 0

    - name: Refuse a package file that does not suit this server
      ansible.builtin.fail:
        msg: >-
          cannot install p2pos_package here; if it was built on another release, build it with LIBRARIES=bundled:
          {{ p2pos__simulation.stdout }} {{ p2pos__simulation.stderr }}
      when: p2pos__simulation.rc | default(0) != 0

    - name: Install the package on a new server
      ansible.builtin.import_tasks: package.yml
      when: not p2pos__server.version

- name: Start a node that is set up
  ansible.builtin.systemd:
    name: p2posd
    enabled: true
    state: started
  when:
    - p2pos__server.cluster | length > 0
    - p2pos__server.version | length > 0 or not ansible_check_mode
