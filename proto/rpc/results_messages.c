/* SPDX-License-Identifier: Apache-2.0 */
/* The types of messages, files, contacts and groups, in the notation of results.h. */
#include "proto/rpc/results.h"

/* clang-format off */
const char rpc_results_messages[] =
ENUM(MessageState, "pending held delivered read dead", "")

ENUM(CommandState, "waiting running interrupted retrying done failed rejected withdrawn stopping stopped", "")

TYPE(CommandStatus, "The [state of a command](../reference/message-rules.md#states-of-a-command) on its recipient.")
	FIELD(state, CommandState, "")
	FIELD(attempts, uint, "how often a handler was started")

TYPE(MessageHeader, "")
	FIELD(id, text, "")
	FIELD(number, uint, "the sequence number on this node")
	FIELD(direction, Direction, "")
	FIELD(peer_id, Id, "")
	FIELD(state, MessageState, "")
	FIELD(topic, text|null, "")
	FIELD(type, text, "the media type")
	FIELD(created_at, Time, "")
	FIELD(expires_at, Time, "")
	FIELD(changed_at, Time, "")
	FIELD(size, uint, "")
	FIELD(tries, uint, "")
	FIELD(in_reply_to, text|null, "")
	FIELD(reason, text|null, "the code of why it is dead")
	FIELD(group, text|null, "the ID of the group to which it was sent")
	FIELD(delivered_at, Time|null, "when this node learned of the delivery")
	FIELD(read_at, Time|null, "when this node learned that it was read")
	OPTIONAL(delayed, text, "`receiver_full` while the recipient's queue is full")
	OPTIONAL(clocks_differ, bool, "it has expired by the recipient's clock, but had not by this node's")
	OPTIONAL(result_id, text, "the ID of the message with its handler's last reply or report")
	OPTIONAL(command, CommandStatus, "for a message with a topic; on the sender, as the recipient last reported it")

ENUM(TransferState,
	"offered waits moves there ended",
	"`offered`: not yet accepted or started. `waits`: queued, or the peer is offline. `moves`: in progress. "
	"`there`: complete.")

TYPE(Transfer, "")
	FIELD(name, text, "")
	FIELD(size, uint, "")
	FIELD(state, TransferState, "")
	FIELD(there, uint, "bytes transferred")
	FIELD(reason, text|null, "")
	FIELD(kind, text, "`file`, `executable` or `directory`")
	FIELD(stored_as, text|null, "the name in the recipient's inbox, if known")
	FIELD(root, text, "the hash of the content")
	OPTIONAL(stalled, text, "why the download has failed for now; on the sender, the first cause that was reported")
	OPTIONAL(pack, bool, "the offer has several files; `file.list` has an entry for each, also beyond `limit`")

TYPE(ListedMessage, "")
	INCLUDE(MessageHeader)
	FIELD(preview, text|null, "the beginning of the body; null if that is not text")
	ADDED(signed, bool, "it has a signature, which may be invalid; `msg.get` verifies it")
	OPTIONAL(file_name, text, "for a command that was sent with a file")
	OPTIONAL(file, Transfer, "for a file offer; only `file.list` sets `stored_as`")

TYPE(WholeMessage, "")
	INCLUDE(MessageHeader)
	OPTIONAL(body, text, "")
	OPTIONAL(body_base64, text, "instead of `body`, for binary data")
	OPTIONAL(stdout_base64, text,
		"in a failure report: the handler's standard output, unless the body has exactly that")
	OPTIONAL(stderr_base64, text, "in a handler's result: its standard error")
	FIELD(signed_by, Id|null, "the signer, if it is a currently valid admin")
	OPTIONAL(signed_base64, text, "in `msg.take` with `defer_start` and a limit of 1: the message as it was signed")
	OPTIONAL(late, bool, "in `msg.take` without `defer_start`: it follows a newer command")

TYPE(SentMessage, "")
	FIELD(id, text, "")
	FIELD(peer_id, Id, "")

TYPE(UnsentMessage, "")
	FIELD(peer_id, Id, "")
	FIELD(reason, text, "a code such as `queue_full`, `storage`, `blocked` or `not_a_contact`")

TYPE(Sent, "")
	FIELD(messages, [SentMessage], "")
	FIELD(failed, [UnsentMessage], "")

RESULT_IS(msg.send, Sent, "Fails with `queue_full` or `storage` only if no message could be stored.")

TYPE(Receiver, "")
	FIELD(peer_id, Id, "")
	FIELD(online, bool, "")
	FIELD(participant, bool, "")
	FIELD(messaging_off, bool, "it is connected and does not offer the message protocol")
	ADDED(takes_packs, bool, "it is a connected member that accepts `pack` of `file.send`")

RESULT(msg.receivers, "")
	FIELD(from, Id, "")
	FIELD(peers, [Receiver], "")
	FIELD(left_out, [UnsentMessage],
		"nodes of a group that [get no message](../guides/contacts.md#groups); `msg.send` and `file.send` "
		"report them in `failed`")
	FIELD(group, text|null, "the group's ID, if `to` names exactly one group")

RESULT_IS(msg.submit, Sent, "Each message must name this node as its sender and be at most five minutes old.")

TYPE(MessagePage, "")
	FIELD(messages, [ListedMessage], "")
	FIELD(next, uint|null, "the `before` of the next page")

RESULT_IS(msg.list, MessagePage, "")

TYPE(Conversation, "The messages with one group or one peer.")
	FIELD(peer_id, Id, "")
	FIELD(group, text|null, "")
	FIELD(unread, uint, "")
	FIELD(last, ListedMessage, "")
	OPTIONAL(former_name, text, "the name of the group, if this node has left it")

RESULT(msg.talks, "Excludes messages with a topic, except for files.")
	FIELD(talks, [Conversation], "")
	FIELD(next, uint|null, "the `before` of the next page")

RESULT(msg.get, "")
	FIELD(message, WholeMessage, "")

RESULT(msg.take, "")
	FIELD(messages, [WholeMessage], "the oldest that no client is processing; empty on timeout")
	OPTIONAL(waits_for, text, "`quorum`, if the next command is signed and waits for it")

RESULT_IS(msg.read, Changed, "")

ENUM(AttachmentState,
	"pending done unknown ambiguous",
	"`pending`: it has not arrived, and no attempt is counted. `done`: the transfer has ended; check the content. "
	"`unknown`: it was not offered.")

TYPE(Attachment, "The [file that a message refers to](../guides/messages.md#commands-with-a-file).")
	FIELD(state, AttachmentState, "")
	FIELD(name, text, "")
	FIELD(root, text, "")
	FIELD(size, uint, "")
	FIELD(kind, text, "`file`, `executable` or `directory`")
	FIELD(inbox, text|null, "a path")

RESULT(msg.start,
	"Takes up to 5 s to [check a command](../reference/message-rules.md#checks-before-each-attempt). Fails with "
	"`not_found` if the command is rejected, and with `shutting_down` while p2posd stops.")
	FIELD(attempt, uint, "counts from 1 and survives restarts; 0 if the command must not start yet")
	OPTIONAL(waits_for, text, "if `attempt` is 0: `quorum`, `clock`, `file`, or the offline `sender` of the file")
	OPTIONAL(late, bool, "a newer command has already started")
	FIELD(file, Attachment|null, "")

RESULT_IS(msg.finish, Changed,
	"Sends the reply or the [report](../internals/messages.proto). The same transaction marks the "
	"message as `read` if `exit_code` is 0, and otherwise as `dead` unless `retry` is set.")

RESULT(msg.refresh, "Updates `command` of the delivered commands, and ignores other messages. Waits up to 4 s.")
	FIELD(unconfirmed, [PeerRef], "recipients that did not report a state")
	FIELD(unhandled, [text], "the IDs of the commands for whose topic the recipient has no handler")

TYPE(PeerQueue, "")
	FIELD(peer_id, Id, "")
	FIELD(reached, bool, "above `mesh.full_limit`, also true for an online member that is being dialled")
	FIELD(identifying, bool,
		"it is connected and libp2p identify has not finished, so `reached` may be about to become true")
	FIELD(online, bool, "")
	FIELD(messaging_off, bool, "it is connected and does not offer the message protocol")
	FIELD(receiver_full, bool, "")
	FIELD(waiting, uint, "")
	FIELD(waiting_bytes, uint, "")
	FIELD(unread, uint, "")
	FIELD(unread_bytes, uint, "")

RESULT(msg.queue, "")
	FIELD(peers, [PeerQueue], "")

RESULT_IS(msg.retry, Changed,
	"Applies to `dead` messages. Fails with `unsupported` if one has expired or was cancelled.")

RESULT(msg.cancel,
	"[Withdraws](../guides/messages.md#withdraw-a-message) a `pending` or `held` message, or a `waiting` command. "
	"Waits up to 30 s for the mailbox nodes, and 10 s for the recipient. Fails with `not_found` if it is too late.")
	FIELD(changed, bool, "false if the recipient had already withdrawn the command")
	FIELD(id, text, "")
	FIELD(peer_id, Id, "")
	FIELD(may_have_arrived, bool, "")
	FIELD(unconfirmed, [PeerRef], "mailbox nodes that may still have a copy")
	OPTIONAL(command, CommandStatus, "if the command has reached its recipient")

ENUM(WithdrawalOutcome,
	"withdrawn stopped finished started stopping offline no_answer may_arrive storage", "")

TYPE(Withdrawal, "")
	FIELD(id, text, "")
	FIELD(peer_id, Id, "")
	FIELD(ok, bool, "the command is not running and will not run; without `stop`, it also has never run")
	FIELD(outcome, WithdrawalOutcome, "")
	FIELD(text, text, "")
	FIELD(unconfirmed, [PeerRef], "mailbox nodes that may still deliver a copy")
	OPTIONAL(command, CommandStatus, "")

RESULT(msg.withdraw, "See [Stop a command](../guides/messages.md#stop-a-command). Waits up to 80 s.")
	FIELD(recipients, [Withdrawal], "")

RESULT_IS(msg.drop, Changed, "Applies to `dead` messages.")

RESULT(msg.delete, "Received files stay in the inbox, and the other nodes keep their copies.")
	FIELD(deleted, uint, "the number of deleted messages")
	FIELD(kept, uint, "those that stay: undelivered or unread, or files that a transfer or a command needs")

ENUM(ContactStatus,
	"connected away unknown",
	"`unknown`: there is no connection, and the node dials the contact only while a message is waiting.")

TYPE(Contact, "A node outside the cluster with which this node exchanges messages.")
	FIELD(peer_id, Id, "")
	FIELD(name, text|null, "")
	FIELD(address, Address|null, "")
	FIELD(status, ContactStatus, "")
	FIELD(last_seen_at, Time|null, "")
	FIELD(added_at, Time|null, "when the key was added")
	FIELD(notes, text|null, "")
	FIELD(blocked, bool, "")
	FIELD(block_only, bool, "the peer is not a contact, and is listed only because of a block")
	FIELD(verified, bool, "a user has compared the fingerprints")
	FIELD(fingerprint, text, "")
	FIELD(words, text, "the fingerprint as words")
	FIELD(error, text|null, "of the last dial")
	FIELD(transport, Transport|null, "")
	FIELD(answer, text|null, "its [response to a contact request](../internals/p2pos.md#311-contact-requests)")
	FIELD(learned_addresses, [Address], "")

TYPE(ContactChange, "")
	FIELD(contact, Contact, "")
	FIELD(changed, bool, "")

TYPE(ContactPage, "")
	FIELD(contacts, [Contact], "by name")
	FIELD(next, uint|null, "the `from` of the next page")

RESULT(contact.add,
	"Fails with `peer_id_mismatch` and `data.words` if the name belongs to another key, and with `queue_full` "
	"beyond 10,000 contacts.")
	INCLUDE(ContactChange)
	FIELD(self, Address|null, "the address that the contact must add for this node")

RESULT(contact.invite, "Fails with `queue_full` beyond 16 unused invitations.")
	FIELD(invitation, text, "")
	FIELD(own_name, text, "")
	FIELD(expires_at, Time, "")
	FIELD(only_here, text|null, "as in `node.id`")

RESULT_IS(contact.revoke, Changed, "")

TYPE(ContactRequest, "")
	FIELD(peer_id, Id, "")
	FIELD(claimed_name, text|null, "")
	FIELD(received_at, Time, "")
	FIELD(fingerprint, text, "")
	FIELD(words, text, "")

RESULT(contact.requests, "")
	FIELD(requests, [ContactRequest], "")
	FIELD(open_until, Time|null, "")
	FIELD(unused_invitations, uint, "")

RESULT(contact.accept, "The inviter's response appears later in the contact's `answer`.")
	INCLUDE(ContactChange)
	FIELD(invited, bool, "`from` was an invitation")
	FIELD(relay, Address|null,
		"the inviter's relay, if this node lacks one; the method does not change `relay.via`")

RESULT_IS(contact.list, ContactPage, "")
RESULT_IS(contact.find, ContactPage, "")

RESULT(contact.show, "")
	FIELD(contact, Contact, "")

RESULT_IS(contact.block, ContactChange, "Also takes the full ID of any other non-member, or a participant's `~name`.")
RESULT_IS(contact.unblock, ContactChange,
	"Takes the same names as `contact.block`. A peer with `block_only` leaves the list of contacts.")
RESULT_IS(contact.rename, ContactChange, "The earlier name becomes free.")
RESULT_IS(contact.verify, ContactChange, "")
RESULT_IS(contact.remove, Changed, "")

TYPE(Group, "")
	FIELD(id, text, "")
	FIELD(name, text, "")
	FIELD(creator, Id, "")
	FIELD(number, uint, "")
	FIELD(members, [Id], "")
	FIELD(strangers, [Id], "those that are neither cluster members nor contacts of this node")
	FIELD(left_out, [Id], "those of them that exchange no messages with this node")

TYPE(GroupChange, "")
	FIELD(changed, bool, "always true")
	FIELD(group, Group, "")

RESULT(group.list, "")
	FIELD(groups, [Group], "")

RESULT_IS(group.create, GroupChange,
	"Responds after the group is stored. Its members are notified when they are reachable.")
RESULT_IS(group.add, GroupChange, "Fails with `invalid_params` on a node that did not create the group.")
RESULT_IS(group.remove, GroupChange, "As `group.add`.")
RESULT_IS(group.leave, Changed, "")

RESULT(file.new, "Write the data to the descriptor, followed by the 32-byte BLAKE2b hash of each 262,144-byte piece.")
	FIELD(upload, text, "")
	FIELD(reserve, uint, "`file.reserve` in bytes")

RESULT_IS(file.send, Sent,
	"A `directory` is an [archive](../internals/files.proto) named `NAME.tar`. The event `msg.read` means that a "
	"recipient has the file. A reply message gives the reason for a failure.")

RESULT(file.code, "")
	FIELD(code, text, "")
	FIELD(expires_at, Time, "")

TYPE(Download, "The event `file.done` follows.")
	FIELD(changed, bool, "always true")
	FIELD(id, text, "")
	FIELD(peer_id, Id, "")
	FIELD(root, text, "")
	FIELD(name, text, "")
	FIELD(size, uint, "")
	FIELD(reached, bool, "")
	OPTIONAL(files, uint, "if the offer has several files; each has its own event")

RESULT_IS(file.get, Download, "")

TYPE(FileOffer, "")
	INCLUDE(MessageHeader)
	FIELD(preview, text|null, "")
	ADDED(signed, bool, "")
	FIELD(file, Transfer, "")

RESULT(file.list, "")
	FIELD(messages, [FileOffer], "")
	FIELD(inbox, text, "the directory for received files")
	FIELD(spool, text, "the directory that has the copies of sent pictures")
	FIELD(next, uint|null, "the `before` of the next page")

RESULT_IS(file.accept, Download, "")

RESULT(file.cancel, "A download code of this node becomes invalid.")
	FIELD(changed, bool, "always true")
	FIELD(peers, [PeerRef], "the recipients or the sender of the offer")
;
/* clang-format on */
