// SPDX-License-Identifier: Apache-2.0
/** Move, stop, pause and reject. Each page first shows the change, its effect and the equivalent command. */
import type { JSX } from 'preact';
import { useContext, useRef, useState } from 'preact/hooks';
import type { Answers, Id, Status } from '../rpc/answers';
import { Refused } from '../rpc/backend';
import { BackendContext, type Polled, usePolling } from '../rpc/polling';
import { quote } from '../model/commands';
import { moveTargets } from '../model/health';
import { displayName, learn, nameOf } from '../model/names';
import { compareText, endpoint } from '../model/servers';
import { AuthorNote } from '../components/authorship';
import { useWords } from '../i18n/words';
import { useWorkloads } from '../model/workloads';
import { Command } from '../components/parts';
import { Confirm, Consequences, Outcome, type Reply, ReplyNotice } from './confirm';
import { ServiceSummary } from './services';

const REJECT_AT_MAX = 16; // other servers to which a rejection is sent; the page names the rest

/** If the check itself fails, the button stays usable: the daemon refuses a blocked move or stop in any case. */
const isBlocked = (check: Polled<Answers['node.check']>): boolean => !check.refused && !check.data?.safe;

/** The result of an operation is the live state of the service, with the reply below it. `target` is that of a move. */
function ServiceResult({ status, name, reply, target }: { status: Status; name: string; reply: Reply | null; target?: Id }): JSX.Element {
	const w = useWords();
	// The shared list of services can be older than the reply.
	const services = usePolling('service.list', 1000, {}, Number(reply !== null)).data?.services, s = services?.find((x) => x.service === name);
	if (!s) return services ? <Outcome>{w.ops.unknownService(name)}</Outcome> : <p class="lead">{w.loading}</p>;
	const isElsewhere = target && !reply?.failure && s.state === 'running' && s.holder !== target;
	return (
		<>
			<ServiceSummary status={status} s={s} />
			{isElsewhere ? <p class="alert" role="alert">{w.ops.notOn(name, nameOf(target))}</p> : null}
			<ReplyNotice of={reply} />
			<p class="buttons"><a class="button" href={`#/service/${name}`}>{w.ops.candidates}</a><a class="button" href="#/">{w.nav.cluster}</a></p>
		</>
	);
}

/** Moves a service, or a lease that belongs to no service. */
export function MovePage({ status, name, to }: { status: Status; name: string; to: Id }): JSX.Element {
	const w = useWords();
	const { services, leases } = useWorkloads(), service = services.find((s) => s.service === name), lease = leases.find((l) => l.name === name);
	const holder = (service ?? lease)?.holder ?? null;
	const standbys = service ? moveTargets(service).sort((a, b) => Number(a.last_choice) - Number(b.last_choice) || b.priority - a.priority || compareText(displayName(a), displayName(b))).map((c) => c.peer_id) : lease?.standbys ?? [];
	// The choice is fixed when the page opens, so that it does not change while the user reads it.
	const [from] = useState(holder), [target, setTarget] = useState(to || (standbys[0] ?? ''));
	const [reply, setReply] = useState<Reply | null>(null);
	const kind = service ? 'service' : 'lease', verb = service ? 'move' : 'transfer', isKnown = Boolean(service ?? lease);
	// The question never returns, even if the service does.
	const isOver = useRef(false);
	isOver.current ||= reply !== null || holder !== from || holder === target;
	const check = usePolling('node.check', 2000, isKnown && target && !isOver.current ? { operation: service ? 'move' : 'release', [kind]: name, peer: target } : null);
	if (!isKnown) return <Outcome>{w.ops.unknownService(name)}</Outcome>;
	if (service && isOver.current) return <ServiceResult {...{ status, name, reply, target }} />;
	if (isOver.current || !from) return <Outcome reply={reply}>{holder ? w.ops.runsOn(name, nameOf(holder)) : w.ops.inState.no_holder(name)}</Outcome>;
	if (!target) return <Outcome>{w.ops.hasNoStandby(name)}</Outcome>;
	const isDisabled = isBlocked(check);
	return (
		<>
			<h1>{w.ops.moveQuestion(name, nameOf(target))}</h1>
			<p class="lead">{w.ops.moveEffect(name, nameOf(from), nameOf(target))}</p>
			<p class="choose"><label>{w.ops.moveTo} <select value={target} onChange={(e) => { setTarget(e.currentTarget.value); }}>
				{[...new Set([...standbys, target])].map((id) => <option key={id} value={id}>{nameOf(id)}</option>)}
			</select></label></p>
			<Consequences check={check} />
			<Confirm operations={[{ label: w.ops.moveNow, method: `${kind}.move`, params: { [kind]: name, peer: target }, isDisabled }]} status={status} onReply={setReply}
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
			<AuthorNote action="paused" by={service.paused_by} />
			<Confirm operations={[{ label: text.label, method: `service.${verb}`, params: { service: name, ...service.paused_by && { force: true } } }]} status={status} command={`p2posctl service ${verb} ${quote(name)}`} />
		</>
	);
}

export function OrderPage({ status, name, verb }: { status: Status; name: string; verb: 'stop' | 'start' | 'restart' }): JSX.Element {
	const w = useWords();
	const service = useWorkloads().services.find((s) => s.service === name), text = w.ops.orders[verb];
	const [reply, setReply] = useState<Reply | null>(null);
	const isChecked = verb === 'stop', check = usePolling('node.check', 2000, isChecked && service && !reply ? { operation: 'stop', service: name } : null);
	if (!service) return <Outcome>{w.ops.unknownService(name)}</Outcome>;
	if (reply) return <ServiceResult {...{ status, name, reply }} />;
	const isDisabled = isChecked && isBlocked(check), pausedBy = verb === 'restart' ? service.paused_by : undefined;
	return (
		<>
			<h1>{text.question(name)}</h1>
			<p class="lead">{text.effect}</p>
			{isChecked ? <Consequences check={check} /> : null}
			<AuthorNote action="stopped" by={service.stopped_by} /><AuthorNote action="paused" by={pausedBy} />
			<Confirm operations={[{ label: text.label, method: `service.${verb}`, params: { service: name, ...verb !== 'stop' && (service.stopped_by ?? pausedBy) && { force: true } }, isDisabled }]} status={status} command={`p2posctl service ${verb} ${quote(name)}`} onReply={setReply} />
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
	const backend = useContext(BackendContext), command = `p2posctl member reject ${quote(id)}`;
	/** Each server keeps its own join requests. These may still list the peer. */
	const [left, setLeft] = useState<Id[] | null>(null);
	const rejectElsewhere = (): void => {
		const others = status.members.filter((m) => m.state === 'online').map((m) => m.peer_id);
		const forget = (server: Id): void => { setLeft((was) => was?.filter((x) => x !== server) ?? null); };
		setLeft(others);
		for (const server of others.slice(0, REJECT_AT_MAX))
			backend?.askAt?.(server, 'member.reject', { peer: id }).then(() => { forget(server); }, (e: unknown) => { if (e instanceof Refused && e.reason === 'not_found') forget(server); });
	};
	learn(pending ?? []);
	if (left) return (
		<>
			<Outcome>{w.ops.rejected(nameOf(id))}</Outcome>
			{left.length ? <><p class="lead spaced">{w.ops.stillListed(w.ops.someOf(left.slice(0, 3).map(nameOf), Math.max(0, left.length - 3)))}</p><Command>{command}</Command></> : null}
		</>
	);
	if (!pending) return <p class="lead">{w.loading}</p>;
	if (!request) return <Outcome>{w.ops.noRequest(nameOf(id))}</Outcome>;
	return (
		<>
			<h1>{w.ops.rejectQuestion(nameOf(id))}</h1>
			<p class="lead">{w.ops.rejectEffect(displayName(status.node))}</p>
			<dl><div><dt>{w.id}</dt><dd><code>{id}</code></dd></div>{request.address ? <div><dt>{w.address}</dt><dd>{endpoint(request.address)}</dd></div> : null}</dl>
			<Confirm operations={[{ label: w.ops.rejectNow, method: 'member.reject', params: { peer: id } }]} server={status.node.peer_id} status={status}
				command={command} onDone={rejectElsewhere} />
		</>
	);
}
