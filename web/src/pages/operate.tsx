// SPDX-License-Identifier: Apache-2.0
/** Move, stop, pause and reject. Each page first shows the change, its effect and the equivalent command. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Answers, Id, Status, Warning } from '../rpc/answers';
import { type Polled, usePolling } from '../rpc/polling';
import { quote } from '../model/commands';
import { moveTargets } from '../model/health';
import { displayName, learn, nameOf } from '../model/names';
import { compareText, endpoint } from '../model/servers';
import { useWords } from '../i18n/words';
import { useWorkloads } from '../model/workloads';
import { Confirm, Consequences, Outcome } from './confirm';

/** If the check itself fails, the button stays usable: the daemon refuses a blocked move or stop in any case. */
const isBlocked = (check: Polled<Answers['node.check']>): boolean => !check.refused && !check.data?.safe;

/** Moves a service, or a lease that belongs to no service. */
export function MovePage({ status, name, to }: { status: Status; name: string; to: Id }): JSX.Element {
	const w = useWords();
	const { services, leases } = useWorkloads(), service = services.find((s) => s.service === name), lease = leases.find((l) => l.name === name);
	const holder = (service ?? lease)?.holder ?? null;
	const standbys = service ? moveTargets(service).sort((a, b) => Number(a.last_choice) - Number(b.last_choice) || b.priority - a.priority || compareText(displayName(a), displayName(b))).map((c) => c.peer_id) : lease?.standbys ?? [];
	// The choice is fixed when the page opens, so that it does not change while the user reads it.
	const [from] = useState(holder), [target, setTarget] = useState(to || (standbys[0] ?? ''));
	const [warnings, setWarnings] = useState<Warning[]>([]);
	const kind = service ? 'service' : 'lease', verb = service ? 'move' : 'transfer';
	const isKnown = Boolean(service ?? lease), hasMoved = holder === target && service?.state !== 'starting';
	const check = usePolling('node.check', 2000, isKnown && target && !hasMoved ? { operation: service ? 'move' : 'release', [kind]: name, peer: target } : null);
	if (!isKnown) return <Outcome>{w.ops.unknownService(name)}</Outcome>;
	if (hasMoved) return <Outcome warnings={warnings}>{service?.state === 'failing' ? w.ops.inState.failing(name) : w.ops.runsOn(name, nameOf(target))}</Outcome>;
	if (!target || !from) return <Outcome>{from ? w.ops.hasNoStandby(name) : w.ops.inState.no_holder(name)}</Outcome>;
	const isDisabled = isBlocked(check);
	return (
		<>
			<h1>{w.ops.moveQuestion(name, nameOf(target))}</h1>
			<p class="lead">{w.ops.moveEffect(name, nameOf(holder ?? from), nameOf(target))}</p>
			<p class="choose"><label>{w.ops.moveTo} <select value={target} onChange={(e) => { setTarget(e.currentTarget.value); }}>
				{[...new Set([...standbys, target])].map((id) => <option key={id} value={id}>{nameOf(id)}</option>)}
			</select></label></p>
			<Consequences check={check} />
			<Confirm operations={[{ label: w.ops.moveNow, method: `${kind}.move`, params: { [kind]: name, peer: target }, isDisabled }]} status={status} onDone={setWarnings}
				command={`p2posctl ${kind} ${verb} ${quote(name)} ${quote(target)}`} />
		</>
	);
}

export function PausePage({ status, name, verb }: { status: Status; name: string; verb: 'pause' | 'resume' }): JSX.Element {
	const w = useWords();
	const service = useWorkloads().services.find((s) => s.service === name), text = w.ops.pausing[verb];
	if (!service) return <Outcome>{w.ops.unknownService(name)}</Outcome>;
	if (service.paused === (verb === 'pause')) return <Outcome>{text.done(name)}</Outcome>;
	return (
		<>
			<h1>{text.question(name)}</h1>
			<p class="lead">{text.effect}</p>
			<Confirm operations={[{ label: text.label, method: `service.${verb}`, params: { service: name } }]} status={status} command={`p2posctl service ${verb} ${quote(name)}`} />
		</>
	);
}

export function OrderPage({ status, name, verb }: { status: Status; name: string; verb: 'stop' | 'start' | 'restart' }): JSX.Element {
	const w = useWords();
	const service = useWorkloads().services.find((s) => s.service === name), text = w.ops.orders[verb];
	/** Null until the operation has succeeded. */
	const [warnings, setWarnings] = useState<Warning[] | null>(null);
	const isChecked = verb === 'stop', check = usePolling('node.check', 2000, isChecked && service && !warnings ? { operation: 'stop', service: name } : null);
	if (!service) return <Outcome>{w.ops.unknownService(name)}</Outcome>;
	if (warnings) return <Outcome warnings={warnings}>{text.done(name)}</Outcome>;
	const isDisabled = isChecked && isBlocked(check);
	return (
		<>
			<h1>{text.question(name)}</h1>
			<p class="lead">{text.effect}</p>
			{isChecked ? <Consequences check={check} /> : null}
			<Confirm operations={[{ label: text.label, method: `service.${verb}`, params: { service: name }, isDisabled }]} status={status} command={`p2posctl service ${verb} ${quote(name)}`} onDone={setWarnings} />
		</>
	);
}

export function DismissPage({ status, name }: { status: Status; name: string }): JSX.Element {
	const w = useWords();
	if (!useWorkloads().leases.some((l) => l.name === name && l.vacancy === 'expired')) return <Outcome>{w.ops.dismissed(name)}</Outcome>;
	return (
		<>
			<h1>{w.ops.dismissQuestion(name)}</h1>
			<p class="lead">{w.ops.dismissEffect}</p>
			<Confirm operations={[{ label: w.ops.dismissNow, method: 'lease.dismiss', params: { lease: name } }]} status={status} command={`p2posctl lease release ${quote(name)}`} />
		</>
	);
}

export function RejectPage({ status, id }: { status: Status; id: Id }): JSX.Element {
	const w = useWords();
	const pending = usePolling('member.pending', 2000).data?.pending, request = pending?.find((p) => p.peer_id === id);
	const [isDone, setDone] = useState(false);
	learn(pending ?? []);
	if (isDone) return <Outcome>{w.ops.rejected(nameOf(id))}</Outcome>;
	if (!pending) return <p class="lead">{w.loading}</p>;
	if (!request) return <Outcome>{w.ops.noRequest(nameOf(id))}</Outcome>;
	return (
		<>
			<h1>{w.ops.rejectQuestion(nameOf(id))}</h1>
			<p class="lead">{w.ops.rejectEffect(displayName(status.node))}</p>
			<dl><div><dt>{w.id}</dt><dd><code>{id}</code></dd></div>{request.address ? <div><dt>{w.address}</dt><dd>{endpoint(request.address)}</dd></div> : null}</dl>
			<Confirm operations={[{ label: w.ops.rejectNow, method: 'member.reject', params: { peer: id } }]} server={status.node.peer_id} status={status}
				command={`p2posctl member reject ${quote(id)}`} onDone={() => { setDone(true); }} />
		</>
	);
}
