// SPDX-License-Identifier: Apache-2.0
/** Components that several pages share. */
import type { ComponentChildren, JSX } from 'preact';
import { useContext, useRef, useState } from 'preact/hooks';
import type { Id, Member } from '../rpc/answers';
import { BackendContext } from '../rpc/polling';
import { chooseTicks, type Span } from '../model/bands';
import { hasPlaceholder } from '../model/commands';
import { displayName, short } from '../model/names';
import { useWords } from '../i18n/words';

/** A peer's name, followed by its abbreviated ID in small type. */
export function PeerName({ of, link = true }: { of: { peer_id: Id; name?: string | null }; link?: boolean }): JSX.Element {
	const name = <b>{displayName(of)}</b>;
	return <>{link ? <a href={`#/member/${of.peer_id}`}>{name}</a> : name}{of.name ? <span class="id">{short(of.peer_id)}</span> : null}</>;
}

/** A `ref` callback that focuses an element. It does nothing on touch screens, where the keyboard would cover the
 * page. */
export function focus(to: HTMLElement | null): void {
	if (matchMedia('(pointer: fine)').matches) to?.focus({ preventScroll: true });
}

interface ActionProps {
	/** The page that previews the change. */
	to: string;
	/** What it acts on, for screen readers. */
	of?: string;
	isSmall?: boolean;
	isPrimary?: boolean;
	children: string;
}

/** A button that leads to a change. The read-only address shows none. */
export function Action({ to, of, isSmall = false, isPrimary = false, children }: ActionProps): JSX.Element | null {
	if (useContext(BackendContext)?.isReadOnly) return null;
	return <a class={`button${isSmall ? ' small' : ''}${isPrimary ? ' go' : ''}`} href={to.startsWith('#') ? to : `#/${to}`} aria-label={of && `${children} ${of}`}>{children}</a>;
}

/** A command to be copied, which does the same on a terminal. A template with placeholders gets no Copy button. */
export function Command({ children }: { children: string }): JSX.Element {
	const w = useWords();
	const code = useRef<HTMLElement>(null), [copied, setCopied] = useState('');
	const copy = async (): Promise<void> => {
		try {
			await navigator.clipboard.writeText(children);
		} catch {
			// A page that is served over plain HTTP has no clipboard API.
			if (code.current) getSelection()?.selectAllChildren(code.current);
			// eslint-disable-next-line @typescript-eslint/no-deprecated
			if (!document.execCommand('copy')) return;
		}
		setCopied(children);
	};
	return (
		<div class="command">
			<code ref={code}>{children}</code>
			{hasPlaceholder(children) ? <small>{w.ops.replaceFirst}</small> : <button type="button" onClick={() => void copy()}>{copied === children ? w.copied : w.copy}</button>}
		</div>
	);
}

/** Shows the equivalent command in its own section, or alone if the page has no key for the change. */
export function EquivalentCommand({ isOnly = false, about = '', children }: { isOnly?: boolean; about?: string; children: ComponentChildren }): JSX.Element {
	const w = useWords();
	return isOnly ? <>{children}</> : <Section title={w.byHand} about={about}>{children}</Section>;
}

/** The time axis of the bands in the same column. */
export function Axis({ from, to }: { from: number; to: number }): JSX.Element {
	const w = useWords();
	return (
		<svg class="axis" role="img" aria-label={w.lastPeriod(w.span(to - from))}>
			{chooseTicks(to - from).map((age, i, all) => {
				const percent = 100 - (100 * age) / (to - from), x = `${percent}%`, anchor = !age ? 'end' : percent < 8 ? 'start' : 'middle';
				// A narrow screen has room for the oldest label and "now".
				return <g key={age}><line x1={x} x2={x} y1="15" y2="20" /><text x={x} y="11" class={`${anchor}${i && i < all.length - 1 ? ' hide' : ''}`}>{age ? `−${w.span(age)}` : w.now}</text></g>;
			})}
		</svg>
	);
}

/** The availability of a member over time: online, offline (a thin line) or unknown. */
export function Band({ spans, from, to }: { spans: Span[]; from: number; to: number }): JSX.Element {
	const w = useWords();
	const gone = spans.filter((x) => !x.up);
	const text = gone.length ? w.bandAway(gone.length, w.span(gone.reduce((sum, x) => sum + x.to - x.from, 0))) : spans.length ? w.bandAll : w.bandNone;
	const at = (ms: number): number => Math.round(((Math.max(ms, from) - from) / (to - from)) * 100000) / 100;
	return (
		<svg class="band" viewBox="0 0 1000 14" preserveAspectRatio="none" role="img" aria-label={text}>
			<title>{text}</title>
			<rect class="base" y="7" width="1000" height="1" />
			{spans.map((x) => {
				// A minimum width keeps even a brief outage visible.
				const width = Math.max(at(x.to) - at(x.from), 3), left = Math.min(at(x.from), 1000 - width);
				return x.up ? <rect class="up" x={left} y="4" width={width} height="6" />
					: <g key={x.from}><rect class="gap" x={left} width={width} height="14" /><rect class="down" x={left} y="6" width={width} height="2" /></g>;
			})}
		</svg>
	);
}

/** Returns a short label for a member's state. */
export function seen(m: Member, now: number, w: ReturnType<typeof useWords>): string {
	if (m.drained_at) return m.state === 'offline' ? w.drainedOffline : w.drained;
	if (m.state === 'self') return w.thisOne;
	if (m.restarting) return w.restarting;
	if (m.state === 'online') return w.now;
	return m.last_seen_at ? w.awayFor(w.span(now - Date.parse(m.last_seen_at))) : w.never;
}

export function Section({ title, about, children }: { title: string; about?: string; children: ComponentChildren }): JSX.Element {
	return <section><h2>{title}{about ? <small>{about}</small> : null}</h2>{children}</section>;
}
