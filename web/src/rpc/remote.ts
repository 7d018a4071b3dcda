// SPDX-License-Identifier: Apache-2.0
/** The remote backend, which connects over libp2p with an admin bundle. It dials the candidate addresses in
 * parallel. The first member that accepts the admin and presents a snapshot that verifies under the system key becomes
 * the active server. When that connection closes or the server is removed, another member takes over. No state
 * outlives the page. */
import { addressesOf, dialable, DNS_DEFAULT, isPlain, isSecured, nameIn, ofHost, question, texts } from './addresses';
import type { Answers, Id, Method, Params, Status } from './answers';
import { Fault, now } from '../crypto/canon';
import { type Admin, type Backend, Refused } from './backend';
import { type KnownServer, updateServers } from './known-servers';
import { entryOf, peerOf } from '../model/roles';
import { type Bundle, BUNDLE_ADDRESSES_MAX, bundleJson, bundleText, canonical, checkPushed, peersOf, type Snapshot, prevails, type Sealed, sealedText, signSnapshot, verifySnapshot } from '../crypto/signed';
import type { Line, Peer, Stack } from './stack';

const ASK = '/p2pos/ask/1.0.0', ADMIN = '/p2pos/admin/1.0.0', PULL = '/p2pos/membership/1.0.0', PUSH = '/p2pos/membership-push/1.0.0', STATUS = '/p2pos/status/1.0.0';
const OTHER_KEY = 'the proof is not signed by the system key'; // the ADMIN protocol has no error codes
const DIAL_MS = 15_000; // per address, from the dial until the admin is accepted
const ANSWER_MS = 35_000; // p2posd times out slightly earlier
const REQUESTS_MAX = 3; // concurrent requests; an admin session has four streams
const CANDIDATES_MAX = 32; // further addresses are ignored
const OTHERS = 3, OTHERS_MS = 60_000, OTHER_MS = 5000; // cross-checks with other servers: how many, how often, and the timeout
const HEAD_START_MS = 1000; // for the bundle's bootstrap address over its other addresses
const BACKOFF_MS = [1000, 2000, 5000, 10_000]; // backoff between rounds in which no server accepted the admin

/** The progress of a candidate, in order. The last three states are final. */
export type Step = 'name' | 'open' | 'prove' | 'admit' | 'in' | 'spare' | 'failed';
/** Why a candidate failed. Each reason has a text in words.tsx. `detail` is a message from the node or the browser. */
export type Why = 'not_an_address' | 'dns' | 'plain' | 'policy' | 'closed' | 'no_tls' | 'unproven' | 'other_peer' | 'refused' | 'other_key' | 'lies' | 'old' | 'silent' | 'in_use' | 'not_member';
export interface Candidate {
	address: string;
	step: Step;
	why?: Why;
	detail?: string;
}

/** The status from a node without the ASK protocol, which is another implementation. */
export interface Plain {
	list: Snapshot | null;
	peers: { peer_id: Id; reachability: string; last_seen_at: string; observed_by: Id }[];
}

interface Session {
	line: Line;
	at: Candidate;
	/** The node does not support the ASK protocol. */
	isPlain: boolean;
}

interface Reply<T> {
	result?: T;
	error?: { message: string; data?: { reason?: string } };
}

class Failed extends Error {
	constructor(readonly why: Why, readonly detail = '') {
		super(why);
	}
}

const isUnsupported = (e: unknown): boolean => e instanceof Error && e.name === 'UnsupportedProtocolError';

/** Runs js-libp2p, which is embedded in the page as text. Its hash is in the Content-Security-Policy. */
export function loadStack(): Stack {
	const found = globalThis as { p2posStack?: Stack };
	if (!found.p2posStack) {
		const script = document.createElement('script');
		script.textContent = document.getElementById('stack')?.textContent ?? '';
		document.head.append(script);
	}
	if (!found.p2posStack) throw new Error('js-libp2p is not in this page');
	return found.p2posStack;
}

/** Decrypts a passphrase-protected bundle. */
export async function unlocked(sealed: Sealed, passphrase: string): Promise<string> {
	const text = await loadStack().unseal(sealed, passphrase);
	if (text === null) throw new Fault('passphrase', 'The passphrase is wrong, or the bundle was modified.');
	return text;
}

/** Returns a blob URL of the bundle, valid only in this page. The bundle is encrypted unless the passphrase is "". */
export async function bundleFile(b: Bundle, passphrase: string): Promise<string> {
	const text = passphrase ? sealedText(await loadStack().seal(bundleJson(b), passphrase)) : bundleText(b);
	return URL.createObjectURL(new Blob([`${text}\n`], { type: 'application/octet-stream' }));
}

export class Remote implements Backend {
	candidates: Candidate[] = [];
	/** The connection to the active server, or null if there is none. */
	session: Session | null = null;
	readonly admin: Admin;
	readonly #bundle: Bundle;
	readonly #system: Uint8Array;
	readonly #dns: string;
	readonly #peer: Promise<Peer>;
	readonly #places: string[];
	/** The peers that sent false data, and what was false. */
	readonly #dishonest = new Map<Id, string>();
	/** Why each formerly active address was dropped. This is shown even if the address is not dialled again. */
	readonly #dropped = new Map<string, Failed>();
	/** An address to try before all others. */
	#first = '';
	#servers: KnownServer[] = [];
	/** The connections to servers other than the active one. */
	readonly #visits = new Map<string, { session: Promise<Session | null>; users: number }>();
	/** The last member.publish. It must not be repeated on another server, where it would count as a concurrent change. */
	#publishing: Promise<unknown> = Promise.resolve();
	#snapshot: Snapshot | null = null;
	/** The snapshot that prevails among all that this page has seen or signed. */
	#newest: Snapshot | null = null;
	others: number | null = null;
	#othersAt = -Infinity;
	#rotation = 0;
	#watchers = new Set<() => void>();
	#free = REQUESTS_MAX;
	#queue: (() => void)[] = [];
	#round: AbortController | null = null;
	#rounds = 0;
	#isClosed = false;

	/** `places` are names and addresses in addition to the bundle's. `system` is the system key, from the bundle or
	 * the user. */
	constructor(bundle: Bundle, system: Uint8Array, places: string[] = [], dns = DNS_DEFAULT) {
		this.#bundle = bundle;
		this.#system = system;
		this.#dns = dns;
		this.#places = [...new Set([...places, bundle.bootstrap, ...bundle.addresses ?? []].map((p) => p.trim()).filter(Boolean))];
		this.#peer = loadStack().start(bundle.key.seed, (line) => { this.#onClosed(line); });
		this.admin = {
			id: bundle.admin, proof: bundle.proof, isRenewed: false, system, bootstrap: bundle.bootstrap,
			addresses: { saved: bundle.addresses ?? [], current: () => this.#listAddresses() },
			renew: (proof) => {
				bundle.proof = proof;
				Object.assign(this.admin, { proof, isRenewed: true });
				if (!this.session) this.retry();
			},
			file: (passphrase) => bundleFile({ ...bundle, system, addresses: this.#listAddresses() }, passphrase),
			sign: (members, base, description) => {
				if (base ? this.#isOld(base) : this.#newest) throw new Fault('old_list', 'This server has an outdated snapshot, so the page is switching to another one. Try again in a moment.');
				return signSnapshot(members, base, bundle, now(), description);
			},
			push: async (list) => {
				checkPushed(await this.#request((session) => session.line.ask(PUSH, JSON.stringify(list.document), AbortSignal.timeout(ANSWER_MS))));
				this.#remember(list);
			},
			submit: async (list, base) => {
				const params = { snapshot: list.document, expect_hash: base?.hash ?? '' };
				const question = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'member.publish', params });
				const reply = this.#request((session) => this.#call<{ confirmed: boolean }>(session, question));
				this.#publishing = reply.catch(() => undefined);
				const { confirmed } = await reply;
				this.#remember(list);
				return confirmed;
			},
			compare: () => this.#compare(),
		};
		void this.#connect();
	}

	/** Calls `f` whenever `candidates` or `session` changes. Returns a function that unsubscribes. */
	watch(f: () => void): () => void {
		this.#watchers.add(f);
		return () => { this.#watchers.delete(f); };
	}

	/** Whether there is no active server, and a complete round has failed to find one. */
	get isStuck(): boolean {
		return !this.session && this.#rounds > 0;
	}

	/** Tries all candidates again, starting with `place`. */
	retry(place = ''): void {
		this.#first = place.trim();
		if (this.#first && !this.#places.includes(this.#first)) this.#places.push(this.#first);
		this.#dishonest.clear();
		this.#dropped.clear();
		this.#rounds = 0;
		this.session?.line.close();
		this.#round?.abort();
	}

	/** Disconnects and wipes the admin key. */
	close(): void {
		this.#isClosed = true;
		this.#round?.abort();
		this.session = null;
		this.#bundle.key.seed.fill(0);
		this.#watchers.clear();
		void this.#peer.then((peer) => { peer.stop(); }, () => undefined);
	}

	async ask<M extends Method>(method: M, params?: Params): Promise<Answers[M]> {
		const question = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
		return this.#request(async (session) => {
			let answer = await this.#call<Answers[M]>(session, question);
			if (method !== 'node.status') return answer;
			if (!(await this.#verifyStatus(session, answer as Status))) {
				answer = await this.#call<Answers[M]>(session, question);
				if (!(await this.#verifyStatus(session, answer as Status))) throw this.#drop(session, this.#tooOld(this.#snapshot));
			}
			if (!this.#isMember(session.line.peer)) await this.#compare();
			else if (performance.now() - this.#othersAt > OTHERS_MS) void this.#compare();
			if (this.session !== session) throw new Error('the server has changed');
			return answer;
		});
	}

	async askAt<M extends Method>(server: Id, method: M, params?: Params): Promise<Answers[M]> {
		const question = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
		// Never repeated on the next server: it would drain the wrong one.
		if (this.session?.line.peer === server) return this.#request((session) => (session.line.peer === server ? this.#call(session, question) : Promise.reject(new Refused('not_connected', 'the connection to the server was lost'))));
		const isSecure = location.protocol === 'https:', { member } = await this.ask('member.get', { peer: server });
		// The members do not report the names in each other's certificates, but the bundle or DNS may have them.
		const secured = this.candidates.map((c) => c.address).filter((a) => isSecured(a) && a.endsWith(`/p2p/${server}`));
		const addresses = [...secured.map((a) => a.split('/p2p/')[0] ?? ''), ...member.addresses];
		const all = [...new Set(addresses.flatMap((a) => dialable(`${a}/p2p/${server}`, isSecure)))];
		return this.#visit(server, all, (session) => this.#call(session, question));
	}

	/** Runs `use` on a connection to another server. A node keeps one connection per admin key, so concurrent callers
	 * share it, and the last one closes it. */
	async #visit<T>(server: string, addresses: string[], use: (session: Session) => Promise<T>): Promise<T> {
		const open = async (): Promise<Session | null> => {
			for (const address of addresses) {
				const session = await this.#dial({ address, step: 'open' }, AbortSignal.timeout(OTHER_MS));
				if (session) return session;
			}
			return null;
		};
		const visit = this.#visits.get(server) ?? { session: open(), users: 0 };
		this.#visits.set(server, visit);
		visit.users++;
		const session = await visit.session;
		try {
			if (!session) throw new Refused('dial_failed', 'this browser cannot connect to any address of that server');
			return await use(session);
		} catch (e) {
			throw e instanceof Refused ? e : new Refused('not_connected', 'the connection to the server was lost');
		} finally {
			if (--visit.users === 0) {
				this.#visits.delete(server);
				// After a failover to that server, the active session may use the same connection.
				if (session?.line.peer !== this.session?.line.peer) session?.line.close();
			}
		}
	}

	/** Returns one address per server, for a bundle that is saved now. */
	#listAddresses(): string[] {
		const current = this.session ? [`${this.session.at.address.split('/p2p/')[0] ?? ''}/p2p/${this.session.line.peer}`] : [];
		const byServer = new Map<string, string>();
		for (const address of [...current, ...this.#servers.map((s) => s.address).filter((a) => !a.includes('/p2p-circuit')), ...this.#bundle.addresses ?? []]) {
			const server = address.split('/p2p/')[1] ?? address;
			if (!byServer.has(server)) byServer.set(server, address);
		}
		return [...byServer.values()].slice(0, BUNDLE_ADDRESSES_MAX);
	}

	/** Returns the reduced status of a node without the ASK protocol. */
	async plain(): Promise<Plain> {
		return this.#request(async (session) => {
			const { peers } = JSON.parse(await session.line.ask(STATUS, '{"scope":"cluster"}', AbortSignal.timeout(ANSWER_MS))) as Plain;
			if (performance.now() - this.#othersAt > OTHERS_MS) void this.#compare();
			return { list: await this.#pull(session.line), peers };
		});
	}

	/* ---- requests ---- */

	/** Sends a request to the active server. If that connection closes meanwhile, retries once on the next server. */
	async #request<T>(ask: (session: Session) => Promise<T>): Promise<T> {
		for (let tries = 2; ; tries--) {
			await this.#settled();
			const session = this.session;
			if (!session) throw new Refused('gone', 'libp2p');
			while (this.#free < 1) await new Promise<void>((resolve) => this.#queue.push(resolve));
			this.#free--;
			try {
				return await ask(session);
			} catch (e) {
				if (e instanceof Refused || e instanceof Fault) throw e;
				if (session.line.isOpen() || tries < 2) throw new Refused('timeout', e instanceof Error ? e.message : String(e));
			} finally {
				this.#free++;
				this.#queue.shift()?.();
			}
		}
	}

	async #call<T>(session: Session, question: string): Promise<T> {
		const answer = await session.line.ask(ASK, question, AbortSignal.timeout(ANSWER_MS)).catch((e: unknown) => {
			// A node withdraws the protocol when it no longer accepts the proof. A new connection shows the reason.
			if (isUnsupported(e) && !session.isPlain) session.line.close();
			throw e;
		});
		const reply = JSON.parse(answer) as Reply<T>;
		if (!reply.result) throw new Refused(reply.error?.data?.reason ?? 'unknown', reply.error?.message ?? '');
		return reply.result;
	}

	/* ---- verifying responses with the system key ---- */

	#verified(line: Line, of: unknown): Snapshot {
		try {
			return verifySnapshot(of, this.#bundle.cluster, this.#system, now());
		} catch (e) {
			throw this.#markDishonest(line, e instanceof Error ? e.message : '');
		}
	}

	#markDishonest(line: Line, detail: string): Failed {
		this.#dishonest.set(line.peer, detail);
		return new Failed('lies', detail);
	}

	/** Closes the connection to the active server, so that another one takes over. */
	#drop(session: Session, e: Failed): Failed {
		Object.assign(session.at, { step: 'failed', why: e.why, detail: e.detail });
		this.#dropped.set(session.at.address, e);
		session.line.close();
		this.#onClosed(session.line);
		return e;
	}

	/** Checks that the members in a status match a verified snapshot. If not, drops the server and throws. Returns
	 * false if the node has a later snapshot by now. */
	async #verifyStatus(session: Session, status: Status): Promise<boolean> {
		const hash = status.cluster.snapshot?.hash ?? null, spelled = (id: string): string => canonical(id) ?? id;
		try {
			if (hash && hash !== this.#snapshot?.hash) this.#snapshot = await this.#export(session, hash);
			if (hash && this.#snapshot && this.#isOld(this.#snapshot) && (await this.#pull(session.line))?.hash !== hash) return false;
			const members = new Set((hash ? this.#snapshot?.document.members : [])?.map(spelled));
			if (status.members.length !== members.size || !status.members.every((m) => members.has(entryOf(spelled(m.peer_id), m.voting))))
				throw this.#markDishonest(session.line, 'It reports members that are not in the signed snapshot.');
			this.#servers = updateServers(this.#servers, status.members, session.line.peer, session.at.address);
			return true;
		} catch (e) {
			throw e instanceof Failed ? this.#drop(session, e) : e;
		}
	}

	/** Fetches and verifies the snapshot that the node reports as current. */
	async #export(session: Session, hash: string): Promise<Snapshot> {
		const question = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'member.export', params: { hash } });
		const list = this.#verified(session.line, (await this.#call<{ snapshot: unknown }>(session, question)).snapshot);
		if (list.hash !== hash) throw this.#markDishonest(session.line, 'It returned a snapshot that does not match the hash that it reported.');
		this.#remember(list);
		return list;
	}

	/** Returns the node's snapshot, or null if it has none. If it is older than the newest known one, pushes that to
	 * the node, as nodes do among themselves. The node must then have it. */
	async #pull(line: Line): Promise<Snapshot | null> {
		let list = await this.#fetchSnapshot(line);
		if (list && this.#newest && this.#isOld(list)) {
			await line.ask(PUSH, JSON.stringify(this.#newest.document), AbortSignal.timeout(ANSWER_MS)).catch(() => '');
			list = await this.#fetchSnapshot(line);
			if (!list || this.#isOld(list)) throw this.#tooOld(list);
		}
		if (list) this.#remember(list);
		this.#snapshot = list ?? this.#snapshot; // it has been verified, so its source does not matter
		return list;
	}

	async #fetchSnapshot(line: Line): Promise<Snapshot | null> {
		const { snapshot } = JSON.parse(await line.ask(PULL, null, AbortSignal.timeout(ANSWER_MS))) as { snapshot?: { sig?: string } };
		return snapshot?.sig ? this.#verified(line, snapshot) : null;
	}

	/* ---- detecting a valid but outdated snapshot ---- */

	#remember(list: Snapshot): void {
		if (!this.#newest || prevails(list, this.#newest)) this.#newest = list;
	}

	#isOld(list: Snapshot): boolean {
		return this.#newest !== null && prevails(this.#newest, list);
	}

	/** Before the first snapshot, every node counts as a member. */
	#isMember(id: Id): boolean {
		return !this.#newest || peersOf(this.#newest).some((entry) => peerOf(entry) === id);
	}

	#tooOld(list: Snapshot | null): Failed {
		return new Failed('old', `${list?.document.issued_at ?? ''} < ${this.#newest?.document.issued_at ?? ''}`);
	}

	/** Fetches the snapshots of other servers, in rotation, because the active server could hide a later one. Leaves an
	 * active server that is not a member as soon as a member responds. */
	async #compare(): Promise<void> {
		const session = this.session, known = this.#newest, active = session?.line.peer ?? '', asked = new Set([active]), isSecure = location.protocol === 'https:';
		this.#othersAt = performance.now();
		// A removed server sees every member as offline.
		const servers = this.#servers.filter((s) => s.isOnline || !this.#isMember(active));
		const all = [...new Set([...this.candidates.filter((c) => c.step === 'spare').map((c) => c.address), ...servers.flatMap((s) => dialable(s.address, isSecure)[0] ?? [])])]
			.filter((a) => !a.endsWith(`/p2p/${active}`) && !(isSecure && isPlain(a)));
		const next = Array.from({ length: Math.min(OTHERS, all.length) }, (_, i) => all[(this.#rotation + i) % all.length] ?? '');
		this.#rotation += next.length;
		// An unreachable server is not counted.
		await Promise.allSettled(next.map((address) => this.#visit(address.split('/p2p/')[1] ?? address, [address], ({ line }) => Promise.resolve(asked.add(line.peer)))));
		this.others = asked.size - 1;
		if (session && this.#newest !== known) await this.#pull(session.line).catch((e: unknown) => { if (e instanceof Failed) this.#drop(session, e); });
		if (session && !this.#isMember(active) && [...asked].some((id) => this.#isMember(id))) {
			await this.#publishing;
			if (this.session === session) this.#drop(session, new Failed('not_member'));
		}
		this.#notify();
	}

	/* ---- connecting ---- */

	#notify(): void {
		for (const f of this.#watchers) f();
	}

	#setStep(c: Candidate, step: Step, why?: Why, detail?: string): void {
		if (c.step === 'failed' && step !== 'open') return;
		Object.assign(c, { step, why, detail });
		this.#notify();
	}

	#onClosed(line: Line): void {
		if (this.session?.line !== line || this.#isClosed) return;
		this.#setStep(this.session.at, 'failed', 'closed');
		this.session = null;
		this.#notify();
		void this.#connect();
	}

	/** Resolves when the current round has ended. */
	async #settled(): Promise<void> {
		while (this.#round && !this.session && !this.#isClosed) await new Promise<void>((resolve) => { const end = this.watch(() => { end(); resolve(); }); });
	}

	/** Repeats rounds until a server accepts the admin. */
	async #connect(): Promise<void> {
		while (!this.session && !this.#isClosed && !this.#round) {
			const round = new AbortController();
			this.#round = round;
			const session = await this.#runRound(round.signal).catch(() => null), isAgain = round.signal.aborted;
			round.abort();
			this.#round = null;
			if (this.#hasClosed()) {
				session?.line.close();
				return;
			}
			this.session = session;
			if (session) this.#rounds = 0;
			this.#notify();
			if (session?.line.isOpen() === false) this.#onClosed(session.line);
			if (!session && !isAgain) await this.#backOff();
		}
	}

	#hasClosed(): boolean {
		return this.#isClosed;
	}

	async #backOff(): Promise<void> {
		const rest = new AbortController();
		this.#round = rest;
		this.#rounds++;
		this.#notify();
		await new Promise<void>((resolve) => {
			const timer = setTimeout(resolve, BACKOFF_MS[Math.min(this.#rounds, BACKOFF_MS.length) - 1]);
			rest.signal.addEventListener('abort', () => {
				clearTimeout(timer);
				resolve();
			});
		});
		this.#round = null;
	}

	/** Returns the first member that accepts the admin. Another node, or one without the ASK protocol, is the last resort. */
	async #runRound(signal: AbortSignal): Promise<Session | null> {
		this.candidates = [];
		const poor: { session?: Session } = {}, won = { is: false }, isLate = (): boolean => won.is || signal.aborted;
		const found = await new Promise<Session | null>((resolve) => {
			const dial = async (address: string): Promise<void> => {
				// Concurrent dials of one socket address share a connection, which the loser would close.
				const isSame = (c: Candidate): boolean => c.address === address || (c.why !== 'other_peer' && c.address.split('/p2p/')[0] === address.split('/p2p/')[0]);
				if (this.candidates.some(isSame) || this.candidates.length >= CANDIDATES_MAX) return;
				const c: Candidate = { address, step: isLate() ? 'spare' : 'open' };
				this.candidates.push(c);
				this.#notify();
				if (isLate()) return;
				const session = await this.#dial(c, signal);
				if (session && isLate()) session.line.close();
				else if (session && !session.isPlain && this.#isMember(session.line.peer)) {
					won.is = true;
					resolve(session);
				}
				else if (session && poor.session) session.line.close();
				else if (session) poor.session = session;
			};
			const all = (places: string[]): Promise<unknown> => Promise.all(places.map(async (place) => { await Promise.all((await this.#addresses(place)).map(dial)); }));
			const rest = [...this.#places, ...this.#servers.map((s) => s.address).filter((a) => location.protocol !== 'https:' || dialable(a, true).every((to) => !isPlain(to)))].filter((place) => place !== this.#first);
			// The further servers of the bundle wait briefly, so that the page normally uses the one that the admin named.
			const isFallback = (place: string): boolean => this.#bundle.bootstrap !== '' && place !== this.#bundle.bootstrap && Boolean(this.#bundle.addresses?.includes(place));
			void all(this.#first ? [this.#first] : []).then(() => {
				const named = all(rest.filter((place) => !isFallback(place)));
				const fallback = Promise.race([named, new Promise((done) => setTimeout(done, HEAD_START_MS))]).then(() => all(rest.filter(isFallback)));
				return Promise.all([named, fallback]);
			}).then(() => { resolve(null); });
			signal.addEventListener('abort', () => { resolve(null); });
		});
		const session = found ?? (signal.aborted ? undefined : poor.session) ?? null;
		for (const c of this.candidates) {
			const was = this.#dropped.get(c.address);
			if (c !== session?.at && c.step !== 'failed') this.#setStep(c, was ? 'failed' : 'spare', was?.why, was?.detail);
		}
		if (session) this.#setStep(session.at, 'in');
		if (poor.session !== session) poor.session?.line.close();
		return session;
	}

	async #addresses(place: string): Promise<string[]> {
		const isSecure = location.protocol === 'https:', name = nameIn(place);
		const c: Candidate = { address: place, step: 'name' };
		const add = (): void => {
			this.candidates.push(c);
			this.#notify();
		};
		if (!name) {
			const all = dialable(place, isSecure);
			if (!all.length) {
				add();
				this.#setStep(c, 'failed', 'not_an_address');
			}
			return all;
		}
		add();
		try {
			const all = await addressesOf(name, (of) => this.#lookup(of));
			this.#forget(c);
			return all.length ? all.flatMap((a) => dialable(a, isSecure)) : ofHost(name, isSecure);
		} catch (e) {
			this.#setStep(c, 'failed', 'dns', String(e instanceof Error ? e.message : e));
			return ofHost(name, isSecure); // the browser may still resolve the host name itself
		}
	}

	#forget(c: Candidate): void {
		this.candidates = this.candidates.filter((other) => other !== c);
		this.#notify();
	}

	async #lookup(name: string): Promise<string[]> {
		const url = `${this.#dns}${this.#dns.includes('?') ? '&' : '?'}dns=${question(name)}`;
		const answer = await fetch(url, { headers: { accept: 'application/dns-message' }, credentials: 'omit', referrerPolicy: 'no-referrer', signal: AbortSignal.timeout(DIAL_MS) });
		if (!answer.ok) throw new Error(`HTTP ${answer.status}`);
		return texts(new Uint8Array(await answer.arrayBuffer()));
	}

	async #dial(c: Candidate, round: AbortSignal): Promise<Session | null> {
		const signal = AbortSignal.any([round, AbortSignal.timeout(DIAL_MS)]);
		const policy = { blocks: false };
		let line: Line | null = null;
		const onBlocked = (e: SecurityPolicyViolationEvent): void => { if (e.violatedDirective.startsWith('connect-src')) policy.blocks = true; };
		document.addEventListener('securitypolicyviolation', onBlocked);
		try {
			if (location.protocol === 'https:' && isPlain(c.address)) throw new Failed('plain');
			line = await (await this.#peer).dial(c.address, () => { this.#setStep(c, 'prove'); }, signal);
			this.#setStep(c, 'admit');
			return { line, at: c, isPlain: !(await this.#authenticate(line, signal)) };
		} catch (e) {
			// A stream fails before its connection counts as closed, so only the kind of error shows that.
			const wasClosed = line !== null && !isUnsupported(e) && !(e instanceof SyntaxError);
			line?.close();
			if (round.aborted) return null;
			const text = e instanceof Error ? e.message : '';
			if (e instanceof Failed) this.#setStep(c, 'failed', e.why, e.detail);
			else if (e instanceof Error && e.name === 'OtherPeer') this.#setStep(c, 'failed', 'other_peer', text);
			else if (policy.blocks) this.#setStep(c, 'failed', 'policy');
			else if (signal.aborted) this.#setStep(c, 'failed', 'silent');
			else if (wasClosed) this.#setStep(c, 'failed', 'in_use');
			else if (c.step !== 'open') this.#setStep(c, 'failed', 'unproven', text);
			else this.#setStep(c, 'failed', isSecured(c.address) ? 'no_tls' : 'closed');
			return null;
		} finally {
			document.removeEventListener('securitypolicyviolation', onBlocked);
		}
	}

	/** Presents the admin proof and verifies the node's snapshot. Returns false if the node lacks the ASK protocol. */
	async #authenticate(line: Line, signal: AbortSignal): Promise<boolean> {
		if (this.#dishonest.has(line.peer)) throw new Failed('lies', this.#dishonest.get(line.peer));
		try {
			const { ok, error } = JSON.parse(await line.ask(ADMIN, JSON.stringify({ admin_proof: this.#bundle.proof }), signal)) as { ok?: boolean; error?: string };
			if (!ok && error === OTHER_KEY) throw new Failed('other_key');
			if (!ok) throw new Failed('refused', error ?? '');
			await Promise.all([this.#pull(line), line.ask(ASK, '{"jsonrpc":"2.0","id":1,"method":"rpc.hello"}', signal)]);
			return true;
		} catch (e) {
			if (!isUnsupported(e)) throw e;
		}
		await this.#pull(line);
		return false;
	}
}
