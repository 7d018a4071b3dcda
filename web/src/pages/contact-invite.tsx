// SPDX-License-Identifier: Apache-2.0
/** Creates an invitation to become a contact, and accepts one. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Answers, Status } from '../rpc/answers';
import { quote } from '../model/commands';
import { extractInvitation } from '../model/contacts';
import { displayName } from '../model/names';
import { Action, Command, EquivalentCommand, Section } from '../components/parts';
import { usePolling } from '../rpc/polling';
import { useRequests } from '../rpc/requests';
import { useWords } from '../i18n/words';
import { Failure, NameInput } from './contacts';

const VALID_HOURS = [1, 24, 168, 720];
const HOUR_MS = 3_600_000;

function NameField({ name, label, value, set, isOptional = false }: { name: string; label: string; value: string; set: (to: string) => void; isOptional?: boolean }): JSX.Element {
	return <p class="choose"><label>{label} <NameInput name={name} required={!isOptional} value={value} set={set} /></label></p>;
}

export function InviteContactPage({ status }: { status: Status }): JSX.Element {
	const w = useWords(), t = w.contacts, requests = useRequests();
	const [ownName, setOwnName] = useState(status.node.name ?? ''), [hours, setHours] = useState(24);
	const [made, setMade] = useState<Answers['contact.invite'] | null>(null);
	const create = (e: Event): void => {
		e.preventDefault();
		void requests.send('contact.invite', { own_name: ownName.trim(), valid_ms: hours * HOUR_MS }).then(setMade);
	};
	if (made) {
		return (
			<>
				<h1>{t.invited}</h1>
				<p class="lead">{t.invitedLead(w.span(hours * HOUR_MS))}</p>
				<Command>{made.invitation}</Command>
				{made.only_here ? <p class="alert warning" role="alert">{t.onlyHere} {t.whyOnlyHere[made.only_here]}</p> : null}
				<p class="buttons"><Action to="contacts">{t.back}</Action></p>
			</>
		);
	}
	return (
		<>
			<h1>{t.inviteHead}</h1>
			<p class="lead">{t.inviteLead}</p>
			<form onSubmit={create}>
				<NameField name="own" label={t.ownName} value={ownName} set={setOwnName} />
				<p class="choose"><label>{w.ops.validFor} <select value={hours} onChange={(e) => { setHours(Number(e.currentTarget.value)); }}>
					{VALID_HOURS.map((n) => <option key={n} value={n}>{w.span(n * HOUR_MS)}</option>)}
				</select></label></p>
				<p class="buttons"><button class="go" disabled={requests.isBusy}>{t.create}</button></p>
			</form>
			<Failure of={requests.failure} />
			{ownName.trim() ? <EquivalentCommand><Command>{`p2posctl contact invite --as ${quote(ownName.trim())} --ttl ${hours}h`}</Command></EquivalentCommand> : null}
		</>
	);
}

/** Follows the inviter's answer. The page cannot change the configuration, so it only shows the relay's command. */
function Accepted({ result }: { result: Answers['contact.accept'] }): JSX.Element {
	const t = useWords().contacts, id = result.contact.peer_id;
	const contact = usePolling('contact.find', 1000, { text: id }).data?.contacts.find((c) => c.peer_id === id) ?? result.contact;
	const who = <bdi>{displayName(contact)}</bdi>, answer = result.invited ? contact.answer : 'accepted';
	const isRefused = answer !== null && answer !== 'accepted' && answer !== 'waiting';
	const [head, lead] = answer === 'accepted' ? [t.isContact(who), null] : answer === 'waiting' ? [t.isUsed(who), t.isUsedLead]
		: isRefused ? [t.refused(who), t.refusedLead] : [t.noAnswer(who), t.noAnswerLead];
	return (
		<>
			<h1>{head}</h1>
			{lead ? <p class="lead">{lead}</p> : null}
			<p class="buttons">{answer === 'accepted' ? <Action to={`talk/${id}`} isPrimary>{t.write}</Action> : null}<Action to="contacts">{t.back}</Action></p>
			{result.relay && !isRefused ? <Section title={t.relay} about={t.relayAbout}><Command>{`sudo p2posctl config set relay.via ${quote(JSON.stringify([result.relay]))}`}</Command></Section> : null}
		</>
	);
}

export function AcceptContactPage({ status }: { status: Status }): JSX.Element {
	const t = useWords().contacts, requests = useRequests();
	const [pasted, setPasted] = useState(''), [ownName, setOwnName] = useState(status.node.name ?? ''), [name, setName] = useState('');
	const [result, setResult] = useState<Answers['contact.accept'] | null>(null);
	const from = extractInvitation(pasted), own = ownName.trim(), other = name.trim();
	const accept = (e: Event): void => {
		e.preventDefault();
		void requests.send('contact.accept', { from, own_name: own, ...(other ? { name: other } : {}) }).then(setResult);
	};
	if (result) return <Accepted result={result} />;
	return (
		<>
			<h1>{t.acceptHead}</h1>
			<p class="lead">{t.acceptLead}</p>
			<form onSubmit={accept}>
				<div class="unlock"><label>{t.invitation}
					<textarea required rows={4} autocomplete="off" spellcheck={false} placeholder="p2pos-contact://…" value={pasted} onInput={(e) => { setPasted(e.currentTarget.value); }} />
				</label></div>
				<NameField name="own" label={t.ownName} value={ownName} set={setOwnName} />
				<NameField name="other" label={t.theirName} value={name} set={setName} isOptional />
				<p class="buttons"><button class="go" disabled={requests.isBusy}>{t.acceptNow}</button></p>
			</form>
			<Failure of={requests.failure} />
			{own && from.startsWith('p2pos-contact://') ? (
				<EquivalentCommand><Command>{`p2posctl contact accept --no-relay --as ${quote(own)}${other ? ` --name ${quote(other)}` : ''} ${quote(from)}`}</Command></EquivalentCommand>
			) : null}
		</>
	);
}
