import { Gauge, type Registry } from 'prom-client';
import { type MembershipState, removedMembers } from '../membership/state.ts';
import { awaitsGrowth } from './run-state.ts';

/** Registers the metrics by which an alert names the hosts of lost workers, and returns the function that updates them. */
export function hostMetrics(registry: Registry): (before: MembershipState, after: MembershipState) => void {
  let latest: MembershipState | null = null;
  /** The number of workers that each host should have, for the hosts that have lost one. */
  const numWanted = new Map<string, number>();
  const numOn = (host: string, state: MembershipState | null): number =>
    state?.members.filter((member) => member.join.host === host && !awaitsGrowth(state, member)).length ?? 0;
  const lostAt = new Gauge({
    name: 'circlet_host_worker_lost_timestamp_seconds',
    help: 'Unix time at which a host last lost a worker that had trained. Other hosts have no series.',
    labelNames: ['host'],
    registers: [registry],
  });
  new Gauge({
    name: 'circlet_host_workers_missing',
    help: 'Number of lost workers of a host that have not been replaced there. Hosts that never lost one have no series.',
    labelNames: ['host'],
    registers: [registry],
    collect() {
      for (const [host, count] of numWanted) this.set({ host }, Math.max(0, count - numOn(host, latest)));
    },
  });
  return (before, after) => {
    latest = after;
    for (const { join, isLeaving, hasTrained } of removedMembers(before, after)) {
      const count = numWanted.get(join.host);
      if (hasTrained && !isLeaving) {
        lostAt.set({ host: join.host }, Date.now() / 1000);
        numWanted.set(join.host, Math.max(count ?? 0, numOn(join.host, before)));
      } else if (isLeaving && count !== undefined) {
        numWanted.set(join.host, count - 1);
      }
    }
  };
}
