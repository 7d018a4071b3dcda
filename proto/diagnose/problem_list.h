/* SPDX-License-Identifier: Apache-2.0 */
/* problem_list.h: every problem once. The verdict, the problems of node.status, their metrics, the notifications, the
 * alert rules and docs/reference/problems.md are derived from it. Run `make generated` after a change.
 *
 * A row is X(ID, code, level, fields of struct problem in problem.h). The first row that applies is the verdict, so a
 * new row goes after the released ones of its level. An alert or a finding belongs to the row with its name as code
 * or alias. `make lint` fails for an alert, a finding or a Prometheus rule that has no row.
 *
 * This file includes nothing, so that proto/rpc can list the codes. */
#ifndef P2POS_DIAGNOSE_PROBLEM_LIST_H
#define P2POS_DIAGNOSE_PROBLEM_LIST_H

#define REMEDY_EXPLAIN "find out why: p2posctl explain"
#define REMEDY_SERVICE "find the server and the cause: p2posctl service show %s"

/* clang-format off */
#define PROBLEM_LIST(X) \
	X(UNCONFIGURED, "unconfigured", WARNING, .summary = "this server is not a member of a cluster", \
		.remedy = REMEDY_EXPLAIN, .is_intended = true, \
		.causes = "*") \
	X(NO_QUORUM, "no_quorum", CRITICAL, .summary = "this server has no quorum", .remedy = REMEDY_EXPLAIN, \
		.rules = "P2posNoQuorum", .event = "quorum_lost", \
		.causes = "*", .is_first_hand = true) \
	X(LEASES_UNAVAILABLE, "leases_unavailable", CRITICAL, .summary = "leases are unavailable", \
		.remedy = REMEDY_EXPLAIN, .rules = "P2posLeasesUnavailable", \
		.causes = "no_holder lease_vacant holder_unknown no_tolerance service_unconfirmed", .is_first_hand = true) \
	X(NO_HOLDER, "no_holder", CRITICAL, .one = "has no holder", .many = "have no holder", \
		.remedy = REMEDY_SERVICE, .rules = "P2posServiceWithoutHolder", .event = "service_down", \
		.causes = "no_standby candidate_broken no_tolerance") \
	X(SERVICE_FAILING, "service_failing", CRITICAL, .one = "is failing", .many = "are failing", \
		.remedy = REMEDY_SERVICE, .rules = "P2posServiceDown", .event = "service_down", \
		.causes = "no_standby no_tolerance") \
	X(COMMITS_BLOCKED, "commits_blocked", CRITICAL, .one = "cannot commit", .many = "cannot commit", \
		.remedy = REMEDY_SERVICE, .rules = "P2posPostgresCommitsBlocked", .event = "service_down", \
		.causes = "service_down service_failing no_standby candidate_broken no_tolerance") \
	X(NO_CANDIDATE, "no_candidate", CRITICAL, .one = "has lost its last candidate", \
		.many = "have lost their last candidates", \
		.remedy = "add it on another server; or end it for good: p2posctl service remove %s", \
		.rules = "P2posServiceWithoutHolder", .event = "service_down") \
	X(SERVICE_DOWN, "service_down", CRITICAL, .one = "is down", .many = "are down", .remedy = REMEDY_SERVICE, \
		.rules = "P2posServiceOutage", .event = "service_down", \
		.causes = "no_holder service_failing no_candidate holder_unknown service_starting no_standby " \
			"copy_problem hook_pending candidate_broken no_tolerance") \
	X(SERVICE_STUCK, "service_stuck", CRITICAL, .one = "may still run on a former holder", \
		.many = "may still run on a former holder", .remedy = REMEDY_SERVICE, .alias = "lease_stuck") \
	X(LEASE_VACANT, "lease_vacant", CRITICAL, .noun = "lease", .one = "has no holder", .many = "have no holder", \
		.remedy = "find the cause: p2posctl lease list; if its program has ended for good: p2posctl lease release %s", \
		.rules = "P2posLeaseWithoutHolder P2posLeaseHolderLost", \
		.is_first_hand = true) \
	X(HOLDER_UNKNOWN, "holder_unknown", WARNING, .one = "has no known holder yet", \
		.many = "have no known holder yet", .remedy = REMEDY_SERVICE, .wait_min = 5) \
	X(HOLDER_UNREACHABLE, "holder_unreachable", WARNING, \
		.one = "runs on a server that only other members see online", \
		.many = "run on servers that only other members see online", .remedy = REMEDY_EXPLAIN) \
	X(WITHOUT_QUORUM, "without_quorum", WARNING, .one = "is running without quorum", \
		.many = "are running without quorum", .remedy = REMEDY_EXPLAIN, .rules = "P2posNoQuorum", \
		.event = "quorum_lost", \
		.causes = "no_standby") \
	X(SERVICE_STARTING, "service_starting", WARNING, .one = "is starting", .many = "are starting", \
		.remedy = REMEDY_SERVICE, .rules = "P2posServiceDown", .wait_min = 15, \
		.causes = "no_standby no_tolerance") \
	X(TIEBREAKER_SILENT, "tiebreaker_silent", WARNING, \
		.one = "has a tiebreaker that does not answer every server", \
		.many = "have a tiebreaker that does not answer every server", .remedy = REMEDY_SERVICE, \
		.causes = "no_standby candidate_broken") \
	X(SERVICE_UNFENCED, "service_unfenced", WARNING, \
		.one = "is not fenced, and could run on two servers after a failover", \
		.many = "are not fenced, and could run on two servers after a failover", .remedy = REMEDY_SERVICE) \
	X(NO_STANDBY, "no_standby", WARNING, .one = "has no ready standby", .many = "have no ready standby", \
		.remedy = REMEDY_SERVICE, .rules = "P2posServiceWithoutStandby", .event = "standby_lost") \
	X(SERVICE_STOPPED, "service_stopped", WARNING, .one = "was stopped by an operator", \
		.many = "were stopped by an operator", .remedy = "start the service when its maintenance is over", \
		.is_intended = true) \
	X(SERVICE_PAUSED, "service_paused", WARNING, .one = "is paused", .many = "are paused", \
		.remedy = "resume the service when its maintenance is over", .is_intended = true, \
		.causes = "no_standby service_failing service_starting service_unreachable") \
	X(DEFINITIONS_DIFFER, "definitions_differ", WARNING, .one = "is not defined identically on all servers", \
		.many = "are not defined identically on all servers", .remedy = REMEDY_SERVICE, \
		.rules = "P2posServiceDefinitionsDiffer", .wait_min = 60) \
	X(COPY_PROBLEM, "copy_problem", WARNING, .one = "has a database copy with a problem", \
		.many = "have database copies with problems", .remedy = REMEDY_SERVICE, \
		.rules = "P2posPostgresCopyStuck P2posPostgresPrerequisiteUnmet P2posProblem", \
		.causes = "no_standby") \
	X(HOOK_FAILED, "hook_failed", WARNING, .one = "has a failing --on-change command", \
		.many = "have failing --on-change commands", .remedy = REMEDY_SERVICE, \
		.rules = "P2posServiceHookBehind", \
		.causes = "hook_pending no_standby") \
	X(JOB_FAILED, "job_failed", WARNING, .noun = "job", .one = "has not succeeded", .many = "have not succeeded", \
		.remedy = "list the jobs: p2posctl once --list", .rules = "P2posJobFailed", .event = "job_failed") \
	X(NETWORK_DOWN, "network_down", WARNING, .noun = "network", .one = "does not reach every server", \
		.many = "do not reach every server", .remedy = REMEDY_EXPLAIN, .rules = "P2posNetworkDown", \
		.is_first_hand = true) \
	X(LEASE_LOST_REPEATEDLY, "lease_lost_repeatedly", WARNING, .noun = "lease", \
		.one = "was lost repeatedly on this server", .many = "were lost repeatedly on this server", \
		.remedy = "remove the cause of the delays, or use a longer term", .rules = "P2posLeaseTermTooShort", \
		.is_local = true) \
	X(LEASE_NETWORK_SLOW, "lease_network_slow", WARNING, .noun = "lease", \
		.one = "has a term that is too short for the network", \
		.many = "have terms that are too short for the network", \
		.remedy = "remove the cause of the delays, or use a longer term", .rules = "P2posLeaseTermTooShort", \
		.is_local = true) \
	X(NO_TOLERANCE, "no_tolerance", WARNING, .summary = "one more failure can end the quorum or a service", \
		.remedy = "bring back or add a voter, a standby or a network path", .rules = "P2posNoSpareMember", \
		.wait_min = 15) \
	X(HOOK_PENDING, "hook_pending", WARNING, .one = "has an unfinished --on-change command", \
		.many = "have unfinished --on-change commands", .remedy = REMEDY_SERVICE, \
		.rules = "P2posServiceHookBehind", .wait_min = 5) \
	X(IDENTITY_CONFLICT, "identity_conflict", WARNING, .summary = "two machines use the same node key", \
		.remedy = "stop one of them, and give it a new key") \
	X(DISK_FULL, "disk_full", WARNING, .summary = "the disk of the data directory is full", \
		.remedy = "free up space on that file system", .is_local = true, \
		.rules = "P2posStorageFails", .causes = "storage_failed message_queue_full") \
	X(STORAGE_FAILED, "storage_failed", WARNING, .summary = "a membership snapshot could not be stored", \
		.remedy = "repair the disk of the data directory", .rules = "P2posStorageFails", \
		.is_local = true) \
	X(NO_DESCRIPTORS, "no_descriptors", WARNING, \
		.summary = "p2posd ran out of file descriptors in the last 10 minutes", \
		.remedy = "raise LimitNOFILE= in its unit", .is_local = true) \
	X(MEMBERSHIP_OUTDATED, "membership_outdated", WARNING, \
		.summary = "this server cannot accept the newer membership", .remedy = REMEDY_EXPLAIN, \
		.alias = "system_key_replaced", .rules = "P2posListsDiffer", .event = "quorum_lost", \
		.causes = "no_quorum", .is_first_hand = true) \
	X(MEMBER_OUTDATED, "member_outdated", WARNING, .summary = "a member cannot accept the current membership", \
		.remedy = "renew the proof, and sign the membership with it", \
		.rules = "P2posListsDiffer") \
	X(EQUIVOCATION, "equivocation", WARNING, .summary = "two snapshots have the same issue time", \
		.remedy = "find out who has that admin key, then sign the membership again") \
	X(CHANGE_LOST, "change_lost", WARNING, .summary = "one of two concurrent membership changes was lost", \
		.remedy = "apply the lost change again") \
	X(MEMBER_INVALID, "member_invalid", WARNING, .summary = "the membership has entries that can never be online", \
		.remedy = "remove those entries") \
	X(INSECURE_ACCEPT_ANY_ISSUER, "insecure_accept_any_issuer", WARNING, \
		.summary = "snapshots from any issuer are accepted", \
		.remedy = "remove that setting from the configuration", .is_local = true) \
	X(SYSTEM_KEY_MISSING, "system_key_missing", WARNING, .summary = "a member does not trust a system key", \
		.remedy = "list the system keys: p2posctl admin trust list", .wait_min = 60) \
	X(SYSTEM_KEY_OLD, "system_key_old", WARNING, .summary = "a member still trusts a replaced system key", \
		.remedy = "list the system keys: p2posctl admin trust list", .wait_min = 60) \
	X(ADMIN_PROOF_EXPIRED, "admin_proof_expired", WARNING, .summary = "the admin proof has expired", \
		.remedy = "renew the proof, and sign the membership with it", .alias = "proof_expired", \
		.rules = "P2posAdminProofEnds") \
	X(ADMIN_PROOF_ENDS, "admin_proof_ends", WARNING, .summary = "an admin proof expires soon", \
		.remedy = "renew the proof, or revoke an admin that is no longer needed", \
		.rules = "P2posAdminProofEnds P2posOtherAdminProofEnds") \
	X(CERTIFICATE, "certificate", WARNING, .summary = "the certificate is unusable, or expires soon", \
		.remedy = "replace the certificate, or repair its renewal", \
		.rules = "P2posCertificateEnds", .is_local = true, \
		.causes = "certificate_stalled") \
	X(CLOCK_SKEW, "clock_skew", WARNING, .summary = "a clock is more than 2 s off", \
		.remedy = "enable time synchronisation", .wait_min = 5, .is_local = true) \
	X(MESSAGE_QUEUE_FULL, "message_queue_full", WARNING, .summary = "a message quota is full", \
		.remedy = "read or delete messages, free disk space, or raise the quota", \
		.rules = "P2posMessageQueueFull", \
		.is_local = true) \
	X(CANDIDATE_BROKEN, "candidate_broken", WARNING, .one = "has a server that cannot take over", \
		.many = "have servers that cannot take over", .remedy = REMEDY_SERVICE, .wait_min = 5) \
	X(VOTER_UNUSABLE, "voter_unusable", WARNING, .noun = "voter", .one = "cannot grant leases", \
		.many = "cannot grant leases", .remedy = "check the status and the disk of that member", \
		.wait_min = 5) \
	X(APPROVER_NEEDS_KEY, "approver_needs_key", WARNING, .summary = "the key of an approver is revoked", \
		.remedy = "install a new key for it: p2posctl admin rotate @approver/admin.proof " \
			"--system-key @system.key --out DIR", .is_local = true) \
	X(APPROVER_NEEDS_PROOF, "approver_needs_proof", WARNING, .summary = "the proof of an approver is not valid", \
		.remedy = "install a renewed proof for it: p2posctl admin proof renew @approver/admin.proof " \
			"--system-key @system.key --out approver/admin.proof", .is_local = true) \
	X(APPROVER_NEEDS_SIGNATURE, "approver_needs_signature", WARNING, \
		.summary = "an approver waits for a full admin's signature", \
		.remedy = "sign the membership as a full admin: p2posctl member re-sign --admin-key @admin.key", \
		.is_local = true) \
	X(APPROVER_DOWN, "approver_down", WARNING, .summary = "an approver has exited, or cannot approve", \
		.remedy = "read its log and restart it; or, if it was stopped on purpose: " \
			"p2posctl member approve --invite %s --retire", .is_local = true) \
	X(MEMBER_BEHIND, "member_behind", WARNING, .summary = "a connected member does not accept the membership", \
		.remedy = "check the disk and the clock of that member, then restart p2posd there", \
		.rules = "P2posListsDiffer") \
	X(VOTERS_STALLED, "voters_stalled", WARNING, .summary = "a change or recovery of the voters does not finish", \
		.remedy = "bring the offline voters back, and check their disks", .is_local = true) \
	X(LEAVE_STALLED, "leave_stalled", WARNING, .summary = "this server has asked to leave, but is not removed", \
		.remedy = "have an admin remove it; or withdraw the request: p2posctl member leave --cancel", \
		.is_local = true) \
	X(COMMAND_STALLED, "command_stalled", WARNING, .summary = "a received command is not handled", \
		.remedy = "start or repair its handler, or mark it as read; list the commands: " \
			"p2posctl msg list --topic %s", .is_local = true) \
	X(COMMAND_EXPIRED, "command_expired", WARNING, .summary = "a command has expired or was rejected", \
		.remedy = "if it is needed, send it again or retry it on its recipient; otherwise drop the dead letter; " \
			"list them: p2posctl msg dead", \
		.is_local = true) \
	X(FILE_STALLED, "file_stalled", WARNING, .summary = "a download makes no progress", \
		.remedy = "check that p2posd can write to its inbox, and the disks of both nodes", .is_local = true) \
	X(CERTIFICATE_STALLED, "certificate_stalled", WARNING, .summary = "AutoTLS does not obtain a certificate", \
		.remedy = "find the step that fails: p2posctl autotls status", .is_local = true) \
	X(ISSUER_REVOKED, "issuer_revoked", WARNING, .summary = "a revoked admin has signed the current membership", \
		.remedy = "check the members, and sign the membership as another admin") \
	X(INVITATION_CLOSED, "invitation_closed", WARNING, \
		.summary = "the invitation of an approver is used up or has expired", \
		.remedy = "give new servers a new one, and start an approver for it: p2posctl invite reissue %s", \
		.is_local = true) \
	X(INVITATION_EXPIRING, "invitation_expiring", WARNING, .summary = "the invitation of an approver expires soon", \
		.remedy = "switch to a new invitation and approver, then revoke this one: p2posctl invite revoke %s", \
		.is_local = true) \
	X(NOTIFY_HOOK_FAILING, "notify_hook_failing", WARNING, .summary = "a notification hook keeps failing", \
		.remedy = "repair the hook, whose error is in the journal of p2pos-notify@NAME, and restart that unit", .is_local = true) \
	X(SERVICE_UNREACHABLE, "service_unreachable", WARNING, .one = "may be unreachable for its clients", \
		.many = "may be unreachable for their clients", .remedy = REMEDY_SERVICE) \
	X(LAST_CHOICE, "last_choice", WARNING, .one = "has a standby that may be unable to serve clients", \
		.many = "have standbys that may be unable to serve clients", .remedy = REMEDY_SERVICE, \
		.causes = "no_standby no_tolerance") \
	X(PRECONDITION_UNMET, "precondition_unmet", WARNING, .one = "is not set up correctly for the next restart", \
		.many = "are not set up correctly for the next restart", .remedy = REMEDY_SERVICE, .wait_min = 5) \
	X(DISK_UNUSABLE, "disk_unusable", WARNING, .summary = "p2posd cannot write to its data directory", \
		.remedy = "repair that disk, or the permissions of the directory", .is_local = true, \
		.causes = "storage_failed") \
	X(DATABASE_REPLACED, "database_replaced", WARNING, \
		.summary = "the database was deleted or replaced while p2posd was running", \
		.remedy = "move the former files back, or restart p2posd", .is_local = true) \
	X(RESTART_WOULD_FAIL, "restart_would_fail", WARNING, .summary = "p2posd would not start again on this server", \
		.remedy = "correct that before the next restart or boot, and check the result: p2posctl can restart --hold 0", \
		.is_local = true) \
	X(NOT_ENABLED, "not_enabled", WARNING, .summary = "p2posd is not enabled, so it would not start at boot", \
		.remedy = "enable it: systemctl enable p2posd", .is_local = true) \
	X(MEMBER_CANNOT_RESTART, "member_cannot_restart", WARNING, .noun = "member", \
		.one = "would not return after a reboot", .many = "would not return after a reboot", \
		.remedy = "find the cause on that server: p2posctl can restart --hold 0", .wait_min = 15) \
	X(RESTORED_ALONE, "restored_alone", WARNING, \
		.summary = "this server was restored as the only voter, and no member has confirmed that", \
		.remedy = "if voters were added after the backup, name one: p2posctl bootstrap add ADDR; " \
			"if none were: p2posctl node confirm", .is_local = true) \
	X(LISTEN_DIFFERS, "listen_differs", WARNING, .summary = "the open sockets differ from the setting listen", \
		.remedy = "apply the configuration file, or find out why that fails: p2posctl node reload", \
		.wait_min = 5, .is_local = true) \
	X(CLUSTER_DIFFERS, "cluster_differs", WARNING, \
		.summary = "the configuration names another cluster than the one with which p2posd runs", \
		.remedy = "restart p2posd, or restore the former configuration", .wait_min = 5, .is_local = true) \
	X(RECORDS_OUTDATED, "records_outdated", WARNING, .summary = "no DNS record leads to a member", \
		.remedy = "publish the output of: p2posctl bootstrap records %s", .wait_min = 5) \
	X(ANNOUNCE_OUTDATED, "announce_outdated", WARNING, \
		.summary = "the setting announce has an address that does not lead to this server", \
		.remedy = "announce the current address: p2posctl config set announce '[\"ADDRESS\"]'", \
		.wait_min = 5, .is_local = true) \
	/* Add a warning above this line. The next four apply when nothing more specific is known. */ \
	X(SERVICE_DEGRADED, "service_degraded", WARNING, .one = "needs attention", .many = "need attention", \
		.remedy = REMEDY_SERVICE, .wait_min = 5) \
	X(UNKNOWN_ALERT, "unknown_alert", WARNING, .summary = "p2posd has raised an alert of another release", \
		.remedy = REMEDY_EXPLAIN, .is_local = true) \
	X(SERVICE_UNCONFIRMED, "service_unconfirmed", WARNING, \
		.summary = "there is no evidence that the cluster serves its clients", .remedy = REMEDY_EXPLAIN, \
		.wait_min = 15) \
	X(TOLERANCE_UNKNOWN, "tolerance_unknown", WARNING, .summary = "it is not known whether a server may fail", \
		.remedy = "wait until all members have reported; upgrade older ones, and restart their supervisors", \
		.wait_min = 60) \
	X(MESSAGE_HISTORY_FULL, "message_history_full", WARNING, .summary = "the message history is full, or nearly", \
		.remedy = "delete conversations, or raise msg.limits.history", .is_local = true) \
	X(JOB_OVERDUE, "job_overdue", WARNING, .noun = "job", .one = "is overdue", .many = "are overdue", \
		.remedy = "check its cron entry or timer, or end a run that hangs; if it is retired: p2posctl once %s --forget", \
		.rules = "P2posJobOverdue") \
	X(MESSAGE_FAILED, "message_failed", WARNING, .summary = "a message, file or command has failed", \
		.remedy = "retry or drop its dead letter; list them: p2posctl msg dead", .is_local = true) \
	X(MEMBER_TOO_OLD, "member_too_old", WARNING, .noun = "member", .one = "runs an unsupported release", \
		.many = "run an unsupported release", \
		.remedy = "upgrade that member to 20270104-2200 first, or remove it") \
	X(TAG_NOT_GRANTED, "tag_not_granted", WARNING, .summary = "a member claims a tag that no admin has granted", \
		.remedy = "grant it, or deny it with --remove: p2posctl member tag ID KEY=VALUE --admin-key @admin.key", \
		.wait_min = 5) \
	X(DESCRIPTION_UNSIGNED, "description_unsigned", WARNING, \
		.summary = "an older tool has changed the membership without the description", \
		.remedy = "sign both again on this node: p2posctl member re-sign --admin-key @admin.key", .wait_min = 5, \
		.is_local = true) \
	X(MEMBER_OFFLINE, "member_offline", NOTE, .noun = "voter", .one = "is offline", .many = "are offline", \
		.remedy = REMEDY_EXPLAIN, .rules = "P2posMemberDown", .event = "member_lost", \
		.causes = "no_standby no_tolerance network_down voters_stalled") \
	X(SUPERVISOR_OUTDATED, "supervisor_outdated", NOTE, .summary = "a supervisor is older than p2posd", \
		.remedy = "restart it there, which interrupts or moves its work: systemctl restart p2pos-service@%s") \
	X(COMMITS_DISCARDED, "commits_discarded", NOTE, .one = "has discarded commits in the last day", \
		.many = "have discarded commits in the last day") \
	X(STILL_DRAINED, "still_drained", NOTE, .summary = "this server has been drained for a day or more", \
		.remedy = "if its maintenance is over: p2posctl node undrain") \
	X(BACKUP_OUTDATED, "backup_outdated", NOTE, \
		.summary = "the voters or the revoked admins have changed since the last backup", \
		.remedy = "make a new backup, and delete the older ones: p2posctl node backup FILE") \
	X(DESCRIPTION_IGNORED, "description_ignored", NOTE, \
		.summary = "a member runs an older release, which ignores the cluster description", \
		.remedy = "upgrade that member") \
	X(QUORUM_NEEDS_RELAY, "quorum_needs_relay", NOTE, .summary = "the quorum depends on one relay", \
		.remedy = "make another member directly reachable") \
	X(SYSTEM_KEY_NEW, "system_key_new", NOTE, .summary = "a new system key is not in use yet", \
		.remedy = "finish the replacement of the key") \
	X(ADMIN_PROOF_EXPIRING, "admin_proof_expiring", NOTE, .summary = "the admin proof has passed a reminder date") \
	X(ADMIN_REVOKED, "admin_revoked", NOTE, .summary = "an admin was revoked") \
	X(BAD_SIGNATURE, "bad_signature", NOTE, .summary = "a peer sent a snapshot with an invalid signature") \
	X(LIST_REFUSED, "list_refused", NOTE, .summary = "a snapshot was rejected") \
	X(STORED_SNAPSHOT_REFUSED, "stored_snapshot_refused", NOTE, \
		.summary = "the stored snapshot was rejected at the start") \
	X(SNAPSHOT_FROM_FUTURE, "snapshot_from_future", NOTE, .summary = "a snapshot is dated in the future", \
		.remedy = "correct the clock of the signing host") \
	X(PROOF_NOT_YET_VALID, "proof_not_yet_valid", NOTE, .summary = "an admin proof is not valid yet", \
		.remedy = "check the clocks") \
	X(SINGLE_SOURCE, "single_source", NOTE, .summary = "no second member has confirmed the first snapshot yet") \
	X(SELF_DOUBT, "self_doubt", NOTE, .summary = "this server has stalled, or lost many connections at once") \
	X(REMOVED, "removed", NOTE, .summary = "an admin has removed this server", .remedy = "add it again") \
	X(WRONG_CLUSTER_ID, "wrong_cluster_id", NOTE, .summary = "the other nodes belong to another cluster", \
		.remedy = "correct cluster_id") \
	X(WRONG_SYSTEM_KEY, "wrong_system_key", NOTE, .summary = "the other nodes use another system key", \
		.remedy = "correct system_pubkey") \
	X(PROXY_DOWN, "proxy_down", NOTE, .summary = "the outbound proxy does not answer", \
		.remedy = "restart the proxy, or correct proxy.url") \
	X(PROXY_AUTH, "proxy_auth", NOTE, .summary = "the proxy rejects the credentials", \
		.remedy = "correct proxy.credentials_file") \
	X(PROXY_FORBIDS, "proxy_forbids", NOTE, .summary = "the proxy forbids an address", \
		.remedy = "allow it in the proxy's rules") \
	X(PROXY_NO_TUNNEL, "proxy_no_tunnel", NOTE, .summary = "the proxy cannot reach an address", \
		.remedy = "check that server and the proxy") \
	X(PROXY_NEEDS_DOH, "proxy_needs_doh", NOTE, .summary = "TXT records cannot be looked up behind the proxy", \
		.remedy = "enable dns.doh") \
	X(OTHER_PEER_ID, "other_peer_id", NOTE, .summary = "a bootstrap address has another peer ID", \
		.remedy = "correct that address") \
	X(DNS_FAILED, "dns_failed", NOTE, .summary = "the lookup of a bootstrap name failed", \
		.remedy = "check dns.servers") \
	X(NO_BOOTSTRAP, "no_bootstrap", NOTE, .summary = "no bootstrap address is configured", \
		.remedy = "join with a join string") \
	X(DNS_HOST, "dns_host", NOTE, .summary = "a bootstrap host has no TXT record and does not answer", \
		.remedy = "specify its port") \
	X(STALE_DNS, "stale_dns", NOTE, .summary = "an address from a TXT record is unreachable", \
		.remedy = "check the node, its port and the record") \
	X(NO_HAIRPIN, "no_hairpin", NOTE, .summary = "a bootstrap node may be behind the same router", \
		.remedy = "add its LAN address") \
	X(KEEPS_ENDING, "keeps_ending", NOTE, .summary = "p2posd keeps crashing on a member", \
		.remedy = "read its log", .rules = "P2posRestarted") \
	X(PEER_DOWN, "peer_down", NOTE, .summary = "p2posd does not run on a peer", .remedy = "start it") \
	X(FROZEN, "frozen", NOTE, .summary = "p2posd does not respond on a peer", \
		.remedy = "check its load and memory") \
	X(AWAY, "away", NOTE, .summary = "a host is powered off or unreachable") \
	X(FIREWALLED, "firewalled", NOTE, .summary = "a firewall drops TCP", .remedy = "open the port") \
	X(NO_REPLY, "no_reply", NOTE, .summary = "a host is down, or a firewall drops TCP", \
		.remedy = "trace the connection") \
	X(SILENT, "silent", NOTE, .summary = "a member has stopped responding for an unknown reason") \
	X(CUT_OFF, "cut_off", NOTE, .summary = "this host reaches no other member", .remedy = "check its network") \
	X(PATH_CUT, "path_cut", NOTE, .summary = "the path to a running member is broken", \
		.remedy = "compare the firewall rules and routes") \
	X(MOVED, "moved", NOTE, .summary = "a running member is unreachable at its known address") \
	X(RELAY_DOWN, "relay_down", NOTE, .summary = "a member behind NAT has no relay", \
		.remedy = "bring the relay back") \
	X(MTU_HOLE, "mtu_hole", NOTE, .summary = "a path drops large packets", \
		.remedy = "allow ICMP, or lower the MTU") \
	X(PACKET_LOSS, "packet_loss", NOTE, .summary = "a path loses packets", \
		.remedy = "look for a faulty or saturated link") \
	X(UDP_BLOCKED, "udp_blocked", NOTE, .summary = "members are reachable only over TCP", \
		.remedy = "open the port for UDP") \
	X(GUESTS_FULL, "guests_full", NOTE, .summary = "the guest limit is reached", .remedy = "raise limits.guests") \
	X(METRICS_MISSING, "metrics_missing", EXTERNAL, .summary = "Prometheus gets no metrics", \
		.remedy = "check p2posd and the scrape configuration", \
		.rules = "P2posAllTargetsDown P2posTargetDown P2posMetricsMissing") \
	X(SERVICE_FLAPPING, "service_flapping", EXTERNAL, .summary = "a service keeps changing its holder", \
		.remedy = REMEDY_SERVICE, .rules = "P2posServiceFlapping") \
	X(PAUSE_FORGOTTEN, "pause_forgotten", EXTERNAL, .summary = "a service has been paused for a long time", \
		.remedy = "resume the service when its maintenance is over", \
		.rules = "P2posPausedServiceDown P2posServicePausedLong") \
	X(LOOP_LAG, "loop_lag", EXTERNAL, .summary = "the event loop of p2posd lags", \
		.remedy = "reduce the load of the host", .rules = "P2posLoopLag") \
	X(UDP_BUFFER_SMALL, "udp_buffer_small", EXTERNAL, .summary = "the UDP receive buffer is small", \
		.remedy = "raise net.core.rmem_max", .rules = "P2posUdpBufferSmall") \
	X(UPDATES_STOPPED, "updates_stopped", EXTERNAL, .summary = "no release manifest was fetched for 3 days", \
		.remedy = "read the log of p2pos-update", .rules = "P2posUpdatesStopped")
/* clang-format on */

/* The codes that can be the verdict, as one string with a space after each. */
#define PROBLEM_VERDICT_CODES                      PROBLEM_LIST(PROBLEM_VERDICT_CODE)
#define PROBLEM_VERDICT_CODE(id, code, level, ...) PROBLEM_VERDICT_IF_##level(code)
#define PROBLEM_VERDICT_IF_CRITICAL(code)          code " "
#define PROBLEM_VERDICT_IF_WARNING(code)           code " "
#define PROBLEM_VERDICT_IF_NOTE(code)
#define PROBLEM_VERDICT_IF_EXTERNAL(code)

#endif
