// SPDX-License-Identifier: Apache-2.0
/**
 * The way to a node. Pages know nothing else of it, so that the same application can come in by another door.
 * What is asked, and the shape of each answer, are those of the control socket (proto/rpc/README.md).
 */
import type { Answers, Id, Method, Params } from './answers';
import type { Mail } from './mail';
import type { List, Proof } from './signed';

export interface Door {
	ask<M extends Method>(method: M, params?: Params): Promise<Answers[M]>;
	/** Sends one request to that member and to no other. Absent where only one server can be reached. */
	askAt?<M extends Method>(server: Id, method: M, params?: Params): Promise<Answers[M]>;
	/** The page was opened at the read-only address. */
	readonly isReadOnly?: boolean;
	/** So many other servers told their list when they were asked last; null before the first time. Nobody asks them where the node here is trusted. */
	readonly others?: number | null;
	/** Where an admin came in with his key. */
	readonly admin?: Admin;
	/** Where messages go through. */
	readonly mail?: Mail;
}

/** An admin who changes the list of members. His key stays behind the door. */
export interface Admin {
	readonly id: Id;
	readonly proof: Proof;
	/** Did he get another proof since he came in? */
	readonly isRenewed: boolean;
	/** The system's public key, under which lists are verified. */
	readonly system: Uint8Array;
	/** Where his bundle says that the cluster is. */
	readonly bootstrap?: string;
	/** The further servers in the bundle, and those that a bundle saved now would list. */
	readonly addresses?: { saved: string[]; current(): string[] };
	/** Takes a proof of the same key in the place of the one before. */
	renew(proof: Proof): void;
	/** His bundle as a file, which exists only in this page, under that passphrase unless it is "". */
	file(passphrase: string): Promise<string>;
	/** Signs the next list after `base`, or the first one (signList). Throws a Fault. */
	sign(members: Id[], base: List | null): List;
	/** Hands it to the node, which tells the others. Throws a Fault unless the node has it in force (checkPushed), or a Refused. */
	push(list: List): Promise<void>;
	/** Asks other servers whether there is a later list than the one that the door shows. */
	compare?(): Promise<void>;
}

/** An answer that is none: `reason` is a word of proto/rpc/errors.h, `gone` when nobody answers at all. */
export class Refused extends Error {
	constructor(readonly reason: string, message: string) {
		super(message);
	}
}
