// SPDX-License-Identifier: Apache-2.0
/** A change that an admin signs in the page: on top of the list in force, verified, and never over what somebody else changed meanwhile. */
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Id, Plan, Status } from '../answers';
import { useAsk } from '../ask';
import type { Admin, Door } from '../door';
import { applied, difference, type Difference, type Draft, draftLink, isGrave, majority, toggled } from '../draft';
import { calls, nameOf, short } from '../names';
import { ByHand } from '../parts';
import { Overtaken, publish, readCurrent, readList } from '../publish';
import { type List, peersOf } from '../signed';
import { faultText, useWords } from '../words';
import { Effect, People } from './effect';

interface SigningProps {
	door: Door;
	admin: Admin;
	draft: Draft;
	plan: Plan;
	status: Status;
	question: ComponentChildren;
	done: ComponentChildren;
	command: JSX.Element;
}

export function Signing({ door, admin, draft, plan, status, question, done, command }: SigningProps): JSX.Element {
	const w = useWords();
	/** The list that the page began with, and the one in force: only what the system key vouches for is changed. */
	const [lists, setLists] = useState<{ first: List | null; held: List | null; wanted: Id[] } | null>(null);
	const [failed, setFailed] = useState<unknown>(null);
	const [busy, setBusy] = useState(false);
	const [typed, setTyped] = useState('');
	const [took, setTook] = useState<List | null>(null);
	/** Read again when the list changes, and until it could be read. */
	const when = lists ? status.cluster.snapshot?.hash : status.generated_at;

	useEffect(() => {
		const read = async (): Promise<void> => {
			const held = await readCurrent(door, admin), wanted = draft.back ? peersOf(await readList(door, admin, draft.back)) : [];
			setLists((was) => ({ first: was ? was.first : held, held, wanted }));
			setFailed(null);
		};
		read().catch(setFailed);
	}, [door, admin, when, draft.back]);

	if (!lists) return failed ? <><h1>{question}</h1><p class="alert" role="alert">{faultText(w, failed)}</p></> : <p class="lead">{w.loading}</p>;
	const { first, held, wanted } = lists, before = peersOf(held), after = applied(before, draft, wanted), own = difference(before, after);
	const size = held?.document.members.length ?? 0;
	const shown: Plan = {
		...plan, ...own, members: { before: size, after: after.length }, quorum: { before: majority(size), after: majority(after.length) },
	};
	const theirs = difference(peersOf(first), before);
	if (!own.added.length && !own.removed.length) return <><h1>{done}</h1>{took ? <Taken list={took} status={status} /> : null}</>;

	const go = async (e: Event): Promise<void> => {
		e.preventDefault();
		setBusy(true);
		setFailed(null);
		try {
			const list = await publish(door, admin, held, after);
			setTook(list);
			setLists({ first: list, held: list, wanted });
		} catch (e) {
			if (e instanceof Overtaken) setLists({ first, held: e.by, wanted });
			else setFailed(e);
		}
		setBusy(false);
	};
	const isOne = draft.add.length + draft.remove.length < 2;
	const leaveOut = (id: Id): string | null => (isOne || draft.back ? null : draftLink(toggled(draft, draft.add.includes(id) ? 'add' : 'remove', id)));
	const grave = isGrave(shown);
	return (
		<>
			<h1>{question}</h1>
			{!held || first?.hash === held.hash ? null : <Meanwhile theirs={theirs} by={held.document.issuer_peer_id} isBack={Boolean(draft.back)} />}
			<Effect plan={shown} leaveOut={leaveOut} />
			{own.added.length ? <p class="lead">{w.compare}</p> : null}
			<form onSubmit={(e) => void go(e)}>
				{grave ? <p><label>{w.typeNumber} <input class="number" inputMode="numeric" autocomplete="off" value={typed} onInput={(e) => { setTyped(e.currentTarget.value); }} /></label></p> : null}
				<p class="buttons">
					<button class="go" disabled={busy || (grave && typed.trim() !== String(after.length))}>{busy ? w.publishing : w.publish}</button>
					{draft.back || !held ? null : <a class="button" href={draftLink(draft, 'members')}>{w.changeMore}</a>}
				</p>
			</form>
			{failed ? <p class="alert" role="alert">{faultText(w, failed)}</p> : null}
			<ByHand>{command}</ByHand>
		</>
	);
}

/** Another admin was faster: what he changed. What the draft does is then shown on top of it. */
function Meanwhile({ theirs, by, isBack }: { theirs: Difference; by: Id; isBack: boolean }): JSX.Element {
	const w = useWords();
	return (
		<div class="alert" role="alert">
			<p>{w.meanwhile(short(by))} {isBack ? w.undoes : w.onTop}</p>
			<dl><People of={theirs.added} label={w.joined} /><People of={theirs.removed} label={w.left} /></dl>
		</div>
	);
}

/** Each member's answer to a list that was published. */
function Taken({ list, status }: { list: List; status: Status }): JSX.Element {
	const w = useWords();
	const nodes = useAsk('status.nodes', 1000).data?.nodes ?? [];
	const answers = new Map(nodes.map((n) => [n.peer_id, n]));
	const say = (id: Id): string => {
		const n = answers.get(id);
		return !nodes.length ? w.isAsked : !n || n.error || !n.snapshot ? w.fetchesLater : n.snapshot.hash === list.hash ? w.hasIt : w.hasAnother;
	};
	return (
		<>
			<p class="lead">{w.readAgain(calls(status.node))}</p>
			<table class="effect taken"><tbody>{peersOf(list).map((id) => <tr key={id}><th scope="row"><b>{nameOf(id)}</b></th><td class="soft">{say(id)}</td></tr>)}</tbody></table>
			<p><a class="button" href="#/members">{w.nav.members}</a></p>
		</>
	);
}
