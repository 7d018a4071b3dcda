// SPDX-License-Identifier: Apache-2.0
/** "Add a server": creates an invitation, shows the command for the new server, and then its join request. */
import type { JSX } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { Answers, Status } from '../rpc/answers';
import { BackendContext, usePolling, useMayOperate } from '../rpc/polling';
import { quote } from '../model/commands';
import { EquivalentCommand, Command } from '../components/parts';
import { faultText, useWords } from '../i18n/words';
import { PendingRequests } from './change';

const VALID_HOURS = [1, 24, 168];

function Invitation({ made, status }: { made: Answers['invite.make']; status: Status }): JSX.Element {
	const w = useWords();
	const isRequested = usePolling('member.pending', 2000).data?.pending.some((p) => p.invitation === made.invite.id);
	return (
		<>
			<h1>{w.ops.invited}</h1>
			<p class="lead">{w.ops.invitedLead(w.span(Date.parse(made.invite.until) - Date.parse(made.invite.made_at)))}</p>
			<Command>{`sudo p2posctl join ${quote(made.join)}`}</Command>
			<Command>sudo systemctl start p2posd</Command>
			{isRequested ? null : <p class="lead spaced">{w.ops.awaitingRequest}</p>}
			<PendingRequests status={status} />
		</>
	);
}

export function InvitePage({ status }: { status: Status }): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), mayOperate = useMayOperate();
	const [hours, setHours] = useState(24), [typed, setTyped] = useState(''), [isNonVoting, setNonVoting] = useState(false);
	const [made, setMade] = useState<Answers['invite.make'] | null>(null), [failure, setFailure] = useState<unknown>(null), [isBusy, setBusy] = useState(false);
	const tags = typed.split(/[\s,]+/).filter(Boolean);
	const create = (e: Event): void => {
		e.preventDefault();
		setBusy(true);
		backend?.ask('invite.make', { ttl_s: hours * 3600, tags: tags.join(), ...isNonVoting ? { non_voting: true } : {} }).then(setMade, setFailure).finally(() => { setBusy(false); });
	};
	if (made) return <Invitation made={made} status={status} />;
	return (
		<>
			<h1>{w.ops.inviteQuestion(status.cluster.id)}</h1>
			<p class="lead">{w.ops.inviteEffect}</p>
			<form onSubmit={create}>
				<p class="choose"><label>{w.ops.validFor} <select value={hours} onChange={(e) => { setHours(Number(e.currentTarget.value)); }}>
					{VALID_HOURS.map((n) => <option key={n} value={n}>{w.span(n * 3600_000)}</option>)}
				</select></label></p>
				<p class="choose"><label>{w.ops.inviteTags} <input name="tags" autocomplete="off" spellcheck={false} placeholder="role=db, zone=fra1" value={typed} onInput={(e) => { setTyped(e.currentTarget.value); }} /></label></p>
				<p class="choose"><label><input type="checkbox" checked={isNonVoting} onChange={(e) => { setNonVoting(e.currentTarget.checked); }} /> {w.roles.invite}</label></p>
				{mayOperate ? <p class="buttons"><button class="go" disabled={isBusy}>{w.ops.inviteNow}</button></p> : mayOperate === null ? null : <p class="lead">{w.ops.notPermitted}</p>}
			</form>
			{failure ? <p class="alert" role="alert">{faultText(w, failure)}</p> : null}
			<EquivalentCommand about={w.ops.runAnywhere}><Command>{`p2posctl invite --ttl ${hours}h${isNonVoting ? ' --non-voting' : ''}${tags.map((tag) => ` --tag ${quote(tag)}`).join('')}`}</Command></EquivalentCommand>
		</>
	);
}
