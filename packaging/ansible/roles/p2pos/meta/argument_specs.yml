---
# SPDX-License-Identifier: Apache-2.0
argument_specs:
  main:
    short_description: Set up a p2pos cluster and its services
    options:
      p2pos_cluster: {type: str, required: true, description: The ID of the cluster.}
      p2pos_keys_dir: {type: path, description: The directory of the cluster's keys on the control machine.}
      p2pos_ctl: {type: str, description: The p2posctl of the control machine.}
      p2pos_package: {type: path, description: A package file on the control machine.}
      p2pos_repository: {type: str, description: The URL of an APT repository.}
      p2pos_repository_key: {type: path, description: The repository's p2pos.asc on the control machine.}
      p2pos_channel: {type: str, choices: [stable, develop], description: The suite of the repository.}
      p2pos_upgrade: {type: bool, description: Upgrade servers that have an older version.}
      p2pos_listen: {type: list, elements: str, description: The addresses on which a new node listens.}
      p2pos_member_role: {type: str, choices: ["", voting, non-voting], description: Whether the server counts for the quorum.}
      p2pos_tags: {type: dict, description: The tags to grant to the server.}
      p2pos_removed_tags: {type: list, elements: str, description: The keys of the tags to withdraw.}
      p2pos_services: {type: dict, description: The service definitions by name.}
      p2pos_removed_services: {type: list, elements: str, description: The services to remove.}
      p2pos_disable_units: {type: bool, description: Disable the units of services that would start at boot.}
      p2pos_wait_for_services: {type: bool, description: Fail unless the services work.}
      p2pos_postgres_primary: {type: str, description: The IP address of the first PostgreSQL primary.}
      p2pos_postgres_networks: {type: list, elements: str, description: The subnets of the PostgreSQL servers.}
      p2pos_postgres_user: {type: str, description: The replication user.}
      p2pos_postgres_password: {type: str, no_log: true, description: The password of the replication user.}
      p2pos_metrics: {type: dict, description: The metrics section of the configuration.}
      p2pos_notify_hooks: {type: dict, description: The files of the notification hooks by name.}
      p2pos_notify_environment: {type: dict, description: The environment variables of the notification hooks.}
      p2pos_notify_overrides: {type: dict, description: Further environment variables by the name of the hook.}
      p2pos_state_hooks: {type: dict, description: The files of the state hooks by name.}
      p2pos_hook_states:
        type: list
        elements: str
        choices: [unconfigured, configured, degraded, healthy]
        description: The states that run the state hooks.
      p2pos_removed_hooks: {type: list, elements: str, description: The hooks to remove.}
      p2pos_removed_system_keys: {type: list, elements: str, description: The public system keys to take out of use.}
      p2pos_replace: {type: bool, description: Let a reinstalled server replace the offline member of the same name.}
      p2pos_timeout: {type: int, description: Seconds after which a wait fails.}
