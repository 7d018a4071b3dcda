// SPDX-License-Identifier: Apache-2.0
/** Chinese sentences for the events. In English, the page shows the daemon's own sentence. */
import type { ComponentChildren } from 'preact';
import { named } from '../model/daemon-text';
import type { ClusterEvent } from '../model/events';
import { nameOf } from '../model/names';
import { translateProblem } from '../model/verdict';
import type { Words } from './words';

const STATES = { healthy: '已达到法定人数', degraded: '不足法定人数', unconfigured: '已退出集群' };

function translateMove(w: Words, e: ClusterEvent): string {
	const from = e.previous ? nameOf(e.previous) : null, to = nameOf(e.peer_id ?? ''), cause = w.ops.causes[e.cause ?? '']?.(from ?? '');
	const gap = typeof e.gap_ms === 'number' ? `${e.cause === 'outage' ? '≤ ' : ''}${w.ops.gap(e.gap_ms)}` : '';
	const move = from === null ? `已在 ${to} 上启动` : from === to ? `已在 ${to} 上重启` : `从 ${from} 转移到 ${to}`;
	return `${move}${cause ? `：${cause}` : ''}${gap && (e.what === 'lease_moved' ? `，${gap}无持有者` : `，中断 ${gap}`)}`;
}

/** Returns null for an event without a translation. */
export function translateEvent(w: Words, e: ClusterEvent): ComponentChildren {
	const on = nameOf(e.peer_id ?? ''), by = nameOf(e.by[0] ?? ''), who = <b>{e.name ?? on}</b>, subject = <b>{e.subject}</b>;
	const [code = ''] = (e.reason ?? '').split(':');
	if (e.kind === 'state') return <><b>{by}</b> {STATES[e.to ?? 'unconfigured']}</>;
	if (e.kind === 'snapshot') return e.action === 'applied' ? `新的成员快照，${e.members ?? 0} 个成员` : '发现两份相互冲突的快照';
	switch (e.what) {
		case 'up': return <>{who} 上线</>;
		case 'down': return w.event.down(who, w.reasons[code] ?? '');
		case 'addr_change': return <>{who} 地址变更为：{e.address}</>;
		case 'started': return e.down_ms ? <>{who} 在断电或崩溃后启动，最长停机 {w.span(e.down_ms)}</> : <>{who} 已启动</>;
		case 'stopped': return <>{who} 已停止</>;
		case 'drained': return <>{who} 已被运维人员排空</>;
		case 'undrained': return <>{who} 已取消排空</>;
		case 'clock_jump': return <><b>{by}</b> 的时钟跳变了 {e.reason}</>;
		case 'job_run': return <>任务 {subject} 在 {on} 上{typeof e.exit_code !== 'number' ? '启动，但没有记录结果' : e.exit_code ? `失败，退出码 ${e.exit_code}` : '成功完成'}</>;
		case 'lease_taken': return <>{by} 获得了租约 <b>{code}</b></>;
		case 'lease_lost': return <>{by} 失去了租约 <b>{code}</b></>;
		case 'lease_finished': return <>{by} 完成了租约 <b>{code}</b> 下的命令</>;
		case 'lease_given': return <>{by} 释放了租约 <b>{code}</b></>;
		case 'service_started':
		case 'service_moved':
		case 'lease_moved': return <>{subject} {translateMove(w, e)}</>;
		case 'service_down': {
			const cause = w.ops.causes[e.cause ?? '']?.(e.token && e.peer_id ? on : w.ops.lastHolder);
			return <>{subject} 服务中断{cause && `：${cause}`}</>;
		}
		case 'service_up': return <>{subject} 在中断 {w.span(e.gap_ms ?? 0)}后{e.cause === 'stopped' ? '被停止' : `已在 ${on} 上恢复`}</>;
		case 'service_no_standby': return <>{subject} 失去了最后一台就绪的备用服务器</>;
		case 'service_discarded': return <>{subject} 在 {on} 上丢弃了{e.commits ? `至少 ${e.commits} 个提交` : e.wal_bytes ? `至少 ${e.wal_bytes} 字节的 WAL` : '部分提交'}</>;
		case 'service_no_holder':
		case 'lease_no_holder': return <>{subject} 失去了持有者</>;
		case 'service_paused': return <>{subject} 已暂停</>;
		case 'service_stopped': return <>{subject} 已停止</>;
		case 'service_restarted': return <>{subject} 已重启</>;
		case 'service_resumed': return <>{subject} 已恢复</>;
		case 'problem':
		case 'problem_ended': return <>{who} {e.what === 'problem' ? '报告' : '不再报告'}：{translateProblem(w, { code: e.cause ?? '', subject: e.subject ?? null }) ?? named(e.text ?? e.reason ?? '')}</>;
		default: return null;
	}
}
