// SPDX-License-Identifier: Apache-2.0
/** The interface through which pages reach a node. It hides whether the page uses `p2posctl web` or libp2p. The
 * methods and their results are those of the control socket (proto/rpc/README.md). */
import type { Answers, Id, Method, Params } from './answers';
import type { Description } from '../crypto/description';
import type { Messaging } from '../model/messaging';
import type { Snapshot, Proof } from '../crypto/signed';

/** A poll is abandoned after this long, because a connection to a dead server may never close. p2posd and
 * `p2posctl web` answer every poll earlier. */
export const POLL_TIMEOUT_MS = 35_000;

export interface Backend {
	/** `timeoutMs` applies if the backend has no limit of its own. */
	ask<M extends Method>(method: M, params?: Params, timeoutMs?: number): Promise<Answers[M]>;
	/** Sends one request to that member and to no other. Absent where only one server can be reached. */
	askAt?<M extends Method>(server: Id, method: M, params?: Params): Promise<Answers[M]>;
	/** The page was opened at the read-only address. */
	readonly isReadOnly?: boolean;
	/** How many other servers answered the last snapshot cross-check, or null before the first. Absent if the node
	 * is trusted. */
	readonly others?: number | null;
	/** Present if the page was opened with an admin key. */
	readonly admin?: Admin;
	/** Present if this backend supports messages. */
	readonly messaging?: Messaging;
}

/** An admin who can change the membership. Pages have no access to the private key. */
export interface Admin {
	readonly id: Id;
	readonly proof: Proof;
	/** Whether the proof was renewed after the bundle was opened. */
	readonly isRenewed: boolean;
	/** The system public key, which verifies snapshots. */
	readonly system: Uint8Array;
	/** The bootstrap address in the bundle. */
	readonly bootstrap?: string;
	/** The further servers in the bundle, and those that a bundle saved now would list. */
	readonly addresses?: { saved: string[]; current(): string[] };
	/** Replaces the proof with a new one for the same key. */
	renew(proof: Proof): void;
	/** Returns a blob URL of the bundle, valid only in this page. The bundle is encrypted unless the passphrase is
	 * "". */
	file(passphrase: string): Promise<string>;
	/** Signs the successor of `base`, or the first snapshot (see signSnapshot). Throws a Fault on failure. */
	sign(members: Id[], base: Snapshot | null, description: Description | null): Snapshot;
	/** Sends a snapshot to the node, which propagates it. Throws a Fault (see checkPushed) or a Refused unless the
	 * node applied it. */
	push(list: Snapshot): Promise<void>;
	/** Like push(), but the cluster orders the change with concurrent ones. Returns whether a quorum confirmed it.
	 * Throws a Refused with the reasons of member.publish. */
	submit(list: Snapshot, base: Snapshot | null): Promise<boolean>;
	/** Checks whether other servers have a later snapshot than the active one. */
	compare?(): Promise<void>;
}

/** A failed request. `reason` is a reason code from proto/rpc/errors.h, or `gone` if there was no response. */
export class Refused extends Error {
	constructor(readonly reason: string, message: string) {
		super(message);
	}
}
