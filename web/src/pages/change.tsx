// SPDX-License-Identifier: Apache-2.0
/** Previews a membership change and its effect on quorum. With an admin bundle, the page signs and publishes it.
 * Otherwise it shows the command that does. */
import type { ComponentChildren, JSX } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { Id, Params, Status } from '../rpc/answers';
import { BackendContext, usePolling } from '../rpc/polling';
import { commandFor, type Draft, draftLink, isEmpty, NO_DRAFT, readDraft, toggled } from '../model/draft';
import { learn, nameOf, short } from '../model/names';
import { Action, Command } from '../components/parts';
import type { Entry } from '../model/roles';
import { endpoint } from '../model/servers';
import { faultText, useWords, type Words } from '../i18n/words';
import { Effect } from './effect';
import { Signing } from './sign';

function paramsOf(d: Draft): Params {
	if (d.back) return { rollback: d.back };
	if (d.tags) return { tag: d.tags.id, set_tags: d.tags.set, remove_tags: d.tags.remove };
	if (d.role) return { [d.role.voting ? 'promote' : 'demote']: [d.role.id] };
	return { ...(d.add.length ? { add: d.add } : {}), ...(d.remove.length ? { remove: d.remove } : {}) };
}

/** Returns the confirmation question for a draft, and the message that is shown after the change. */
function ask(w: Words, d: Draft, isFirst: boolean): { question: ComponentChildren; done: ComponentChildren } {
	const [id = ''] = [...d.add, ...d.remove], who = <b>{nameOf((d.role ?? d.tags)?.id ?? id)}</b>, role = w.roles.name(d.role?.voting);
	if (d.tags) return { question: w.description.question(who), done: w.description.done(who) };
	if (d.role) return { question: w.roles.question(who, role), done: w.roles.done(who, role) };
	if (isFirst) return { question: w.ops.firstQuestion(d.add.length), done: w.ops.firstDone };
	if (d.back) return { question: w.goBack(d.back.slice(0, 8)), done: w.isBack };
	if (d.add.length + d.remove.length > 1) return { question: w.changeAll(d.add.length + d.remove.length), done: w.isChanged };
	return d.add.length ? { question: w.letIn(who), done: w.isIn(who) } : { question: w.putOut(who), done: w.isOut(who) };
}

export function ChangePage({ route, status }: { route: string[]; status: Status }): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), draft = readDraft(route), subject = draft.role ?? draft.tags;
	const { data: plan, refused } = usePolling('member.plan', 2000, isEmpty(draft) ? null : paramsOf(draft), status.cluster.snapshot?.hash);
	const members = (plan?.draft as { members: Entry[] } | undefined)?.members;
	const check = usePolling('node.check', 2000, plan?.changed && members ? { operation: 'publish', members } : null);
	const asking = usePolling('member.pending', 3000).data?.pending ?? [];
	const [isFirst] = useState(status.cluster.snapshot === null), { question, done } = ask(w, draft, isFirst);
	learn(asking);

	if (isEmpty(draft)) return <><h1>{w.noChange}</h1><p class="lead"><a href="#/members">{w.nav.members}</a></p></>;
	if (subject && !status.members.some((m) => m.peer_id === subject.id)) return <h1>{w.notAMember(<b>{nameOf(subject.id)}</b>)}</h1>;
	if (refused && !plan) return <><h1>{question}</h1><p class="lead">{w.cannot(faultText(w, refused))}</p></>;
	if (!plan) return <p class="lead">{w.loading}</p>;
	// p2posctl also refuses to sign with a skewed clock.
	const needsForce = check.data?.safe === false || plan.warnings.some((x) => x.type === 'clock_skew' || x.type === 'service_stops');
	const isChecked = !plan.changed || Boolean(check.data ?? check.refused);
	const hasComma = draft.tags && [...draft.tags.set, ...draft.tags.remove].some((tag) => tag.includes(','));
	const command = hasComma ? <p class="lead">{w.description.needsFile}</p> : isChecked ? <Command>{commandFor(draft, asking.map((p) => p.peer_id), needsForce)}</Command> : <p class="soft">{w.ops.checking}</p>;
	if (backend?.admin) return <Signing backend={backend} admin={backend.admin} {...{ draft, plan, status, question, done, command }} />;
	if (!plan.changed) return <h1>{done}</h1>;
	return (
		<>
			<h1>{question}</h1>
			<Effect plan={plan} />
			<p class="lead">{w.typeIt}{plan.added.length ? <> {w.compare}</> : null}</p>
			{command}
		</>
	);
}

/** Returns a function that links to the draft with one more change. */
export function useChangeLink(draft: Draft = NO_DRAFT): (what: 'add' | 'remove', id: Id) => string {
	const signs = useContext(BackendContext)?.admin;
	return (what, id) => (signs ? draftLink(toggled(draft, what, id)) : `#/${what === 'add' ? 'approve' : 'remove'}/${id}`);
}

/** Lists the pending requests to change the membership. */
export function PendingRequests({ status, draft = NO_DRAFT }: { status: Status; draft?: Draft }): JSX.Element {
	const w = useWords();
	const linkTo = useChangeLink(draft);
	const asked = usePolling('member.pending', 3000).data;
	const now = Date.parse(status.generated_at);
	const news = asked?.pending.filter((p) => !draft.add.includes(p.peer_id)), leaving = asked?.leaving.filter((p) => !draft.remove.includes(p.peer_id));
	learn(asked?.pending ?? []);
	return (
		<>
			{news?.length ? <h2>{w.joinRequests}</h2> : null}
			{news?.map((p, i) => (
				<div class="ask" key={p.peer_id}>
					<span>{w.asks(nameOf(p.peer_id), w.span(now - Date.parse(p.first_seen_at)), p.invitation !== null)}
						<small>{p.address ? `${w.ops.from(endpoint(p.address))} · ` : null}{!p.voting ? `${w.roles.name(false)} · ` : null}{p.tags ? `${p.tags} · ` : null}{nameOf(p.peer_id) === short(p.peer_id) ? null : <code>{short(p.peer_id)}</code>}</small></span>
					<Action to={linkTo('add', p.peer_id)} of={nameOf(p.peer_id)} isPrimary={!i && isEmpty(draft)}>{w.approve}</Action>
					<Action to={`reject/${p.peer_id}`} of={nameOf(p.peer_id)}>{w.ops.reject}</Action>
				</div>
			))}
			{leaving?.length ? <h2>{w.leaveRequests}</h2> : null}
			{leaving?.map((p) => (
				<div class="ask" key={p.peer_id}>
					<span>{w.wantsOut(nameOf(p.peer_id))}</span>
					<Action to={linkTo('remove', p.peer_id)}>{w.remove}</Action>
				</div>
			))}
		</>
	);
}

/** On a server without a snapshot: proposes one with this server and the nodes that are connected to it. */
export function FirstSnapshot({ status }: { status: Status }): JSX.Element {
	const w = useWords();
	// Anybody can connect to an unconfigured server, so the others are approved one by one afterwards.
	const add = [status.node.peer_id];
	return <div class="ask"><span>{w.ops.firstSnapshotLead}<small>{add.map(nameOf).join(', ')}</small></span><Action to={draftLink({ add, remove: [] })} isPrimary>{w.ops.firstSnapshot}</Action></div>;
}
