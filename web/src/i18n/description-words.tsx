// SPDX-License-Identifier: Apache-2.0
/** The text about tags and the rest of the cluster description. */
import type { ComponentChildren as Text } from 'preact';

export const descriptionEn = {
	about: 'only granted tags select a server or give it rights',
	granted: 'granted',
	claimed: 'claimed by the server, not granted',
	claims: (tags: string): string => `Not granted: ${tags}`,
	grant: 'Grant…',
	deny: 'Deny…',
	newTags: 'New tags',
	question: (who: Text): Text => <>Change the tags of {who}?</>,
	done: (who: Text): Text => <>The tags of {who} are up to date.</>,
	needsFile: <>The command splits tags at commas. Change this one with <code>p2posctl cluster export</code> and <code>cluster apply</code>.</>,
	toAdd: 'To grant',
	toRemove: 'To withdraw',
	toDeny: 'To deny',
	kinds: { name: 'name', tag: 'tag', denial: 'claim to', admin: 'admin name', candidate: 'non-voting candidate', services: 'non-voting candidates need a grant', other: 'entry' } as Record<string, string>,
	formerDenial: 'denial of',
	candidates: (words: string): string => (words ? `Non-voting members that may be candidates: ${words}.` : 'No non-voting member may be a candidate.'),
};

export const descriptionZh: typeof descriptionEn = {
	about: '只有已授予的标签才能用于选择服务器或赋予权限',
	granted: '已授予',
	claimed: '服务器自行声明，未授予',
	claims: (tags) => `未授予：${tags}`,
	grant: '授予…',
	deny: '拒绝…',
	newTags: '新标签',
	question: (who) => <>更改 {who} 的标签？</>,
	done: (who) => <>{who} 的标签已更新。</>,
	needsFile: <>该命令以逗号分隔标签。请用 <code>p2posctl cluster export</code> 和 <code>cluster apply</code> 更改此标签。</>,
	toAdd: '将授予',
	toRemove: '将撤回',
	toDeny: '将拒绝',
	kinds: { name: '名称', tag: '标签', denial: '声明的标签', admin: '管理员名称', candidate: '非投票候选', services: '非投票候选需要授权', other: '条目' },
	formerDenial: '拒绝记录',
	candidates: (words) => (words ? `可成为候选的非投票成员：${words}。` : '非投票成员均不可成为候选。'),
};
