import { timestampMs } from '@circlet/common/internal/clocks';
import { Gauge, type Registry } from 'prom-client';
import { removedMembers } from '../membership/members.ts';
import type { MembershipState, MemberState } from '../membership/state.ts';
import { isKeptOut, isWorking } from './run-state.ts';

/** Registers the metrics by which an alert names the hosts of missing workers, and returns the function that updates them. */
export function hostMetrics(registry: Registry): (before: MembershipState, after: MembershipState) => void {
  let latest: MembershipState | null = null;
  /** The number of workers that each host should have, for the hosts that have lost one. */
  const numWanted = new Map<string, number>();
  const lostAt = new Gauge({
    name: 'circlet_host_worker_lost_timestamp_seconds',
    help: 'Unix time at which a host last lost a worker that had trained. Other hosts have no series.',
    labelNames: ['host'],
    registers: [registry],
  });
  new Gauge({
    name: 'circlet_host_workers_missing',
    help: 'Number of workers of a host that do not train and have not been replaced there. Hosts that never lacked one have no series.',
    labelNames: ['host'],
    registers: [registry],
    collect() {
      if (latest === null) return;
      const state = latest;
      const working = countByHost(state, (member) => isWorking(state, member));
      const expected = countByHost(state, (member) => member.rank >= 0 || isKeptOut(state, member));
      for (const [host, count] of expected)
        if (count > (working.get(host) ?? 0) && !numWanted.has(host)) numWanted.set(host, 0);
      for (const [host, count] of numWanted) {
        this.set({ host }, Math.max(0, Math.max(count, expected.get(host) ?? 0) - (working.get(host) ?? 0)));
      }
    },
  });
  return (before, after) => {
    // A host whose GPU is left out at the start also has the workers that do start.
    if (latest?.hasTrained !== true) {
      const { absentWorkers = [] } = after.settings;
      for (const host of absentWorkers)
        numWanted.set(host, after.members.filter(({ join }) => join.host === host).length);
      for (const host of absentWorkers) numWanted.set(host, (numWanted.get(host) ?? 0) + 1);
    }
    latest = after;
    for (const { join, isLeaving, hasTrained } of removedMembers(before, after)) {
      const count = numWanted.get(join.host);
      if (hasTrained && !isLeaving) {
        lostAt.set({ host: join.host }, timestampMs() / 1000);
        numWanted.set(
          join.host,
          Math.max(count ?? 0, countByHost(before, (member) => member.hasTrained).get(join.host) ?? 0),
        );
      } else if (isLeaving && count !== undefined) {
        numWanted.set(join.host, count - 1);
      }
    }
  };
}

export function countByHost(
  { members }: MembershipState,
  counts: (member: MemberState) => boolean,
): Map<string, number> {
  const numbers = new Map<string, number>();
  for (const { join } of members.filter(counts)) numbers.set(join.host, (numbers.get(join.host) ?? 0) + 1);
  return numbers;
}
