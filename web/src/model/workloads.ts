// SPDX-License-Identifier: Apache-2.0
/** Polls the services and leases once for all pages. */
import { createContext } from 'preact';
import { useContext, useMemo } from 'preact/hooks';
import type { Status } from '../rpc/answers';
import { usePolling } from '../rpc/polling';
import { listLeases, sortServices, type Workloads } from './health';

const POLL_MS = 2000;

export const WorkloadsContext = createContext<Workloads>({ services: [], leases: [] });
export const useWorkloads = (): Workloads => useContext(WorkloadsContext);

/** Null until both requests are answered, so that the page never shows "OK" too early.
 * `asOf` is the time of the older response. */
export function usePolledWorkloads(status: Status | null): { workloads: Workloads | null; asOf: number } {
	const services = usePolling('service.list', POLL_MS), leases = usePolling('lease.list', POLL_MS);
	const isKnown = Boolean(services.data ?? services.refused) && Boolean(leases.data ?? leases.refused);
	const workloads = useMemo(() => {
		if (!status || !isKnown) return null;
		const sorted = sortServices(services.data?.services ?? []);
		return { services: sorted, leases: listLeases(leases.data?.leases ?? [], sorted, status) };
	}, [status, isKnown, services.data, leases.data]);
	return { workloads, asOf: Math.min(services.asOf ?? Infinity, leases.asOf ?? Infinity) };
}
