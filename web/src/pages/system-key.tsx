// SPDX-License-Identifier: Apache-2.0
/** Asks for the system key for one operation, and wipes it afterwards. */
import type { ComponentChildren, JSX } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { KeyPair } from '../crypto/canon';
import type { Admin } from '../rpc/backend';
import { readSystemKey } from '../crypto/signed';
import { faultText, useWords } from '../i18n/words';

interface Props {
	admin: Pick<Admin, 'system'>;
	button: string;
	use: (system: KeyPair) => Promise<void>;
	/** Additional form fields. */
	children?: ComponentChildren;
}

export function SystemKey({ admin, button, use, children }: Props): JSX.Element {
	const w = useWords();
	const input = useRef<HTMLInputElement>(null);
	const [failed, setFailed] = useState<unknown>(null);
	const [busy, setBusy] = useState(false);
	const go = async (e: Event): Promise<void> => {
		e.preventDefault();
		const text = input.current?.value ?? '';
		let key: KeyPair | null = null;
		if (input.current) input.current.value = '';
		setBusy(true);
		setFailed(null);
		try {
			key = readSystemKey(text, admin.system);
			await use(key);
		} catch (e) {
			setFailed(e);
		}
		key?.seed.fill(0);
		setBusy(false);
	};
	return (
		<form class="unlock" onSubmit={(e) => void go(e)}>
			<label>{w.systemKey}<input ref={input} class="secret" name="system-key" autocomplete="off" spellcheck={false} /><small>{w.systemKeyAbout}</small></label>
			{children}
			<p class="buttons"><button class="go" disabled={busy}>{busy ? w.publishing : button}</button></p>
			{failed ? <p class="alert" role="alert">{faultText(w, failed)}</p> : null}
		</form>
	);
}
