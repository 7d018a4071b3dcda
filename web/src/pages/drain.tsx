// SPDX-License-Identifier: Apache-2.0
/** Drain and undrain. The server runs the safe drain itself, so it continues when the page is closed. */
import type { JSX } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { Id, Status, Warning } from '../rpc/answers';
import { named, sentence } from '../model/daemon-text';
import { displayName, nameOf } from '../model/names';
import { BackendContext, usePolling } from '../rpc/polling';
import { AuthorNote } from '../components/authorship';
import { useWords } from '../i18n/words';
import { Confirm, Consequences, type Operation, Outcome, Warnings } from './confirm';

const SAFE_DRAIN = { method: 'node.drain', params: { safe: true, background: true } } as const;
const POLL_MS = 1000;

export function DrainPage({ status, id }: { status: Status; id: Id }): JSX.Element {
	const w = useWords(), text = w.ops.draining;
	const backend = useContext(BackendContext), member = status.members.find((m) => m.peer_id === id);
	const [last, setLast] = useState({ count: 0, warnings: [] as Warning[] });
	// Only the server itself knows the consequences and the progress of its drain.
	const canAsk = id === status.node.peer_id || backend?.askAt !== undefined;
	const check = usePolling('node.check', POLL_MS, member && canAsk ? { operation: 'drain' } : null, last.count, id);
	if (!member) return <Outcome>{w.notAMember(nameOf(id))}</Outcome>;

	// An earlier result must not say "safe to stop" of a server that no longer responds.
	const name = displayName(member), current = check.refused ? null : check.data, drain = current?.drain;
	const consequences = canAsk ? <Consequences check={check} /> : null;
	const confirm = (operations: Operation[], leave = w.ops.cancel): JSX.Element => (
		<Confirm operations={operations} server={id} status={status} command="p2posctl node drain --wait" leave={leave} onDone={(warnings) => { setLast({ count: last.count + 1, warnings }); }} />
	);

	if (drain?.state === 'running') return (
		<>
			<h1>{text.running(name)}</h1>
			<p class="lead">{text.continues}</p>
			<p class="alert warning" role="status">{text.waiting(w.diagnoses?.drainSteps[drain.step] ?? named(drain.reason))}</p>
			{w.diagnoses ? consequences : null}
			{confirm([{ label: text.cancel, method: 'node.undrain', isSecondary: true }], w.nav.cluster)}
		</>
	);
	if (drain?.state === 'done' && current?.safe) return <Outcome>{text.done(name)} <i class="ok">{text.safeToStop}</i></Outcome>;

	const failure = drain?.state === 'failed' ? <p class="alert" role="alert">{text.failed} <span lang="en">{sentence(named(drain.reason))}</span></p> : null;
	if (member.drained_at || drain?.state === 'done') return (
		<>
			<h1>{text.done(name)}</h1>
			<p class="lead">{text.unconfirmed}</p>
			{failure}
			<Warnings of={last.warnings} />
			{last.warnings.length ? null : consequences}
			{confirm(current ? [{ label: text.confirm, ...SAFE_DRAIN }] : [], w.nav.cluster)}
		</>
	);

	const safely: Operation = { label: current?.safe === false ? text.whenSafe : text.label, ...SAFE_DRAIN, isDisabled: !current };
	const anyway: Operation = { label: text.anyway, method: 'node.drain', params: { force: true }, isSecondary: true };
	return (
		<>
			<h1>{text.question(name)}</h1>
			<p class="lead">{text.effect}</p>
			{failure}
			{consequences}
			{confirm(current?.safe === false ? [safely, anyway] : [safely])}
		</>
	);
}

export function UndrainPage({ status, id }: { status: Status; id: Id }): JSX.Element {
	const w = useWords(), text = w.ops.undraining;
	const member = status.members.find((m) => m.peer_id === id);
	if (!member) return <Outcome>{w.notAMember(nameOf(id))}</Outcome>;
	if (!member.drained_at) return <Outcome>{text.done(displayName(member))}</Outcome>;
	return (
		<>
			<h1>{text.question(displayName(member))}</h1>
			<p class="lead">{text.effect}</p>
			<AuthorNote action="drained" by={member.drained_by} />
			<Confirm operations={[{ label: text.label, method: 'node.undrain', params: member.drained_by ? { force: true } : {} }]} server={id} status={status} command="p2posctl node undrain" />
		</>
	);
}
