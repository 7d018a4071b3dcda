// SPDX-License-Identifier: Apache-2.0
/**
 * Chinese text for the codes that the daemon reports. In English, the page shows the daemon's own sentences. The tables use codes,
 * because the wording differs between releases. tests/unit/codes.test.ts compares them with the daemon's source.
 */
import type { Verdict } from '../rpc/answers';

type ProblemFacts = Pick<Verdict, 'subject' | 'count' | 'services' | 'without_quorum'>;

export interface Diagnosis {
	text: string;
	fix: string;
}

export interface DiagnosisWords {
	/** The codes of `verdict` and `problems` in node.status that are neither alerts nor findings, or that name their subject. */
	verdicts: Record<string, (v: ProblemFacts) => string>;
	tolerates: (failures: number, leaseWithoutStandby?: string) => string;
	quorumTolerates: (failures: number, serviceThatDoesNot?: string | null) => string;
	toleranceUnknown: string;
	restored: string;
	/** The reasons of `forecast.must_not_fail`. */
	forecasts: Record<string, (service: string) => string>;
	lacking: (members: number) => string;
	/** Replaces the verdict `no_quorum` on a server whose membership is outdated. */
	outdated: (v: ProblemFacts) => string;
	flags: Record<'stopped' | 'without_quorum' | 'paused' | 'definitions_differ' | 'no_standby', string>;
	/** The types of `consequences` in node.check, by their subject. */
	consequences: Record<string, (subject: string) => string>;
	/** What each step of a safe drain waits for. */
	drainSteps: Record<string, string>;
	/** `findings` of node.explain. */
	findings: Record<string, Diagnosis>;
	/** `cause` of node.explain, where it names a problem. */
	causes: Record<string, Diagnosis>;
	/** `lease_status.problem` of node.status. */
	outages: Record<string, Diagnosis>;
	/** The types of `alerts` in node.status that are not also findings. */
	alerts: Record<string, string>;
	/** The reasons of RPC errors. */
	errors: Record<string, string>;
	/** The purpose of a suggested command, by its first words. */
	commands: Record<string, string>;
	original: string;
	offline: string;
}

const SYNC_CLOCKS = '请检查本机和签名主机的时钟，并启用时间同步。';
const LIST_KEYS = '查看各成员信任的密钥：p2posctl admin trust list';
const RESTORE_VOTERS = '请恢复离线的投票节点。只有确认它们已永久关机，才可以强制变更。';

const about = (noun: string, predicate: string) => (v: ProblemFacts): string => `${noun} ${v.subject ?? ''} ${v.count > 1 ? `等 ${v.count} 个` : ''}${predicate}。`;
const running = (v: ProblemFacts): string => (v.services > 1 ? `全部 ${v.services} 个服务正在运行` : v.services ? '服务正在运行' : '集群满足法定人数');
const withoutQuorum = (v: ProblemFacts): string => (v.without_quorum ? `；${v.without_quorum} 个服务正在不足法定人数的情况下运行` : '');

export const diagnosesZh: DiagnosisWords = {
	verdicts: {
		unconfigured: () => '本服务器尚未加入任何集群。',
		no_quorum: (v) => `本服务器不足法定人数${withoutQuorum(v) || (v.services ? '，无法运行任何服务' : '')}。`,
		leases_unavailable: (v) => `本服务器无法获取租约${withoutQuorum(v)}。`,
		no_holder: about('服务', '没有持有者'),
		service_down: about('服务', '已中断'),
		service_failing: about('服务', '出现故障'),
		commits_blocked: about('服务', '无法提交事务'),
		service_stuck: about('服务', '可能仍在原持有者上运行'),
		lease_vacant: about('租约', '没有持有者'),
		holder_unknown: about('服务', '的持有者尚不明确'),
		holder_unreachable: about('服务', '正在运行，但只有其他成员能看到其持有者在线'),
		without_quorum: about('服务', '正在不足法定人数的情况下运行'),
		service_starting: about('服务', '正在启动'),
		service_unfenced: about('服务', '缺少隔离保护，故障转移后可能同时在两台服务器上运行'),
		no_standby: about('服务', '没有就绪的备用服务器'),
		service_stopped: about('服务', '已被运维人员停止'),
		service_paused: about('服务', '已暂停'),
		hook_failed: about('服务', '的 --on-change 命令执行失败'),
		hook_pending: about('服务', '的 --on-change 命令尚未完成'),
		definitions_differ: about('服务', '在各服务器上的定义不一致'),
		tiebreaker_silent: about('服务', '的仲裁地址未响应部分或全部服务器'),
		copy_problem: about('服务', '存在复制问题'),
		job_failed: about('任务', '失败'),
		job_overdue: about('任务', '未按时运行'),
		network_down: about('网络', '无法连通所有服务器'),
		lease_lost_repeatedly: about('租约', '在本服务器上多次丢失'),
		lease_network_slow: about('租约', '的租期对当前网络而言太短'),
		no_tolerance: (v) => `${running(v)}，但再有一台服务器故障就可能中断。`,
		tolerance_unknown: (v) => `${running(v)}，但尚不清楚能否容忍服务器故障。`,
		service_unconfirmed: () => '尚无证据表明集群正在为客户端提供服务。',
		no_candidate: about('服务', '已没有任何候选服务器'),
		member_cannot_restart: about('成员', '重启后将无法恢复运行'),
		member_too_old: about('成员', '运行的版本过旧，已不受支持'),
		member_offline: about('投票成员', '离线'),
		commits_discarded: about('服务', '在过去一天内丢弃了提交'),
		supervisor_outdated: about('服务', '的监管进程版本低于 p2posd'),
		service_degraded: about('服务', '需要处理'),
		candidate_broken: about('服务', '有无法接管的服务器'),
		service_unreachable: about('服务', '不响应其他服务器的连接'),
		last_choice: about('服务', '有可能无法为客户端提供服务的备用服务器'),
		precondition_unmet: about('服务', '的配置不满足下次重启的要求'),
		ok: (v) => `${running(v)}。`,
	},
	tolerates: (failures, lease) => (failures ? `还可容忍 ${failures} 个故障${lease ? `，但租约 ${lease} 没有备用服务器` : ''}。` : '不能再容忍故障。'),
	quorumTolerates: (failures, service) => `法定人数还可容忍 ${failures} 个故障${service ? `，但服务 ${service} 不能容忍故障` : ''}。`,
	toleranceUnknown: '容错能力未知。',
	restored: '本服务器从备份恢复，正在查找更新的成员快照。',
	forecasts: {
		loses_quorum: () => '集群将不足法定人数',
		splits_quorum: () => '其余投票成员无法互相连接，集群将不足法定人数',
		no_standby: (name) => `服务 ${name} 没有就绪的备用服务器，将会中断`,
		cut_off: (name) => `服务 ${name} 的服务器将无法连接到足够的投票成员，服务将会中断`,
		commits_blocked: (name) => `服务 ${name} 的同步备库将不足，无法提交事务`,
		no_promotion: (name) => `服务 ${name} 没有可以安全提升的备库，将会中断`,
		loses_resources: (name) => `服务 ${name} 将缺少备用服务器上未定义的资源`,
		unknown_path: () => '其他成员尚未报告它们之间的连接',
		unknown_copies: (name) => `服务 ${name} 的监管进程未报告所需的副本数`,
	},
	lacking: (members) => `还需 ${members} 个成员上线才能达到法定人数。`,
	outdated: (v) => `本服务器无法参与集群${withoutQuorum(v) || (v.services ? '，无法运行任何服务' : '')}。`,
	flags: { stopped: '已被运维人员停止', without_quorum: '不足法定人数', paused: '已暂停', definitions_differ: '各服务器上的定义不一致', no_standby: '没有就绪的备用服务器' },
	consequences: {
		not_member: () => '该服务器不是集群成员。',
		loses_quorum: () => '停止该服务器后，集群将不足法定人数。',
		tiebreaker_decides: () => '停止该服务器后，集群将不足法定人数，各服务由其仲裁地址决定是否继续运行。',
		no_standby: (name) => `服务 ${name} 没有其他就绪的备用服务器，离开当前服务器将无法运行。`,
		service_cut_off: (name) => `服务 ${name} 的服务器将无法连接到足够的投票成员，服务将会中断。`,
		commits_blocked: (name) => `服务 ${name} 的同步备库将不足，无法提交事务。`,
		outcome_unknown: (name) => `其他成员报告的信息不足，无法预测此操作对${name ? `服务 ${name} ` : '法定人数'}的影响。`,
		service_stops: (name) => `服务 ${name} 将会停止，且没有服务器接管。`,
		paused: (name) => `服务 ${name} 已暂停：排空和停止对它仍然有效，手动迁移则须先恢复。`,
		last_standby: (name) => `服务 ${name} 将失去最后一台就绪的备用服务器。`,
		lease_vacant: (name) => `没有其他服务器在等待租约 ${name}，它将没有持有者。`,
		service_moves: (name) => `服务 ${name} 将迁移到备用服务器。`,
		restart_would_fail: () => '该服务器上的 p2posd 或某个服务的监管进程停止后将无法再次启动。',
		hook_behind: (name) => `备用服务器上的 --on-change 命令尚未成功，服务 ${name} 迁移过去后可能丢失数据。`,
		loses_resources: (name) => `备用服务器上的定义不同，服务 ${name} 迁移过去后将缺少部分资源。`,
		job_running: (name) => `任务 ${name} 仍在该服务器上运行，结束之前不能停止该服务器。`,
		lease_moves: (name) => `租约 ${name} 将转交给正在等待的服务器。`,
		stopped: (name) => `服务 ${name} 已被运维人员停止。`,
		without_quorum: (name) => `服务 ${name} 正在不足法定人数的情况下运行，无法迁移。`,
		no_holder: (name) => `服务 ${name} 没有持有者。`,
		candidate_offline: (name) => `服务 ${name} 的一台候选服务器离线，重新连接后才会收到停止指令。`,
		target_not_ready: (name) => `所选服务器不是服务 ${name} 的就绪备用服务器。`,
	},
	drainSteps: { check: '下列阻碍消除', restart_lease: '获得重启租约', leases: '其他服务器接管租约', services: '服务在其他服务器上运行' },
	findings: {
		disk_full: { text: '数据目录所在的磁盘已满，历史记录已停止写入。', fix: '请释放该文件系统的空间，节点会自动恢复。' },
		no_descriptors: { text: 'p2posd 的文件描述符已耗尽，拒绝了新连接。', fix: '请提高 systemd 单元中的 LimitNOFILE=，或降低 limits.connections。' },
		removed: { text: '管理员已将本节点移出集群。', fix: '如需重新加入，请在任一成员上添加本节点。' },
		identity_conflict: { text: '两个节点使用了同一个密钥。', fix: '请停止其中一个，移走它的 node.key，然后重新加入。' },
		equivocation: { text: '一位管理员签署了两份签发时间相同但内容不同的快照。', fix: '请查明谁持有该管理员密钥，必要时更换密钥。' },
		clock_skew: { text: '节点的时钟与其他成员不一致。', fix: '请启用时间同步并检查偏差。' },
		system_key_replaced: { text: '其他节点有更新的成员快照，但本节点不信任其系统密钥。', fix: '请向管理员索取新的系统公钥，并在本节点上添加。' },
		membership_outdated: { text: '其他成员有更新的成员快照，但其管理员证明已过期，且本节点已知的成员中确认它的太少。', fix: '请在持有最新快照的成员上续期证明，然后重新签署成员快照。' },
		wrong_cluster_id: { text: '其他节点提供的快照属于另一个集群。', fix: '请更正配置中的 cluster_id；如果 init_connections 指向了错误的集群，请更正它。' },
		wrong_system_key: { text: '其他节点的快照无法用本节点的 system_pubkey 验证：该公钥属于另一个集群，或快照是伪造的。', fix: '请比较本节点和任一成员的 system_pubkey。' },
		snapshot_from_future: { text: '一份快照的签发时间在未来，已被拒绝。', fix: '请校正签名主机或本机的时钟，然后签署新快照取代它。' },
		proof_not_yet_valid: { text: '快照的管理员证明尚未生效。', fix: `${SYNC_CLOCKS}请使用当前有效的证明重新签名。` },
		proof_expired: { text: '快照的管理员证明已过期，不能再用于签署变更。', fix: '请续期证明，然后重新签署成员快照。' },
		list_refused: { text: '一份成员快照被拒绝。', fix: '请查看原始报告中的原因，然后重新签名。' },
		other_peer_id: { text: '该地址上节点的 ID 与配置或 DNS 中指定的不同。', fix: '请更正 init_connections 或 TXT 记录中该地址的 /p2p/ID 部分。' },
		dns_failed: { text: '引导域名的 DNS 解析失败。', fix: '请检查 dns.servers 和 /etc/resolv.conf，然后测试解析。' },
		no_bootstrap: { text: '未配置引导地址，也不知道任何其他节点。', fix: '请通过加入字符串添加集群地址，然后重新加载配置。' },
		dns_host: { text: '该域名没有包含节点地址的 TXT 记录，直接连接该主机也失败了。', fix: '请在该主机上启动 p2posd，或在 init_connections 中指定其端口。' },
		stale_dns: { text: '域名解析成功，但无法连接 TXT 记录中的地址。', fix: '请确认该节点正在运行、端口已开放，且地址未变。' },
		no_hairpin: { text: '如果该地址属于本网络的路由器，它可能只能从外部访问。', fix: '如果该节点在同一路由器之后，请添加它的局域网地址。' },
		frozen: { text: '对方主机接受连接，但 p2posd 无响应（可能已暂停、正在换页或过载）。', fix: '请检查该主机的负载和内存。' },
		peer_down: { text: '对方主机拒绝连接：p2posd 未运行。', fix: '请在该主机上启动 p2posd，并查看它退出的原因。' },
		firewalled: { text: '连接没有得到回应：流量很可能被防火墙丢弃。', fix: '请在两端主机的防火墙中开放 p2posd 的端口。' },
		away: { text: '对方主机不可达：它已关机、休眠或位于其他网络。', fix: '请启动该主机，或恢复其网络连接。' },
		keeps_ending: { text: '一个成员上的 p2posd 反复崩溃。', fix: '请查看该主机上的日志。' },
		mtu_hole: { text: '小数据包可以到达，大数据包却丢失：路径上存在 MTU 黑洞。', fix: '请在沿途放行 ICMP“需要分片”报文，或降低网卡的 MTU。' },
		relay_down: { text: '所有中继都不可达：无法与 NAT 之后的成员建立新连接，但它们可能仍在运行。', fix: '请恢复中继，或将 p2posd 的端口转发到另一个成员，使其成为中继。' },
		path_cut: { text: '本节点与一个成员之间的网络路径中断，但其他成员确认它仍在运行。', fix: '请比较两台主机的防火墙规则和路由。' },
		moved: { text: '其他成员确认一个成员仍在运行，但其已知地址不可达。', fix: '请检查它的地址是否已变更，以及本机是否缺少路由。' },
		cut_off: { text: '本机无法访问任何其他成员：本机网络中断，或它们全部关机。', fix: '请检查本机的网线、Wi-Fi 和路由。' },
		no_reply: { text: '一个成员没有回应：其主机已停机或断网，或流量被防火墙丢弃。', fix: '如果该主机在运行，请跟踪连接过程。' },
		silent: { text: '一个成员停止了响应，原因尚不明确。', fix: '请稍候，节点正在继续探测。' },
		change_lost: { text: '两位管理员同时变更了成员，其中一项变更丢失。', fix: '请重新应用丢失的变更。' },
		packet_loss: { text: '到部分节点的路径上存在丢包。', fix: '请查找故障或饱和的链路，并查看本机的错误计数。' },
		udp_blocked: { text: 'UDP 可能被防火墙拦截：部分成员只能通过 TCP 访问。', fix: '请在两端主机上为 UDP 开放相同的端口。' },
		guests_full: { text: '访客连接数已达上限，新节点无法请求加入。', fix: '请提高 limits.guests，或处理现有的加入请求。' },
		proxy_down: { text: '本节点无法使用代理：代理不可达、没有响应或协议不符。', fix: '请重启代理，或更正 proxy.url。' },
		proxy_auth: { text: '代理要求凭据，或拒绝了当前凭据。', fix: '请更正 proxy.credentials_file 指向的文件，然后重新加载配置。' },
		proxy_forbids: { text: '代理禁止连接到一个节点的地址。', fix: '请在代理规则中允许该地址，或让一个成员监听 443 端口。' },
		proxy_no_tunnel: { text: '代理无法连接到一个节点，或未及时响应。', fix: '请检查该节点是否在运行、代理能否访问它；若都正常，请重启代理。' },
		proxy_needs_doh: { text: '使用代理时，查询引导域名的 TXT 记录需要 DNS over HTTPS。', fix: '请将 dns.doh 设为 prefer，然后重启节点。' },
	},
	causes: {
		no_system_pubkey: { text: '未设置 system_pubkey，本节点无法验证成员快照。', fix: '请使用任一成员的加入字符串进行设置。' },
		list_lost: { text: '成员快照已丢失，本节点只接受不早于原快照的快照。', fix: '请让本节点连接到任一成员，以重新获取快照。' },
		no_snapshot: { text: '本节点还没有成员快照。', fix: '如果本节点无法连接任何成员，请先检查网络和防火墙。否则请在任一成员上批准本节点；如果是新集群，请发布第一份快照。' },
		not_a_member: { text: '本节点不在当前的成员快照中。', fix: '请在任一成员上添加本节点。' },
		restored: { text: '本节点从备份恢复，尚未确认其成员快照是最新的。', fix: '请等待 10 到 30 秒，本节点正在询问能找到的节点。' },
		too_few_online: { text: '在线成员不足法定人数。', fix: '请恢复离线的成员。' },
	},
	outages: {
		not_member: { text: '租约不可用：本节点不是成员。', fix: '请在任一成员上添加本节点。' },
		duplicate: { text: '租约不可用：另一台机器使用了本节点的密钥。', fix: '请停止那台机器。' },
		blocked: { text: '租约不可用：原投票节点不足法定人数，成员变更被阻塞。', fix: RESTORE_VOTERS },
		no_quorum: { text: '租约不可用：在线的投票节点不足法定人数。', fix: RESTORE_VOTERS },
		recovering: { text: '租约不可用：本节点没有投票状态，且响应的投票节点太少，无法恢复。', fix: RESTORE_VOTERS },
		voters_recovering: { text: '租约不可用：其他投票节点丢失了状态，暂时无法恢复。', fix: '请恢复离线的投票节点，或按丢失数据库的节点上显示的办法处理。' },
		voters_unusable: { text: '租约不可用：过多在线的投票节点丢失了状态，或其磁盘不可用。', fix: '请恢复离线的投票节点，或按照无法授予租约的投票节点上显示的方法修复。' },
		disk: { text: '租约不可用：过多投票节点无法写入磁盘。', fix: '请释放投票节点的磁盘空间，或修复其磁盘。' },
		too_large: { text: '租约不可用：集群的成员超过 512 个。', fix: '如需使用租约，请减少成员数量。' },
	},
	alerts: {
		admin_proof_ends: '管理员证明即将过期。',
		admin_proof_expiring: '当前快照的管理员证明即将过期。',
		admin_proof_expired: '管理员证明已过期：成员快照仍然有效，但该证明不能再签署变更。',
		admin_revoked: '一位管理员已被系统密钥撤销，不能再变更成员。',
		approver_down: '自动批准程序已退出，或无法批准加入请求。',
		approver_needs_key: '自动批准程序的密钥已被吊销。请为它安装新密钥。',
		approver_needs_proof: '自动批准程序的证明无效。请用当前的系统密钥续期并安装。',
		approver_needs_signature: '自动批准程序正在等待拥有完整权限的管理员重新签署成员快照。',
		certificate: '证书不可用，或即将过期。',
		certificate_stalled: 'AutoTLS 一直未能获取证书。',
		command_expired: '有命令已过期或被拒绝。',
		command_stalled: '收到的命令一直未被处理。',
		file_stalled: '文件下载没有进展。请检查收件目录和发送方的磁盘。',
		leave_stalled: '本服务器已请求退出集群，但尚未被移除。',
		member_behind: '一个已连接的成员未接受当前的成员快照。请检查它的状态、磁盘和时钟。',
		backup_outdated: '自本节点上次备份以来，投票节点或已吊销的管理员已变更。请重新备份，并删除旧备份。',
		restored_alone: '本节点作为唯一的投票节点从备份恢复，在成员或运维人员确认之前不会授予租约。',
		listen_differs: '已打开的套接字与配置项 listen 不一致。请运行 p2posctl node reload。',
		cluster_differs: '配置文件指定的集群与 p2posd 正在运行的集群不同。',
		records_outdated: '没有任何 DNS 记录指向成员。请发布 p2posctl bootstrap records 输出的记录。',
		announce_outdated: '配置项 announce 中的地址不指向本服务器。请改为当前地址。',
		still_drained: '本服务器已排空至少一天。',
		invitation_closed: '自动批准程序的邀请已用完或已过期。请创建新邀请，并为它启动自动批准程序。',
		invitation_expiring: '自动批准程序的邀请即将过期。请改用新邀请，然后撤销旧邀请。',
		notify_hook_failing: '一个通知钩子持续失败。错误信息见 p2pos-notify@NAME 单元的日志。',
		issuer_revoked: '当前成员名单由已撤销的管理员签署。请检查成员，并由另一位管理员重新签署。',
		disk_unusable: 'p2posd 无法写入其数据目录。请修复磁盘或目录权限。',
		database_replaced: '数据库在 p2posd 运行期间被删除或替换。请移回原文件，或重启 p2posd。',
		restart_would_fail: '本服务器上的 p2posd 将无法再次启动。运行 p2posctl can restart --hold 0 可查看原因。',
		not_enabled: 'p2posd 未设置为开机启动。请运行 systemctl enable p2posd。',
		member_cannot_restart: '有成员重启后将无法恢复运行。请在该服务器上运行 p2posctl can restart --hold 0。',
		tag_not_granted: '有成员声明了未经管理员授予的标签。请在该成员的页面上授予或拒绝。',
		description_ignored: '有成员运行旧版本，它忽略集群描述，仍然信任各成员自行声明的标签和权限。请升级该成员。',
		description_unsigned: '旧版工具变更了成员，但没有签署集群描述。请在本节点上运行 p2posctl member re-sign。',
		member_too_old: '有成员运行的版本过旧。请先将其升级到 20270104-2200，或移除该成员。',
		voter_unusable: '一个投票节点的磁盘已满、不可用或状态已丢失，其投票无效。',
		voters_stalled: '投票节点的变更或恢复一直未完成。请恢复离线的投票节点，并检查其磁盘。',
		bad_signature: '一个节点发来的快照未通过验证。',
		insecure_accept_any_issuer: '已设置 insecure_accept_any_issuer：任何人签发的快照都会被接受。',
		job_failed: '有定时任务的最近一次运行失败或没有结果。',
		job_overdue: '有定时任务未按时运行。请检查其 cron 条目或定时器，并结束卡住的运行。',
		lease_lost_repeatedly: '本节点多次失去同一个租约。请检查网络，或使用更长的租期。',
		lease_network_slow: '投票成员的响应对该租期而言太慢。请检查网络，或使用更长的租期。',
		message_failed: '有消息、文件或命令最终失败。请重试或删除死信。',
		message_history_full: '消息历史已满或即将达到上限，已满时会拒绝新消息。请删除对话，或调高 msg.limits.history。',
		message_queue_full: '消息队列已达到上限，新消息可能被拒绝或延迟。',
		lease_stuck: '租约下的进程无法停止，因此该租约不会被释放。',
		lease_vacant: '有租约没有已知的持有者。',
		leases_unavailable: '本节点上的租约不可用。',
		member_invalid: '快照中有无效或重复的节点 ID，它们永远不会上线。',
		member_outdated: '有成员无法接受当前的成员快照。请用有效的管理员证明重新签署。',
		membership_outdated: '本节点无法接受其他成员更新的成员快照。',
		network_down: '一个集群网络无法连通所有服务器。请修复该网络；如果它已停用，请在每台服务器上将其加入 net.ignore_networks。',
		quorum_needs_relay: '法定人数依赖于一个中继。请允许投票成员之间直接连接，或添加第二个中继。',
		self_doubt: '问题可能出在本节点：它刚刚停顿过，或许多连接同时停止了响应。',
		single_source: '第一份成员快照只来自一个来源，尚未得到其他成员的确认。',
		storage_failed: '新的成员快照无法保存，因此未生效。',
		stored_snapshot_refused: '已保存的成员快照被拒绝。',
		system_key_missing: `有成员尚未信任当前或新的系统密钥，请在这些成员上添加。${LIST_KEYS}`,
		system_key_new: `系统密钥的更换尚未完成：本节点还不信任新密钥，或成员快照还未用它签署。${LIST_KEYS}`,
		system_key_old: `有成员仍然信任旧的系统密钥，请在这些成员上移除。${LIST_KEYS}`,
	},
	errors: {
		parse_error: '请求不是有效的 JSON', invalid_request: '请求无效', method_not_found: '该节点的版本不支持此操作', invalid_params: '参数无效', internal: '内部错误',
		not_ready: '节点尚未就绪', shutting_down: 'p2posd 未运行或正在停止', busy: '节点繁忙，请稍后重试', timeout: '请求超时', permission_denied: '没有权限',
		not_found: '未找到', unsupported: '该节点不支持此操作', unconfigured: '该节点尚未加入集群', no_quorum: '在线成员不足法定人数',
		admin_key_missing: '签名需要管理员密钥', admin_proof_invalid: '管理员证明无效', snapshot_stale: '节点已有更新的快照', snapshot_rejected: '快照被拒绝',
		would_lock_out: '此变更会将成员排除在集群之外', leases_at_risk: '同一个租约可能有两个持有者', config_invalid: '配置无效', restart_required: '此变更在重启后才生效',
		dial_failed: '无法连接到该节点的任何地址', protocol_unsupported: '对方不支持该协议', peer_id_mismatch: '该地址上节点的 ID 不同', not_connected: '未连接到该节点',
		autotls_failed: '无法获取证书', storage: '数据库错误', queue_full: '该收件人的队列已满', unconfirmed: '成员变更未能得到确认', outage: '有服务将会停止',
	},
	commands: {
		'p2posctl config set': '修改配置', 'systemctl restart': '在该主机上重启', 'p2posctl admin trust add': '添加系统公钥',
		'systemctl start': '在该主机上启动', 'systemctl status': '在该主机上查看状态', 'journalctl': '在该主机上查看日志', 'timedatectl': '启用时间同步', 'chronyc': '检查时钟偏差',
		'ip link': '降低 MTU', 'ip -s': '查看错误计数', 'p2posctl peer trace': '跟踪连接', 'p2posctl doctor': '检查本机', 'p2posctl join': '使用加入字符串',
		'p2posctl service show': '查看服务', 'p2posctl lease list': '查看租约', 'p2posctl once': '查看任务', 'p2posctl admin trust list': '查看系统公钥',
		'p2posctl node reload': '重新加载配置', 'p2posctl config get': '查看配置', 'p2posctl bootstrap': '测试节点发现', 'p2posctl admin rotate': '更换管理员密钥',
		'p2posctl admin proof': '续期证明', 'p2posctl member add': '在任一成员上添加', 'p2posctl member approve': '在任一成员上批准', 'p2posctl member recover': '取代该快照',
		'p2posctl member re-sign': '重新签署成员快照', 'p2posctl member rollback': '重新签署成员快照', 'p2posctl member merge': '重新应用变更', 'p2posctl member pending': '查看加入请求', 'p2posctl member remove': '移除已永久关机的成员',
	},
	original: '节点的原始报告（英文）',
	offline: '离线成员',
};
