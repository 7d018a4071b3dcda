// SPDX-License-Identifier: Apache-2.0
/** Creates a group, changes its members, or leaves it. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Id, Status } from '../rpc/answers';
import { useMessaging } from '../model/messaging';
import { nameOf } from '../model/names';
import { focus } from '../components/parts';
import { navigate } from '../route';
import { compareText } from '../model/servers';
import { faultText, useWords } from '../i18n/words';

export function GroupPage({ status, id }: { status: Status; id: Id }): JSX.Element {
	const w = useWords(), messaging = useMessaging(), group = messaging?.groups.find((g) => g.id === id), self = status.node.peer_id;
	const [name, setName] = useState(''), [chosen, setChosen] = useState<Id[] | null>(null), [isLeaving, setLeaving] = useState(false), [wrong, setWrong] = useState('');
	const before = group?.members.filter((x) => x !== self) ?? [], members = chosen ?? before;
	const contacts = messaging?.contacts.filter((c) => !c.blocked) ?? [];
	const others = [...new Set([...[...status.members, ...contacts].map((x) => x.peer_id), ...before])].filter((x) => x !== self).sort((a, b) => compareText(nameOf(a), nameOf(b)));
	const isOurs = !group || group.creator === self;
	if (!messaging || (id && !group)) return <><h1>{w.nav.messages}</h1><p class="lead">{messaging?.isKnown ? w.talk.noGroup : w.loading}</p></>;

	const act = async (deed: () => Promise<string>): Promise<void> => {
		try {
			navigate(await deed());
		} catch (e) {
			setWrong(faultText(w, e));
		}
		messaging.refresh();
	};
	// The node validates the name, which may use any script, and its refusal states the rule.
	const save = async (): Promise<string> => {
		if (!group) return `#/talk/${(await messaging.wire.ask('group.create', { name: name.trim(), to: members })).group.id}`;
		const joins = members.filter((x) => !before.includes(x)), leaves = before.filter((x) => !members.includes(x));
		if (joins.length) await messaging.wire.ask('group.add', { group: id, to: joins });
		if (leaves.length) await messaging.wire.ask('group.remove', { group: id, to: leaves });
		return `#/talk/${id}`;
	};
	const leave = async (): Promise<string> => {
		await messaging.wire.ask('group.leave', { group: id });
		return '#/messages';
	};
	return (
		<form onSubmit={(e) => { e.preventDefault(); void act(save); }}>
			<h1>{group ? w.talk.groupHead(nameOf(id)) : w.talk.newGroupHead}</h1>
			<p class="lead">{isOurs ? w.talk.groupLead : w.talk.groupBy(nameOf(group.creator))}</p>
			{group ? null : <p class="add"><label for="name">{w.talk.groupName}</label><input id="name" ref={focus} required maxLength={64} autocomplete="off" spellcheck={false}
				placeholder="ops" value={name} onInput={(e) => { setName(e.currentTarget.value); }} /></p>}
			<fieldset disabled={!isOurs}>{(isOurs ? others : others.filter((x) => members.includes(x))).map((peer) => (
				<label key={peer}><input type="checkbox" checked={members.includes(peer)}
					onChange={(e) => { setChosen(e.currentTarget.checked ? [...members, peer] : members.filter((x) => x !== peer)); }} /> <bdi>{nameOf(peer)}</bdi></label>
			))}</fieldset>
			{wrong ? <p class="alert" role="alert">{wrong}</p> : null}
			{isLeaving ? (
				<div class="ask" role="alertdialog">
					<span>{(isOurs ? w.talk.askEnd : w.talk.askLeave)(nameOf(id))}</span>
					<button type="button" class="go" ref={focus} onClick={() => { void act(leave); }}>{w.talk.doLeave}</button>
					<button type="button" onClick={() => { setLeaving(false); }}>{w.talk.stay}</button>
				</div>
			) : (
				<p class="buttons">
					{isOurs ? <button class="go" disabled={!members.length}>{group ? w.talk.save : w.talk.create}</button> : null}
					{group ? <button type="button" onClick={() => { setLeaving(true); }}>{w.talk.leaveGroup}</button> : null}
				</p>
			)}
		</form>
	);
}
