// SPDX-License-Identifier: Apache-2.0
/** The parts of a page that performs an operation: what the daemon says about it, the buttons and the outcome. */
import type { ComponentChildren, JSX } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { Answers, Id, Method, Params, Status, Warning } from '../rpc/answers';
import { named, sentence } from '../model/daemon-text';
import { nameOf } from '../model/names';
import { Command, EquivalentCommand } from '../components/parts';
import { BackendContext, type Polled, useMayOperate } from '../rpc/polling';
import { faultText, useWords } from '../i18n/words';

export interface Operation {
	label: string;
	method: Method;
	params?: Params;
	/** Its button comes last, so that it never appears where the user was about to click another. */
	isSecondary?: boolean;
	isDisabled?: boolean;
}

/** The reply to an operation. It says what happened then, and only the live state says what holds now. */
export interface Reply {
	warnings: Warning[];
	failure?: unknown;
}

interface ConfirmProps {
	operations: Operation[];
	/** The server on which they must run; without it, any server will do. */
	server?: Id;
	command: string;
	status: Status;
	/** The label of the link that leaves the page. */
	leave?: string;
	onDone?: (warnings: Warning[]) => void;
	/** Also called after a failure, and if the page no longer shows the buttons. */
	onReply?: (reply: Reply) => void;
}

/** A button for each operation, if this page has the right to perform it, and the equivalent command. */
export function Confirm({ operations, server, command, status, leave, onDone, onReply }: ConfirmProps): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), mayOperate = useMayOperate();
	const [running, setRunning] = useState<string | null>(null), [failure, setFailure] = useState<unknown>(null);
	const target = server ?? status.node.peer_id, isPossible = mayOperate === true && (target === status.node.peer_id || backend?.askAt !== undefined);
	const run = ({ label, method, params }: Operation): void => {
		if (!backend) return;
		setRunning(label);
		setFailure(null);
		(backend.askAt?.(target, method, params) ?? backend.ask(method, params)).then((result) => {
			const { warnings = [] } = result as Partial<Reply>;
			onDone?.(warnings);
			onReply?.({ warnings });
		}, (e: unknown) => {
			setFailure(e);
			onReply?.({ warnings: [], failure: e });
		}).finally(() => { setRunning(null); });
	};
	const button = (x: Operation): JSX.Element => (
		<button key={x.label} type="button" class={x.isSecondary ? '' : 'go'} disabled={running !== null || x.isDisabled} onClick={() => { run(x); }}>{running === x.label ? w.ops.working : x.label}</button>
	);
	if (mayOperate === null) return <p class="lead">{w.loading}</p>;
	return (
		<>
			{isPossible ? (
				<p class="buttons">
					{operations.filter((x) => !x.isSecondary).map(button)}
					<a class="button" href="#/">{leave ?? w.ops.cancel}</a>
					{operations.filter((x) => x.isSecondary).map(button)}
				</p>
			) : <p class="lead spaced">{mayOperate ? w.ops.otherServer : w.ops.notPermitted}</p>}
			{failure ? <p class="alert" role="alert">{faultText(w, failure)}</p> : null}
			<EquivalentCommand about={server ? w.ops.runOn(nameOf(server)) : w.ops.runAnywhere}><Command>{command}</Command></EquivalentCommand>
		</>
	);
}

export function Outcome({ children, reply = null }: { children: ComponentChildren; reply?: Reply | null }): JSX.Element {
	const w = useWords();
	return <><h1>{children}</h1><ReplyNotice of={reply} /><p class="buttons"><a class="button" href="#/">{w.nav.cluster}</a></p></>;
}

export function ReplyNotice({ of }: { of: Reply | null }): JSX.Element {
	const w = useWords(), failure = of?.failure;
	return <>{failure ? <p class="alert" role="alert">{sentence(named(faultText(w, failure)))}</p> : null}<Warnings of={of?.warnings ?? []} /></>;
}

/** The `warnings` in the result of an operation. They name their subject only in the text, so they stay in English. */
export function Warnings({ of }: { of: Warning[] }): JSX.Element {
	return <>{of.map((x) => <p key={x.text} class="alert warning" lang="en">{sentence(named(x.text))}</p>)}</>;
}

const STYLES: Record<string, string> = { info: 'impact', warning: 'alert warning' };

/** Shows the result of node.check, or why there is none. An unknown severity counts as blocking. */
export function Consequences({ check: { data, refused } }: { check: Polled<Answers['node.check']> }): JSX.Element {
	const w = useWords();
	if (refused) return <p class="alert warning">{w.ops.checkFailed(faultText(w, refused))}</p>;
	if (!data) return <p class="impact">{w.ops.checking}</p>;
	return <>{data.consequences.map((x) => (
		<p key={x.text} class={STYLES[x.severity] ?? 'alert'}>{w.diagnoses?.consequences[x.type]?.(x.subject ?? '') ?? sentence(named(x.text))}</p>
	))}</>;
}
