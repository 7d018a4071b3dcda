// SPDX-License-Identifier: Apache-2.0
/** The frame around every page: the cluster's name, the queried server and the navigation. */
import type { ComponentChildren, JSX } from 'preact';
import { useContext, useEffect } from 'preact/hooks';
import type { Status } from './rpc/answers';
import { BackendContext, usePolling } from './rpc/polling';
import { quote } from './model/commands';
import { AdminsPage, RevokePage } from './pages/admins';
import { BootstrapLink, BootstrapPage } from './pages/bootstrap';
import { ChangePage } from './pages/change';
import { ClusterPage } from './pages/cluster';
import { AcceptContactPage, InviteContactPage } from './pages/contact-invite';
import { ContactsPage } from './pages/contacts';
import { DrainPage, UndrainPage } from './pages/drain';
import { GroupPage } from './pages/group';
import { HistoryPage } from './pages/history';
import { InvitePage } from './pages/invite';
import { MemberPage, MembersPage } from './pages/members';
import { MessagesPage } from './pages/messages';
import { NewAdminPage } from './pages/new-admin';
import { DismissPage, MovePage, OrderPage, PausePage, RejectPage } from './pages/operate';
import { ServicePage } from './pages/services';
import { ConversationPage } from './pages/conversation';
import { RenewPage } from './pages/renew';
import { WhyPage } from './pages/why';
import { isGroup, useMessaging } from './model/messaging';
import { displayName, learn, nameOf } from './model/names';
import { useRoute } from './route';
import { StaleNotice, useStaleAge } from './components/stale';
import { clockTime } from './model/time';
import { faultText, useWords } from './i18n/words';
import { usePolledWorkloads, WorkloadsContext } from './model/workloads';

/** The equivalent command for each view. A page that makes a change shows its own command. */
const COMMANDS: Record<string, string> = {
	'': 'p2posctl status', cluster: 'p2posctl status', members: 'p2posctl member list', history: 'p2posctl member history', admins: 'p2posctl admin list', why: 'p2posctl explain', member: 'p2posctl explain ID',
	service: 'p2posctl service show ID', messages: 'p2posctl msg list', group: 'p2posctl group list', talk: 'p2posctl msg list --with ID', 'group-talk': 'p2posctl msg list --group ID',
	contacts: 'p2posctl contact list', bootstrap: 'p2posctl bootstrap list',
};

/** The navigation entry to which each page belongs. */
const PARENTS: Record<string, string> = {
	members: 'members', member: 'members', approve: 'members', remove: 'members', change: 'members', history: 'history', back: 'history',
	promote: 'members', demote: 'members', tag: 'members', invite: 'members', reject: 'members', drain: 'members', undrain: 'members', bootstrap: 'members',
	contacts: 'contacts', 'invite-contact': 'contacts', 'accept-contact': 'contacts',
	messages: 'messages', talk: 'messages', group: 'messages', admins: 'admins', revoke: 'admins', 'new-admin': 'admins', renew: 'admins', why: 'why',
};

function Page({ route, status }: { route: string[]; status: Status }): JSX.Element {
	const [at = '', id = ''] = route;
	switch (at) {
		case 'members': return <><MembersPage status={status} route={route} /><BootstrapLink /></>;
		case 'bootstrap': return <BootstrapPage />;
		case 'member': return <MemberPage key={id} status={status} id={id} />;
		case 'service': return <ServicePage status={status} name={id} />;
		case 'move': return <MovePage key={route.join()} status={status} name={id} to={route[2] ?? ''} />;
		case 'dismiss': return <DismissPage key={id} status={status} name={id} />;
		case 'stop':
		case 'start':
		case 'restart': return <OrderPage key={route.join()} status={status} name={id} verb={at} />;
		case 'pause':
		case 'resume': return <PausePage key={route.join()} status={status} name={id} verb={at} />;
		case 'drain': return <DrainPage key={id} status={status} id={id} />;
		case 'undrain': return <UndrainPage key={id} status={status} id={id} />;
		case 'reject': return <RejectPage key={id} status={status} id={id} />;
		case 'invite': return <InvitePage status={status} />;
		case 'messages': return <MessagesPage status={status} text={id} />;
		case 'contacts': return <ContactsPage status={status} />;
		case 'invite-contact': return <InviteContactPage status={status} />;
		case 'accept-contact': return <AcceptContactPage status={status} />;
		case 'group': return <GroupPage key={id} status={status} id={id} />;
		case 'talk': return <ConversationPage key={route.join()} status={status} id={id} at={Number(route[2] ?? 0) || 0} opensAtEnd={route[2] === 'end'} />;
		case 'history': return <HistoryPage status={status} />;
		case 'admins': return <AdminsPage status={status} />;
		case 'revoke': return <RevokePage key={id} id={id} status={status} />;
		case 'renew': return <RenewPage status={status} />;
		case 'new-admin': return <NewAdminPage status={status} />;
		case 'why': return <WhyPage status={status} />;
		case 'approve':
		case 'remove':
		case 'promote':
		case 'demote':
		case 'tag':
		case 'change':
		case 'back': return <ChangePage key={route.join()} route={route} status={status} />;
		default: return <ClusterPage status={status} />;
	}
}

/** Sets the title of the tab, with the number of unread messages. */
function Title({ text }: { text: string }): null {
	const messaging = useMessaging(), count = messaging?.talks.reduce((sum, t) => sum + messaging.countNew(t), 0), title = count ? `(${count}) ${text}` : text;
	useEffect(() => { document.title = title; }, [title]);
	return null;
}

/** The number of unread messages and waiting files, shown on every page. */
function Unread(): JSX.Element | null {
	const messaging = useMessaging(), count = messaging?.talks.reduce((sum, t) => sum + messaging.countNew(t), messaging.asking.size);
	return count ? <b class="count">{count}</b> : null;
}

/** `tools` are the controls that the backend adds to the header. */
export function App({ switchLanguage, tools }: { switchLanguage: () => void; tools?: ComponentChildren }): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), seenFrom = backend?.admin ? w.remote.seenOver : w.seenFrom;
	const typed = useRoute();
	const { data: status, refused, asOf: statusAsOf } = usePolling('node.status', 2000);
	// A node that was set up without a cluster is used for its contacts. One that waits for approval has a system key.
	const home = backend?.messaging && status?.node.state_reason === 'no_system_pubkey' ? 'contacts' : 'cluster';
	const route = !typed[0] && home === 'contacts' ? [home] : typed;
	const { workloads, asOf: workloadsAsOf } = usePolledWorkloads(status);
	const asOf = statusAsOf === null ? null : Math.min(statusAsOf, workloadsAsOf), staleAge = useStaleAge(asOf);
	learn(status ? [status.node, ...status.members] : []);
	const title = status ? `${(home === 'cluster' && status.cluster.id) || displayName(status.node)} · p2pos` : 'p2pos';
	const [at = '', id = ''] = route, inGroup = at === 'talk' && isGroup(id);
	const command = COMMANDS[inGroup ? 'group-talk' : at]?.replace('ID', () => quote(inGroup ? nameOf(id).slice(1) : at === 'service' ? id : id.slice(0, 20)));
	const error = refused ? <p class="alert" role="alert">{refused.reason === 'gone' && !backend?.isReadOnly ? w.gone : refused.reason === 'closed' ? (backend?.isReadOnly ? w.ops.badToken : w.closed) : w.noAnswer(faultText(w, refused))}{refused.reason === 'shutting_down' ? <> {w.startDaemon} <code class="whole">sudo systemctl start p2posd</code></> : null}</p> : null;

	return (
		<>
			<Title text={title} />
			<header>
				<b>{status && home === 'cluster' ? status.cluster.id : 'p2pos'}</b>
				{status ? <span class="hide">{seenFrom(displayName(status.node))}</span> : null}
				{asOf === null ? null : <time class="hide">{w.stale.asOf(clockTime(asOf, staleAge))}</time>}
				{backend?.isReadOnly ? <span class="badge">{w.ops.readOnly}</span> : null}
				{tools}
				<button type="button" class="language" lang={w.code === 'en' ? 'zh' : 'en'} onClick={switchLanguage}>{w.other}</button>
			</header>
			<nav>
				{(Object.keys(w.nav) as (keyof typeof w.nav)[]).filter((page) => !['messages', 'contacts'].includes(page) || backend?.messaging).map((page) => (
					<a key={page} href={page === home ? '#/' : `#/${page}`} aria-current={(PARENTS[at] ?? 'cluster') === page ? 'page' : undefined}>{w.nav[page]}{page === 'messages' ? <Unread /> : null}</a>
				))}
			</nav>
			<main class={refused ? 'stale' : ''}>
				{staleAge ? <StaleNotice ageMs={staleAge}>{error}</StaleNotice> : error}
				{status && workloads ? <WorkloadsContext.Provider value={workloads}><Page route={route} status={status} /></WorkloadsContext.Provider>
					: refused ? null : <p class="lead">{w.loading}</p>}
			</main>
			{command ? <footer>{w.sameOnTerminal} <code>{command}</code></footer> : null}
		</>
	);
}
