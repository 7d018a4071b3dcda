// SPDX-License-Identifier: Apache-2.0
/** The granted and the claimed tags of a member, and the controls that change them. */
import type { JSX } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { Member } from '../rpc/answers';
import { BackendContext } from '../rpc/polling';
import { tagLink } from '../model/draft';
import { Action, Section } from '../components/parts';
import { navigate } from '../route';
import { claimsOf, tagsOf } from '../model/servers';
import { useWords } from '../i18n/words';

export function TagList({ m }: { m: Member }): JSX.Element {
	const t = useWords().description, claims = claimsOf(m);
	return <>{tagsOf(m).join(', ')}{claims.length ? <div class="warning">{t.claims(claims.join(', '))}</div> : null}</>;
}

export function MemberTags({ m }: { m: Member }): JSX.Element | null {
	const w = useWords(), t = w.description, isReadOnly = useContext(BackendContext)?.isReadOnly;
	const [typed, setTyped] = useState(''), granted = tagsOf(m), claims = claimsOf(m);
	const button = (sign: '+' | '-', tag: string, label: string): JSX.Element => <Action to={tagLink(m.peer_id, sign, [tag])} of={tag} isSmall>{label}</Action>;
	const grant = (e: Event): void => {
		e.preventDefault();
		navigate(tagLink(m.peer_id, '+', typed.trim().split(/\s*,\s*|\s+(?=\S+=)/).filter(Boolean)));
	};
	if (isReadOnly && !granted.length && !claims.length) return null;
	return (
		<Section title={w.tags} about={t.about}>
			{granted.length || claims.length ? (
				<table class="grants"><tbody>
					{granted.map((tag) => <tr key={tag}><th scope="row" class="wrap">{tag}</th><td class="soft">{t.granted}</td><td class="n">{button('-', tag, w.remove)}</td></tr>)}
					{claims.map((tag) => <tr key={tag}><th scope="row" class="wrap soft">{tag}</th><td class="warning wrap">{t.claimed}</td><td class="n">{button('+', tag, t.grant)} {button('-', tag, t.deny)}</td></tr>)}
				</tbody></table>
			) : null}
			{isReadOnly ? null : (
				<form class="add" onSubmit={grant}>
					<label for="tags">{t.newTags}</label>
					<input id="tags" required autocomplete="off" spellcheck={false} placeholder="role=db, zone=fra1" value={typed} onInput={(e) => { setTyped(e.currentTarget.value); }} />
					<button>{t.grant}</button>
				</form>
			)}
		</Section>
	);
}
