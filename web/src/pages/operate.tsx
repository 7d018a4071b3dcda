// SPDX-License-Identifier: Apache-2.0
/** Move, stop, pause, drain and reject. Each page first shows the change, its effect and the equivalent command. */
import type { ComponentChildren, JSX } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { Id, Method, Params, Status } from '../answers';
import { BackendContext, usePolling, useMayOperate } from '../polling';
import { quote } from '../commands';
import { predictImpact, readyStandbys } from '../health';
import { displayName, learn, nameOf } from '../names';
import { EquivalentCommand, Command } from '../parts';
import { compareText, endpoint } from '../servers';
import { faultText, useWords } from '../words';
import { useWorkloads } from '../workloads';

interface ConfirmProps {
	label: string;
	method: Method;
	params?: Params;
	/** The server on which it must run; without it, any server will do. */
	server?: Id;
	command: string;
	status: Status;
	onDone?: () => void;
}

/** The button that performs an operation, if this page has the right to, and the command that does the same. */
function Confirm({ label, method, params, server, command, status, onDone }: ConfirmProps): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), mayOperate = useMayOperate();
	const [isBusy, setBusy] = useState(false), [failure, setFailure] = useState<unknown>(null);
	const target = server ?? status.node.peer_id, isPossible = mayOperate === true && (target === status.node.peer_id || backend?.askAt !== undefined);
	const run = (): void => {
		if (!backend) return;
		setBusy(true);
		setFailure(null);
		(backend.askAt?.(target, method, params) ?? backend.ask(method, params)).then(onDone, setFailure).finally(() => { setBusy(false); });
	};
	if (mayOperate === null) return <p class="lead">{w.loading}</p>;
	return (
		<>
			{isPossible ? <p class="buttons"><button type="button" class="go" disabled={isBusy} onClick={run}>{isBusy ? w.ops.working : label}</button><a class="button" href="#/">{w.ops.cancel}</a></p>
				: <p class="lead spaced">{mayOperate ? w.ops.otherServer : w.ops.notPermitted}</p>}
			{failure ? <p class="alert" role="alert">{faultText(w, failure)}</p> : null}
			<EquivalentCommand about={server ? w.ops.runOn(nameOf(server)) : w.ops.runAnywhere}><Command>{command}</Command></EquivalentCommand>
		</>
	);
}

function Outcome({ children, lead }: { children: ComponentChildren; lead?: string }): JSX.Element {
	const w = useWords();
	return <><h1>{children}</h1><p class="lead">{lead}</p><p><a class="button" href="#/">{w.nav.cluster}</a></p></>;
}

/** What becomes of the services and leases on these servers. */
export function ImpactList({ ids }: { ids: Id[] }): JSX.Element {
	const w = useWords();
	return <>{predictImpact(useWorkloads(), ids).map(({ name, to }) => (
		<p key={name} class={to.length ? 'impact' : 'alert'}>
			{to.length ? w.ops.impactMoves(<b>{name}</b>, to.map(nameOf).sort(compareText)) : w.ops.impactStops(<b>{name}</b>)}
		</p>
	))}</>;
}

/** Moves a service, or a lease that belongs to no service. */
export function MovePage({ status, name, to }: { status: Status; name: string; to: Id }): JSX.Element {
	const w = useWords();
	const { services, leases } = useWorkloads(), service = services.find((s) => s.service === name), lease = leases.find((l) => l.name === name);
	const holder = (service ?? lease)?.holder ?? null;
	const standbys = service ? readyStandbys(service).sort((a, b) => b.priority - a.priority || compareText(displayName(a), displayName(b))).map((c) => c.peer_id) : lease?.standbys ?? [];
	// The choice is fixed when the page opens, so that it does not change while the user reads it.
	const [from] = useState(holder), [target, setTarget] = useState(to || (standbys[0] ?? ''));
	if (!service && !lease) return <Outcome>{w.ops.unknownService(name)}</Outcome>;
	if (holder === target && service?.state !== 'starting') return <Outcome>{service?.state === 'failing' ? w.ops.inState.failing(name) : w.ops.runsOn(name, nameOf(target))}</Outcome>;
	if (service?.paused) return <Outcome lead={w.ops.resumeFirst}>{w.ops.pausing.pause.done(name)}</Outcome>;
	if (!target || !from) return <Outcome>{from ? w.ops.hasNoStandby(name) : w.ops.inState.no_holder(name)}</Outcome>;
	const kind = service ? 'service' : 'lease', verb = service ? 'move' : 'transfer';
	return (
		<>
			<h1>{w.ops.moveQuestion(name, nameOf(target))}</h1>
			<p class="lead">{w.ops.moveEffect(name, nameOf(holder ?? from), nameOf(target))}</p>
			<p class="choose"><label>{w.ops.moveTo} <select value={target} onChange={(e) => { setTarget(e.currentTarget.value); }}>
				{[...new Set([...standbys, target])].map((id) => <option key={id} value={id}>{nameOf(id)}</option>)}
			</select></label></p>
			<Confirm label={w.ops.moveNow} method={`${kind}.move`} params={{ [kind]: name, peer: target }} status={status} command={`p2posctl ${kind} ${verb} ${quote(name)} ${quote(target)}`} />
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
			<Confirm label={text.label} method={`service.${verb}`} params={{ service: name }} status={status} command={`p2posctl service ${verb} ${quote(name)}`} />
		</>
	);
}

export function OrderPage({ status, name, verb }: { status: Status; name: string; verb: 'stop' | 'start' | 'restart' }): JSX.Element {
	const w = useWords();
	const service = useWorkloads().services.find((s) => s.service === name), text = w.ops.orders[verb];
	const [isDone, setDone] = useState(false);
	if (!service) return <Outcome>{w.ops.unknownService(name)}</Outcome>;
	if (isDone) return <Outcome>{text.done(name)}</Outcome>;
	return (
		<>
			<h1>{text.question(name)}</h1>
			<p class="lead">{text.effect}</p>
			<Confirm label={text.label} method={`service.${verb}`} params={{ service: name }} status={status} command={`p2posctl service ${verb} ${quote(name)}`} onDone={() => { setDone(true); }} />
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
			<Confirm label={w.ops.dismissNow} method="lease.dismiss" params={{ lease: name }} status={status} command={`p2posctl lease release ${quote(name)}`} />
		</>
	);
}

export function DrainPage({ status, id, verb }: { status: Status; id: Id; verb: 'drain' | 'undrain' }): JSX.Element {
	const w = useWords();
	const member = status.members.find((m) => m.peer_id === id), text = w.ops.draining[verb];
	const held = predictImpact(useWorkloads(), [id]).map((x) => x.name);
	if (!member) return <Outcome>{w.notAMember(nameOf(id))}</Outcome>;
	const name = displayName(member), { quorum } = status.cluster;
	if (Boolean(member.drained_at) === (verb === 'drain')) return <Outcome lead={verb === 'drain' ? w.ops.stillHolds(held) : ''}>{text.done(name)}</Outcome>;
	// Other drained servers may stop at any time, so they do not count.
	const remaining = status.members.filter((m) => m.peer_id !== id && m.state !== 'offline' && !m.drained_at).length;
	return (
		<>
			<h1>{text.question(name)}</h1>
			<p class="lead">{text.effect}</p>
			{verb === 'drain' ? <><ImpactList ids={[id]} /><p class={remaining < quorum ? 'alert' : 'impact'}>{w.ops.quorumWithout(name, remaining, quorum)}</p></> : null}
			<Confirm label={text.label} method={`node.${verb}`} server={id} status={status} command={`p2posctl node ${verb}`} />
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
			<Confirm label={w.ops.rejectNow} method="member.reject" params={{ peer: id }} server={status.node.peer_id} status={status}
				command={`p2posctl member reject ${quote(id)}`} onDone={() => { setDone(true); }} />
		</>
	);
}
