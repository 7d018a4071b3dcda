// SPDX-License-Identifier: Apache-2.0
/**
 * The second door: over libp2p, with an admin's bundle. Candidates are tried side by side; the first node that takes the admin, and whose
 * list the system key vouches for, is the door until it goes, and then another one is. Nothing that is kept here outlives the page.
 */
import { addressesOf, dialable, DNS_DEFAULT, isOutgoing, isPlain, isSecured, nameIn, ofHost, question, texts } from './addresses';
import type { Answers, Id, Method, Params, Status } from './answers';
import { Fault, now } from './canon';
import { type Admin, type Door, Refused } from './door';
import { type Bundle, BUNDLE_ADDRESSES_MAX, bundleJson, bundleText, canonical, checkPushed, type List, prevails, type Sealed, sealedText, signList, verifyList } from './signed';
import type { Line, Peer, Stack } from './stack';

const ASK = '/p2pos/ask/1.0.0', ADMIN = '/p2pos/admin/1.0.0', PULL = '/p2pos/membership/1.0.0', PUSH = '/p2pos/membership-push/1.0.0', STATUS = '/p2pos/status/1.0.0';
const DIAL_MS = 15_000; // for an address, from the dial until the admin is in
const ANSWER_MS = 35_000; // p2posd gives up a little earlier
const AT_ONCE = 3; // questions: an admin session has four streams
const CANDIDATES_MAX = 32; // further addresses are left out
const SEEN_MAX = 16; // of them other members that the door knew
const OTHERS = 3, OTHERS_MS = 60_000, OTHER_MS = 5000; // servers that are asked for their lists, too: so many, that often, and so long
const HEAD_START_MS = 1000; // of the bundle's bootstrap address over its other addresses
const REST_MS = [1000, 2000, 5000, 10_000]; // between rounds in which nobody answered

/** How far an address has come, in that order; the last three are ends. */
export type Step = 'name' | 'open' | 'prove' | 'admit' | 'in' | 'spare' | 'failed';
/** Why not: words for each are in words.tsx. `detail` is a text of the node, or of the browser. */
export type Why = 'not_an_address' | 'dns' | 'plain' | 'policy' | 'closed' | 'no_tls' | 'unproven' | 'other_peer' | 'refused' | 'lies' | 'old' | 'silent';
export interface Candidate {
	address: string;
	step: Step;
	why?: Why;
	detail?: string;
}

/** What a node tells that does not speak ASK: another implementation. */
export interface Plain {
	list: List | null;
	peers: { peer_id: Id; reachability: string; last_seen_at: string; observed_by: Id }[];
}

interface Way {
	line: Line;
	at: Candidate;
	/** It lacks ASK. */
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

/** The code of js-libp2p lies in the page as a text; its hash is in the page's policy. */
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

/** What is in a bundle under a passphrase. */
export async function unlocked(sealed: Sealed, passphrase: string): Promise<string> {
	const text = await loadStack().unseal(sealed, passphrase);
	if (text === null) throw new Fault('passphrase', 'The passphrase is wrong, or the bundle was modified.');
	return text;
}

/** Under that passphrase, unless it is "". The address of a file, which exists only in this page. */
export async function bundleFile(b: Bundle, passphrase: string): Promise<string> {
	const text = passphrase ? sealedText(await loadStack().seal(bundleJson(b), passphrase)) : bundleText(b);
	return URL.createObjectURL(new Blob([`${text}\n`], { type: 'application/octet-stream' }));
}

export class Remote implements Door {
	candidates: Candidate[] = [];
	/** The node that is asked, and null while there is none. */
	way: Way | null = null;
	readonly admin: Admin;
	readonly #bundle: Bundle;
	readonly #system: Uint8Array;
	readonly #dns: string;
	readonly #peer: Promise<Peer>;
	readonly #places: string[];
	/** What they said that is not so. */
	readonly #liars = new Map<Id, string>();
	/** Why an address was the door once, and is it no more: said also when nobody asks it again. */
	readonly #dropped = new Map<string, Failed>();
	/** To be asked before all others. */
	#first = '';
	/** Where the last door saw other members. */
	#seen: string[] = [];
	#list: List | null = null;
	/** Of all lists that were shown or signed here, the one that prevails. */
	#newest: List | null = null;
	others: number | null = null;
	#othersAt = -Infinity;
	#turn = 0;
	#watchers = new Set<() => void>();
	#free = AT_ONCE;
	#queue: (() => void)[] = [];
	#round: AbortController | null = null;
	#rounds = 0;
	#isClosed = false;

	/** `places`: names and addresses beside the one of the bundle, whose system key this is (or was typed). */
	constructor(bundle: Bundle, system: Uint8Array, places: string[] = [], dns = DNS_DEFAULT) {
		this.#bundle = bundle;
		this.#system = system;
		this.#dns = dns;
		this.#places = [...new Set([...places, bundle.bootstrap, ...bundle.addresses ?? []].map((p) => p.trim()).filter(Boolean))];
		this.#peer = loadStack().start(bundle.key.seed, (line) => { this.#lost(line); });
		this.admin = {
			id: bundle.admin, proof: bundle.proof, isRenewed: false, system, bootstrap: bundle.bootstrap,
			addresses: { saved: bundle.addresses ?? [], current: () => this.#listAddresses() },
			renew: (proof) => {
				bundle.proof = proof;
				Object.assign(this.admin, { proof, isRenewed: true });
				if (!this.way) this.retry();
			},
			file: (passphrase) => bundleFile({ ...bundle, system, addresses: this.#listAddresses() }, passphrase),
			sign: (members, base) => {
				if (base ? this.#isOld(base) : this.#newest) throw new Fault('old_list', 'This server has an outdated snapshot, so the page is switching to another one. Try again in a moment.');
				return signList(members, base, bundle, now());
			},
			push: async (list) => {
				checkPushed(await this.#say((way) => way.line.ask(PUSH, JSON.stringify(list.document), AbortSignal.timeout(ANSWER_MS))));
				this.#know(list);
			},
			compare: () => this.#compare(),
		};
		void this.#seek();
	}

	/** Told of each change of `candidates` and `way`. Returns what ends that. */
	watch(f: () => void): () => void {
		this.#watchers.add(f);
		return () => { this.#watchers.delete(f); };
	}

	/** Is there nobody to ask, and did a whole round find nobody? */
	get isStuck(): boolean {
		return !this.way && this.#rounds > 0;
	}

	/** Tries everything again, this place before all others. */
	retry(place = ''): void {
		this.#first = place.trim();
		if (this.#first && !this.#places.includes(this.#first)) this.#places.push(this.#first);
		this.#liars.clear();
		this.#dropped.clear();
		this.#rounds = 0;
		this.way?.line.close();
		this.#round?.abort();
	}

	/** Nothing of the admin is left behind this. */
	close(): void {
		this.#isClosed = true;
		this.#round?.abort();
		this.way = null;
		this.#bundle.key.seed.fill(0);
		this.#watchers.clear();
		void this.#peer.then((peer) => { peer.stop(); }, () => undefined);
	}

	async ask<M extends Method>(method: M, params?: Params): Promise<Answers[M]> {
		const question = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
		return this.#say(async (way) => {
			let answer = await this.#question<Answers[M]>(way, question);
			if (method !== 'node.status') return answer;
			if (!(await this.#believe(way, answer as Status))) {
				answer = await this.#question<Answers[M]>(way, question);
				if (!(await this.#believe(way, answer as Status))) throw this.#drop(way, this.#tooOld(this.#list));
			}
			if (performance.now() - this.#othersAt > OTHERS_MS) void this.#compare();
			return answer;
		});
	}

	async askAt<M extends Method>(server: Id, method: M, params?: Params): Promise<Answers[M]> {
		const question = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
		// Never repeated on the next server: it would drain the wrong one.
		if (this.way?.line.peer === server) return this.#say((way) => (way.line.peer === server ? this.#question(way, question) : Promise.reject(new Refused('not_connected', 'the connection to the server was lost'))));
		const isSecure = location.protocol === 'https:', { addresses } = (await this.ask('member.get', { peer: server })).member;
		for (const address of new Set(addresses.flatMap((a) => dialable(`${a}/p2p/${server}`, isSecure)))) {
			const way = await this.#dial({ address, step: 'open' }, AbortSignal.timeout(OTHER_MS));
			if (!way) continue;
			try {
				return await this.#question(way, question);
			} finally {
				way.line.close();
			}
		}
		throw new Refused('dial_failed', 'this browser cannot connect to any address of that server');
	}

	/** One address per server, for a bundle that is saved now. */
	#listAddresses(): string[] {
		const current = this.way ? [`${this.way.at.address.split('/p2p/')[0] ?? ''}/p2p/${this.way.line.peer}`] : [];
		const byServer = new Map<string, string>();
		for (const address of [...current, ...this.#seen.filter((a) => !a.includes('/p2p-circuit')), ...this.#bundle.addresses ?? []]) {
			const server = address.split('/p2p/')[1] ?? address;
			if (!byServer.has(server)) byServer.set(server, address);
		}
		return [...byServer.values()].slice(0, BUNDLE_ADDRESSES_MAX);
	}

	/** The little that a node tells which lacks ASK. */
	async plain(): Promise<Plain> {
		return this.#say(async (way) => {
			const { peers } = JSON.parse(await way.line.ask(STATUS, '{"scope":"cluster"}', AbortSignal.timeout(ANSWER_MS))) as Plain;
			if (performance.now() - this.#othersAt > OTHERS_MS) void this.#compare();
			return { list: await this.#pull(way.line), peers };
		});
	}

	/* ---- questions ---- */

	/** Asks the door, and once more the next one when it goes meanwhile. */
	async #say<T>(ask: (way: Way) => Promise<T>): Promise<T> {
		for (let tries = 2; ; tries--) {
			await this.#settled();
			const way = this.way;
			if (!way) throw new Refused('gone', 'libp2p');
			while (this.#free < 1) await new Promise<void>((resolve) => this.#queue.push(resolve));
			this.#free--;
			try {
				return await ask(way);
			} catch (e) {
				if (e instanceof Refused || e instanceof Fault) throw e;
				if (way.line.isOpen() || tries < 2) throw new Refused('timeout', e instanceof Error ? e.message : String(e));
			} finally {
				this.#free++;
				this.#queue.shift()?.();
			}
		}
	}

	async #question<T>(way: Way, question: string): Promise<T> {
		const reply = JSON.parse(await way.line.ask(ASK, question, AbortSignal.timeout(ANSWER_MS))) as Reply<T>;
		if (!reply.result) throw new Refused(reply.error?.data?.reason ?? 'unknown', reply.error?.message ?? '');
		return reply.result;
	}

	/* ---- what is said is held against the system key ---- */

	#verified(line: Line, of: unknown): List {
		try {
			return verifyList(of, this.#bundle.cluster, this.#system, now());
		} catch (e) {
			throw this.#callOut(line, e instanceof Error ? e.message : '');
		}
	}

	#callOut(line: Line, detail: string): Failed {
		this.#liars.set(line.peer, detail);
		return new Failed('lies', detail);
	}

	/** Another node is asked instead. */
	#drop(way: Way, e: Failed): Failed {
		Object.assign(way.at, { step: 'failed', why: e.why, detail: e.detail });
		this.#dropped.set(way.at.address, e);
		way.line.close();
		return e;
	}

	/** Throws, and another node is asked, when the members in the answer are not those of a list that holds. False when the node holds a later one by now. */
	async #believe(way: Way, status: Status): Promise<boolean> {
		const hash = status.cluster.snapshot?.hash ?? null, spelled = (id: string): string => canonical(id) ?? id;
		try {
			if (hash && hash !== this.#list?.hash) this.#list = await this.#export(way, hash);
			if (hash && this.#list && this.#isOld(this.#list) && (await this.#pull(way.line))?.hash !== hash) return false;
			const members = new Set((hash ? this.#list?.document.members : [])?.map(spelled));
			if (status.members.length !== members.size || !status.members.every((m) => members.has(spelled(m.peer_id))))
				throw this.#callOut(way.line, 'It reports members that are not in the signed snapshot.');
			this.#seen = status.members.filter((m) => m.state === 'online' && m.address && !isOutgoing(m.address)).slice(0, SEEN_MAX).map((m) => `${m.address ?? ''}/p2p/${m.peer_id}`);
			return true;
		} catch (e) {
			throw e instanceof Failed ? this.#drop(way, e) : e;
		}
	}

	/** The list that the node says is in force. */
	async #export(way: Way, hash: string): Promise<List> {
		const question = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'member.export', params: { hash } });
		const list = this.#verified(way.line, (await this.#question<{ snapshot: unknown }>(way, question)).snapshot);
		if (list.hash !== hash) throw this.#callOut(way.line, 'It returned a snapshot that does not match the hash that it reported.');
		this.#know(list);
		return list;
	}

	/** Null while the node holds none. One that holds an older list than we know is given the later one, as nodes do it among themselves, and has to hold it then. */
	async #pull(line: Line): Promise<List | null> {
		let list = await this.#held(line);
		if (list && this.#newest && this.#isOld(list)) {
			await line.ask(PUSH, JSON.stringify(this.#newest.document), AbortSignal.timeout(ANSWER_MS)).catch(() => '');
			list = await this.#held(line);
			if (!list || this.#isOld(list)) throw this.#tooOld(list);
		}
		if (list) this.#know(list);
		this.#list = list ?? this.#list; // of whichever node: it verified
		return list;
	}

	async #held(line: Line): Promise<List | null> {
		const { snapshot } = JSON.parse(await line.ask(PULL, null, AbortSignal.timeout(ANSWER_MS))) as { snapshot?: { sig?: string } };
		return snapshot?.sig ? this.#verified(line, snapshot) : null;
	}

	/* ---- a list that holds can be an old one ---- */

	#know(list: List): void {
		if (!this.#newest || prevails(list, this.#newest)) this.#newest = list;
	}

	#isOld(list: List): boolean {
		return this.#newest !== null && prevails(this.#newest, list);
	}

	#tooOld(list: List | null): Failed {
		return new Failed('old', `${list?.document.issued_at ?? ''} < ${this.#newest?.document.issued_at ?? ''}`);
	}

	/** Asks other servers for their lists: the door alone could hide a later one. Each time it is the turn of the next ones. */
	async #compare(): Promise<void> {
		const way = this.way, known = this.#newest, asked = new Set([way?.line.peer]), isSecure = location.protocol === 'https:';
		this.#othersAt = performance.now();
		const all = [...new Set([...this.candidates.filter((c) => c.step === 'spare').map((c) => c.address), ...this.#seen.flatMap((a) => dialable(a, isSecure)[0] ?? [])])]
			.filter((a) => !a.endsWith(`/p2p/${way?.line.peer ?? ''}`) && !(isSecure && isPlain(a)));
		const next = Array.from({ length: Math.min(OTHERS, all.length) }, (_, i) => all[(this.#turn + i) % all.length] ?? '');
		this.#turn += next.length;
		await Promise.all(next.map(async (address) => {
			const signal = AbortSignal.timeout(OTHER_MS);
			let line: Line | null = null;
			try {
				line = await (await this.#peer).dial(address, () => undefined, signal);
				await this.#admit(line, signal);
				asked.add(line.peer);
			} catch { /* it tells nothing */ }
			line?.close();
		}));
		this.others = asked.size - 1;
		if (way && this.#newest !== known) await this.#pull(way.line).catch((e: unknown) => { if (e instanceof Failed) this.#drop(way, e); });
		this.#tell();
	}

	/* ---- the way in ---- */

	#tell(): void {
		for (const f of this.#watchers) f();
	}

	#move(c: Candidate, step: Step, why?: Why, detail?: string): void {
		if (c.step === 'failed' && step !== 'open') return;
		Object.assign(c, { step, why, detail });
		this.#tell();
	}

	#lost(line: Line): void {
		if (this.way?.line !== line || this.#isClosed) return;
		this.#move(this.way.at, 'failed', 'closed');
		this.way = null;
		this.#tell();
		void this.#seek();
	}

	/** When the round that is under way has ended. */
	async #settled(): Promise<void> {
		while (this.#round && !this.way && !this.#isClosed) await new Promise<void>((resolve) => { const end = this.watch(() => { end(); resolve(); }); });
	}

	/** Rounds until somebody lets us in. */
	async #seek(): Promise<void> {
		while (!this.way && !this.#isClosed && !this.#round) {
			const round = new AbortController();
			this.#round = round;
			const way = await this.#try(round.signal).catch(() => null), isAgain = round.signal.aborted;
			round.abort();
			this.#round = null;
			if (this.#hasClosed()) {
				way?.line.close();
				return;
			}
			this.way = way;
			if (way) this.#rounds = 0;
			this.#tell();
			if (way?.line.isOpen() === false) this.#lost(way.line);
			if (!way && !isAgain) await this.#rest();
		}
	}

	#hasClosed(): boolean {
		return this.#isClosed;
	}

	async #rest(): Promise<void> {
		const rest = new AbortController();
		this.#round = rest;
		this.#rounds++;
		this.#tell();
		await new Promise<void>((resolve) => {
			const timer = setTimeout(resolve, REST_MS[Math.min(this.#rounds, REST_MS.length) - 1]);
			rest.signal.addEventListener('abort', () => {
				clearTimeout(timer);
				resolve();
			});
		});
		this.#round = null;
	}

	/** The first node that takes the admin. One that lacks ASK has to wait whether a better one comes. */
	async #try(signal: AbortSignal): Promise<Way | null> {
		this.candidates = [];
		const poor: { way?: Way } = {}, won = { is: false }, isLate = (): boolean => won.is || signal.aborted;
		const found = await new Promise<Way | null>((resolve) => {
			const dial = async (address: string): Promise<void> => {
				if (this.candidates.some((c) => c.address === address) || this.candidates.length >= CANDIDATES_MAX) return;
				const c: Candidate = { address, step: isLate() ? 'spare' : 'open' };
				this.candidates.push(c);
				this.#tell();
				if (isLate()) return;
				const way = await this.#dial(c, signal);
				if (way && isLate()) way.line.close();
				else if (way && !way.isPlain) {
					won.is = true;
					resolve(way);
				}
				else if (way && poor.way) way.line.close();
				else if (way) poor.way = way;
			};
			const all = (places: string[]): Promise<unknown> => Promise.all(places.map(async (place) => { await Promise.all((await this.#addresses(place)).map(dial)); }));
			const rest = [...this.#places, ...this.#seen.filter((a) => location.protocol !== 'https:' || dialable(a, true).every((to) => !isPlain(to)))].filter((place) => place !== this.#first);
			// The further servers of the bundle wait briefly, so that the page normally uses the one that the admin named.
			const isFallback = (place: string): boolean => this.#bundle.bootstrap !== '' && place !== this.#bundle.bootstrap && Boolean(this.#bundle.addresses?.includes(place));
			void all(this.#first ? [this.#first] : []).then(() => {
				const named = all(rest.filter((place) => !isFallback(place)));
				const fallback = Promise.race([named, new Promise((done) => setTimeout(done, HEAD_START_MS))]).then(() => all(rest.filter(isFallback)));
				return Promise.all([named, fallback]);
			}).then(() => { resolve(null); });
			signal.addEventListener('abort', () => { resolve(null); });
		});
		const way = found ?? (signal.aborted ? undefined : poor.way) ?? null;
		for (const c of this.candidates) {
			const was = this.#dropped.get(c.address);
			if (c !== way?.at && c.step !== 'failed') this.#move(c, was ? 'failed' : 'spare', was?.why, was?.detail);
		}
		if (way) this.#move(way.at, 'in');
		if (poor.way !== way) poor.way?.line.close();
		return way;
	}

	async #addresses(place: string): Promise<string[]> {
		const isSecure = location.protocol === 'https:', name = nameIn(place);
		const c: Candidate = { address: place, step: 'name' };
		const add = (): void => {
			this.candidates.push(c);
			this.#tell();
		};
		if (!name) {
			const all = dialable(place, isSecure);
			if (!all.length) {
				add();
				this.#move(c, 'failed', 'not_an_address');
			}
			return all;
		}
		add();
		try {
			const all = await addressesOf(name, (of) => this.#lookup(of));
			this.#forget(c);
			return all.length ? all.flatMap((a) => dialable(a, isSecure)) : ofHost(name, isSecure);
		} catch (e) {
			this.#move(c, 'failed', 'dns', String(e instanceof Error ? e.message : e));
			return ofHost(name, isSecure); // the browser may know it by itself
		}
	}

	#forget(c: Candidate): void {
		this.candidates = this.candidates.filter((other) => other !== c);
		this.#tell();
	}

	async #lookup(name: string): Promise<string[]> {
		const url = `${this.#dns}${this.#dns.includes('?') ? '&' : '?'}dns=${question(name)}`;
		const answer = await fetch(url, { headers: { accept: 'application/dns-message' }, credentials: 'omit', referrerPolicy: 'no-referrer', signal: AbortSignal.timeout(DIAL_MS) });
		if (!answer.ok) throw new Error(`HTTP ${answer.status}`);
		return texts(new Uint8Array(await answer.arrayBuffer()));
	}

	async #dial(c: Candidate, round: AbortSignal): Promise<Way | null> {
		const signal = AbortSignal.any([round, AbortSignal.timeout(DIAL_MS)]);
		const policy = { blocks: false };
		let line: Line | null = null;
		const onBlocked = (e: SecurityPolicyViolationEvent): void => { if (e.violatedDirective.startsWith('connect-src')) policy.blocks = true; };
		document.addEventListener('securitypolicyviolation', onBlocked);
		try {
			if (location.protocol === 'https:' && isPlain(c.address)) throw new Failed('plain');
			line = await (await this.#peer).dial(c.address, () => { this.#move(c, 'prove'); }, signal);
			this.#move(c, 'admit');
			return { line, at: c, isPlain: !(await this.#admit(line, signal)) };
		} catch (e) {
			line?.close();
			if (round.aborted) return null;
			const text = e instanceof Error ? e.message : '';
			if (e instanceof Failed) this.#move(c, 'failed', e.why, e.detail);
			else if (e instanceof Error && e.name === 'OtherPeer') this.#move(c, 'failed', 'other_peer', text);
			else if (policy.blocks) this.#move(c, 'failed', 'policy');
			else if (signal.aborted) this.#move(c, 'failed', 'silent');
			else if (c.step !== 'open') this.#move(c, 'failed', 'unproven', text);
			else this.#move(c, 'failed', isSecured(c.address) ? 'no_tls' : 'closed');
			return null;
		} finally {
			document.removeEventListener('securitypolicyviolation', onBlocked);
		}
	}

	/** Shows the proof, and holds the node's list against the system key. False when it does not know how to be asked. */
	async #admit(line: Line, signal: AbortSignal): Promise<boolean> {
		if (this.#liars.has(line.peer)) throw new Failed('lies', this.#liars.get(line.peer));
		try {
			const { ok, error } = JSON.parse(await line.ask(ADMIN, JSON.stringify({ admin_proof: this.#bundle.proof }), signal)) as { ok?: boolean; error?: string };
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
