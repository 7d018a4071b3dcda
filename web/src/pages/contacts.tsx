// SPDX-License-Identifier: Apache-2.0
/** The contacts and their status, contact requests, and blocking and removal. */
import { Fragment, type JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Answers, Contact, Id, Status } from '../rpc/answers';
import { Refused } from '../rpc/backend';
import { quote } from '../model/commands';
import { countContacts, stateOf } from '../model/contacts';
import { displayName, short } from '../model/names';
import { Action, focus, Section } from '../components/parts';
import { usePolling } from '../rpc/polling';
import { type Requests, useRequests } from '../rpc/requests';
import { faultText, useWords } from '../i18n/words';

const ROWS_MAX = 500; // one page of contact.list; the search finds the others
const POLL_MS = 2000;

type Verb = 'block' | 'unblock' | 'remove';
type Request = Answers['contact.requests']['requests'][number];

/** The error of the last change. The node's text for a name that is taken refers to commands, so it is replaced. */
export function Failure({ of }: { of: unknown }): JSX.Element | null {
	const w = useWords();
	if (!of) return null;
	return <p class="alert" role="alert">{of instanceof Refused && of.reason === 'peer_id_mismatch' ? w.contacts.nameTaken : faultText(w, of)}</p>;
}

/** A name has no spaces, so they become hyphens. The browser refuses ASCII punctuation, and the node checks the rest. */
export function NameInput({ value, set, ...rest }: { value: string; set: (to: string) => void; name?: string; required?: boolean; size?: number }): JSX.Element {
	return (
		<input {...rest} maxLength={63} pattern={String.raw`(?![._\-])[\w.\-\P{ASCII}]+`} title={useWords().contacts.nameRule} autocomplete="off" spellcheck={false} value={value}
			onInput={(e) => { set(e.currentTarget.value); }} onChange={(e) => { set(e.currentTarget.value = e.currentTarget.value.trim().replace(/\s+/g, '-')); }} />
	);
}

function RenameForm({ contact, requests, onEnd }: { contact: Contact; requests: Requests; onEnd: () => void }): JSX.Element {
	const t = useWords().contacts, [name, setName] = useState(contact.name ?? '');
	const rename = (e: Event): void => {
		e.preventDefault();
		void requests.send('contact.rename', { contact: contact.peer_id, name }).then((result) => { if (result) onEnd(); });
	};
	return (
		<form class="ask" onSubmit={rename}>
			<span><label>{t.newName} <NameInput required size={16} value={name} set={setName} /></label><small><code>p2posctl contact rename {contact.peer_id} {quote(name)}</code></small></span>
			<button class="go" disabled={requests.isBusy}>{t.renameNow}</button>
			<button type="button" onClick={onEnd}>{t.cancel}</button>
		</form>
	);
}

function RequestForm({ request, requests }: { request: Request; requests: Requests }): JSX.Element {
	const w = useWords(), [name, setName] = useState(request.claimed_name ?? '');
	const accept = (e: Event): void => {
		e.preventDefault();
		void requests.send('contact.accept', { from: request.peer_id, ...(name.trim() ? { name: name.trim() } : {}) });
	};
	return (
		<form class="ask request" onSubmit={accept}>
			<span>{w.contacts.claims(<b><bdi>{request.claimed_name ?? short(request.peer_id)}</bdi></b>)}<small lang="en">{request.words}</small></span>
			<label>{w.contacts.saveAs} <NameInput size={12} value={name} set={setName} /></label>
			<button disabled={requests.isBusy}>{w.contacts.acceptRequest}</button>
			<button type="button" disabled={requests.isBusy} onClick={() => { void requests.send('contact.block', { contact: request.peer_id }); }}>{w.contacts.blockRequest}</button>
		</form>
	);
}

function Question({ contact, verb, requests, onEnd }: { contact: Contact; verb: Verb; requests: Requests; onEnd: () => void }): JSX.Element {
	const t = useWords().contacts;
	const ask = { block: t.askBlock, unblock: contact.block_only ? t.askUnblockOther : t.askUnblock, remove: t.askRemove }[verb];
	return (
		<div class="ask" role="alertdialog">
			<span>{ask(<b><bdi>{displayName(contact)}</bdi></b>)}<small><code>p2posctl contact {verb} {contact.peer_id}</code></small></span>
			<button type="button" class="go" ref={focus} disabled={requests.isBusy}
				onClick={() => { void requests.send(`contact.${verb}`, { contact: contact.peer_id }).then(onEnd); }}>{t.confirm[verb]}</button>
			<button type="button" onClick={onEnd}>{t.cancel}</button>
		</div>
	);
}

function Table({ contacts, now, requests }: { contacts: Contact[]; now: number; requests: Requests }): JSX.Element {
	const w = useWords(), t = w.contacts;
	const [asked, setAsked] = useState<{ id: Id; verb: Verb | 'rename' } | null>(null), onEnd = (): void => { setAsked(null); };
	const button = (c: Contact, verb: Verb | 'rename'): JSX.Element => (
		<button type="button" class="small" aria-label={`${t[verb]} ${displayName(c)}`} onClick={() => { setAsked({ id: c.peer_id, verb }); }}>{t[verb]}</button>
	);
	const lastSeen = (c: Contact): string => (stateOf(c) === 'connected' ? w.now : c.last_seen_at ? w.span(Math.max(0, now - Date.parse(c.last_seen_at))) : '');
	return (
		<table class="contacts">
			<thead><tr><th scope="col">{t.nameCol}</th><th scope="col">{t.stateCol}</th><th scope="col" class="hide">{t.seenCol}</th><td /></tr></thead>
			<tbody>{contacts.map((c) => (
				<Fragment key={c.peer_id}>
					<tr>
						<th scope="row" class="wrap">
							<a href={`#/talk/${c.peer_id}`}><b><bdi>{displayName(c)}</bdi></b></a>{c.name ? <span class="id hide">{short(c.peer_id)}</span> : null}
							{c.notes ? <small><bdi>{c.notes}</bdi></small> : null}
						</th>
						<td><span class={stateOf(c) === 'connected' ? 'state ok' : 'soft'}>{t.states[stateOf(c)]}</span>{c.block_only ? <small class="wrap">{t.noContact}</small> : null}</td>
						<td class="soft hide">{lastSeen(c)}</td>
						<td class="n">{c.block_only ? null : button(c, 'rename')} {button(c, c.blocked ? 'unblock' : 'block')} {c.block_only ? null : button(c, 'remove')}</td>
					</tr>
					{asked?.id === c.peer_id ? <tr><td colSpan={4} class="wrap">
						{asked.verb === 'rename' ? <RenameForm contact={c} requests={requests} onEnd={onEnd} /> : <Question contact={c} verb={asked.verb} requests={requests} onEnd={onEnd} />}
					</td></tr> : null}
				</Fragment>
			))}</tbody>
		</table>
	);
}

export function ContactsPage({ status }: { status: Status }): JSX.Element {
	const w = useWords(), t = w.contacts, requests = useRequests(), now = Date.parse(status.generated_at);
	const [typed, setTyped] = useState(''), text = typed.trim();
	const { data: all, refused } = usePolling('contact.list', POLL_MS, { limit: ROWS_MAX }, requests.turn);
	const found = usePolling('contact.find', POLL_MS, text ? { text, limit: ROWS_MAX } : null, requests.turn).data;
	const open = usePolling('contact.requests', POLL_MS, {}, requests.turn).data;
	const ownWords = usePolling('node.id', 60_000, { share: true }).data?.words;
	if (!all) return <><h1>{w.nav.contacts}</h1><p class="lead">{!refused ? w.loading : refused.reason === 'permission_denied' ? w.talk.notAllowed : faultText(w, refused)}</p></>;
	const count = countContacts(all.contacts), shown = text ? found : all;
	return (
		<>
			<h1>{all.next !== null ? w.nav.contacts : count.all ? t.online(count.online, count.all) : t.none}</h1>
			<p class="lead">{t.lead}</p>
			<p class="buttons"><Action to="invite-contact" isPrimary={!all.contacts.length}>{t.invite}</Action><Action to="accept-contact">{t.accept}</Action></p>
			<Failure of={requests.failure ?? refused} />
			{open?.requests.length ? <Section title={t.requests} about={t.requestsAbout}>{open.requests.map((r) => <RequestForm key={r.peer_id} request={r} requests={requests} />)}</Section> : null}
			{all.contacts.length ? (
				<>
					<div class="filter" role="search"><input type="search" aria-label={t.search} placeholder={t.search} spellcheck={false} value={typed} onInput={(e) => { setTyped(e.currentTarget.value); }} /></div>
					{!shown ? null : shown.contacts.length ? <Table contacts={shown.contacts} now={now} requests={requests} /> : <p class="soft">{w.talk.foundNone}</p>}
					{shown?.next ? <p class="soft">{t.tooMany(ROWS_MAX)}</p> : null}
				</>
			) : null}
			{open?.open_until ? (
				<p class="add">
					<span>{t.openFor(open.unused_invitations, w.span(Math.max(0, Date.parse(open.open_until) - now)))}</span>
					<button type="button" class="small" disabled={requests.isBusy} onClick={() => { void requests.send('contact.revoke'); }}>{t.revoke}</button>
				</p>
			) : null}
			{ownWords ? <Section title={t.ownWords}><p class="soft" lang="en">{ownWords}</p></Section> : null}
		</>
	);
}
