// SPDX-License-Identifier: Apache-2.0
/** Which user has drained a server, or paused or stopped a service, and why. */
import type { JSX } from 'preact';
import type { Authorship } from '../rpc/rpc-types';
import { nameOf } from '../model/names';
import { useWords } from '../i18n/words';

export function AuthorNote({ action, by }: { action: 'drained' | 'paused' | 'stopped'; by: Authorship[] | undefined }): JSX.Element {
	const w = useWords();
	return <>{by?.map((x) => (
		<p key={x.author} class="lead">{w.ops.authored[action](x.author, nameOf(x.peer_id))}{x.author_reason ? <> <q><bdi>{x.author_reason}</bdi></q></> : null}</p>
	))}</>;
}
