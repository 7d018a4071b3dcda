// SPDX-License-Identifier: Apache-2.0
/** Signs a change in the page. It builds on the verified current snapshot, and never overwrites a concurrent change. */
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Id, Plan, Status } from '../rpc/answers';
import { usePolling } from '../rpc/polling';
import { type Admin, type Backend, Refused } from '../rpc/backend';
import { applied, difference, type Difference, type Draft, draftLink, listRefusals, needsConfirmation, majority, toggled } from '../model/draft';
import { type Description, descriptionOf, listChanges } from '../crypto/description';
import { readPast } from '../crypto/key-history';
import { displayName, nameOf, short } from '../model/names';
import { EquivalentCommand } from '../components/parts';
import { ConcurrentChange, isOverridable, publish, type Published, readCurrent } from '../model/publish';
import { compareRoles, isVoter, peerOf } from '../model/roles';
import { type Snapshot, peersOf } from '../crypto/signed';
import { faultText, useWords } from '../i18n/words';
import { Effect, People } from './effect';

interface SigningProps {
	backend: Backend;
	admin: Admin;
	draft: Draft;
	plan: Plan;
	status: Status;
	question: ComponentChildren;
	done: ComponentChildren;
	command: JSX.Element;
}

export function Signing({ backend, admin, draft, plan, status, question, done, command }: SigningProps): JSX.Element {
	const w = useWords();
	/** The snapshot at the time the page opened, and the current one. Both are verified with the system key. */
	const [lists, setLists] = useState<{ first: Snapshot | null; held: Snapshot | null; wanted: Id[] } | null>(null);
	const [failed, setFailed] = useState<unknown>(null);
	/** The node's last refusal that a typed confirmation overrides. */
	const [refusal, setRefusal] = useState<Refused | null>(null);
	const [busy, setBusy] = useState(false);
	const [typed, setTyped] = useState('');
	const [took, setTook] = useState<Published | null>(null);
	/** Reload when the snapshot changes, and keep retrying until the first load succeeds. */
	const when = lists ? status.cluster.snapshot?.hash : status.generated_at;

	useEffect(() => {
		const read = async (): Promise<void> => {
			const held = await readCurrent(backend, admin), wanted = draft.back ? peersOf({ document: await readPast(backend, admin, draft.back) }) : [];
			setLists((was) => ({ first: was ? was.first : held, held, wanted }));
			setFailed(null);
		};
		read().catch(setFailed);
	}, [backend, admin, when, draft.back]);

	if (!lists) return failed ? <><h1>{question}</h1><p class="alert" role="alert">{faultText(w, failed)}</p></> : <p class="lead">{w.loading}</p>;
	const { first, held, wanted } = lists, before = peersOf(held), after = applied(before, draft, wanted, plan.added_non_voting);
	const own = { ...difference(before, after), ...compareRoles(before, after) };
	const size = held?.document.members.length ?? 0;
	const voters = { before: held?.document.members.filter(isVoter).length ?? 0, after: after.filter(isVoter).length };
	// The description of a plan for another snapshot would undo the changes in between. The page lists the changes
	// itself, because the node could omit some.
	const planned = plan.draft as { base_hash: string; description?: Description }, isCurrent = planned.base_hash === (held?.hash ?? '');
	const description = planned.description ?? descriptionOf(held?.document), changes = isCurrent ? listChanges(held?.document, description) : [];
	const shown: Plan = {
		...plan, ...own, description_changes: changes, members: { before: size, after: after.length }, voters, quorum: { before: majority(voters.before), after: majority(voters.after) },
	};
	// This snapshot can be newer than the status.
	if (draft.role && !before.map(peerOf).includes(draft.role.id)) return <h1>{w.notAMember(<b>{nameOf(draft.role.id)}</b>)}</h1>;
	const theirs = difference(peersOf(first), before);
	const isPublished = took !== null && took.list.hash === held?.hash;
	const mayDescribe = Boolean(draft.tags ?? draft.back) && !isPublished;
	if (Object.values(own).every((ids) => !ids.length) && !(mayDescribe && changes.length)) {
		// The node shows a change before a quorum has confirmed it.
		if (busy || (mayDescribe && !isCurrent)) return <><h1>{question}</h1><p class="lead">{busy ? w.publishing : w.loading}</p></>;
		return (
			<>
				<h1>{done}</h1>
				{took?.isUnconfirmed || failed ? <p class="alert" role="alert">{w.unconfirmed}</p> : null}
				{took ? <Propagation list={took.list} status={status} /> : null}
			</>
		);
	}

	const go = async (e: Event): Promise<void> => {
		e.preventDefault();
		setBusy(true);
		setFailed(null);
		try {
			const published = await publish(backend, admin, held, after, [...listRefusals(shown), ...refusal ? [refusal.reason] : []], description), { list } = published;
			setTook(published);
			setLists({ first: list, held: list, wanted });
		} catch (e) {
			if (e instanceof ConcurrentChange) setLists({ first, held: e.by, wanted });
			else if (e instanceof Refused && isOverridable(e)) setRefusal(e);
			else setFailed(e);
			setTyped('');
		}
		setBusy(false);
	};
	const isOne = draft.add.length + draft.remove.length < 2;
	const leaveOut = (id: Id): string | null => (isOne || draft.back ? null : draftLink(toggled(draft, draft.add.includes(id) ? 'add' : 'remove', id)));
	const grave = needsConfirmation(shown) || refusal !== null;
	return (
		<>
			<h1>{question}</h1>
			{!held || first?.hash === held.hash ? null : <ConcurrentChangeNotice theirs={theirs} by={held.document.issuer_peer_id} isBack={Boolean(draft.back)} />}
			<Effect plan={shown} leaveOut={leaveOut} />
			{own.added.length ? <p class="lead">{w.compare}</p> : null}
			{refusal ? <p class="alert" role="alert">{w.refused(faultText(w, refusal))}</p> : null}
			<form onSubmit={(e) => void go(e)}>
				{grave ? <p><label>{w.typeNumber} <input class="number" inputMode="numeric" autocomplete="off" value={typed} onInput={(e) => { setTyped(e.currentTarget.value); }} /></label></p> : null}
				<p class="buttons">
					<button class="go" disabled={busy || !isCurrent || (grave && typed.trim() !== String(after.length))}>{busy ? w.publishing : w.publish}</button>
					{draft.back || draft.role || draft.tags || !held ? null : <a class="button" href={draftLink(draft, 'members')}>{w.changeMore}</a>}
				</p>
			</form>
			{failed ? <p class="alert" role="alert">{faultText(w, failed)}</p> : null}
			<EquivalentCommand>{command}</EquivalentCommand>
		</>
	);
}

/** Shows the concurrent change of another admin. The draft is then applied on top of it. */
function ConcurrentChangeNotice({ theirs, by, isBack }: { theirs: Difference; by: Id; isBack: boolean }): JSX.Element {
	const w = useWords();
	return (
		<div class="alert" role="alert">
			<p>{w.meanwhile(short(by))} {isBack ? w.undoes : w.onTop}</p>
			<dl><People of={theirs.added} label={w.joined} /><People of={theirs.removed} label={w.left} /></dl>
		</div>
	);
}

/** Shows which members have the published snapshot. */
function Propagation({ list, status }: { list: Snapshot; status: Status }): JSX.Element {
	const w = useWords();
	const nodes = usePolling('status.nodes', 1000).data?.nodes ?? [];
	const answers = new Map(nodes.map((n) => [n.peer_id, n]));
	const say = (id: Id): string => {
		const n = answers.get(id);
		return !nodes.length ? w.isAsked : !n || n.error || !n.snapshot ? w.fetchesLater : n.snapshot.hash === list.hash ? w.hasIt : w.hasAnother;
	};
	return (
		<>
			<p class="lead">{w.readAgain(displayName(status.node))}</p>
			<table class="effect taken"><tbody>{peersOf(list).map(peerOf).map((id) => <tr key={id}><th scope="row"><b>{nameOf(id)}</b></th><td class="soft">{say(id)}</td></tr>)}</tbody></table>
			<p><a class="button" href="#/members">{w.nav.members}</a></p>
		</>
	);
}
