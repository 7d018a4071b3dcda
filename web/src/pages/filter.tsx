// SPDX-License-Identifier: Apache-2.0
/** Search, tag filters and paging for a table of servers. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Member } from '../rpc/answers';
import { countTags, filterServers, sortServers } from '../model/servers';
import { useWords } from '../i18n/words';

const TAG_BUTTONS_MAX = 12; // the search finds the rarer tags

interface Props {
	members: Member[];
	/** The number of rows before "Show more". */
	pageSize: number;
	/** With fewer servers, the controls are hidden. */
	searchFrom: number;
	children: (rows: Member[]) => JSX.Element;
}

export function ServerFilter({ members, pageSize, searchFrom, children }: Props): JSX.Element {
	const w = useWords();
	const [query, setQuery] = useState(''), [chosen, setChosen] = useState<string[]>([]), [isExpanded, setExpanded] = useState(false);
	const found = sortServers(filterServers(members, query, chosen)), rows = isExpanded ? found : found.slice(0, pageSize);
	const tags = [...new Set([...countTags(members).slice(0, TAG_BUTTONS_MAX).map(([tag]) => tag), ...chosen])];
	const toggle = (tag: string): void => { setChosen(chosen.includes(tag) ? chosen.filter((x) => x !== tag) : [...chosen, tag]); };
	return (
		<>
			{members.length < searchFrom && !query && !chosen.length ? null : (
				<div class="filter" role="search">
					<input type="search" aria-label={w.ops.search} placeholder={w.ops.search} spellcheck={false} value={query} onInput={(e) => { setQuery(e.currentTarget.value); }} />
					{tags.map((tag) => <button key={tag} type="button" class="tag" aria-pressed={chosen.includes(tag)} onClick={() => { toggle(tag); }}>{tag}</button>)}
					{found.length < members.length ? <span class="soft" role="status">{w.ops.matches(found.length, members.length)}</span> : null}
				</div>
			)}
			{children(rows)}
			{rows.length < found.length ? <button type="button" class="more" onClick={() => { setExpanded(true); }}>{w.more(found.length - rows.length)}</button> : null}
		</>
	);
}
