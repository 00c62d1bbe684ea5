import { listSome } from '@circlet/common';
import { NAT_ADVICE } from '@circlet/common/internal';
import { check, type Finding } from '../finding.ts';
import { grouped } from '../grouped.ts';
import type { HostCard } from './messages.ts';
import type { Attempt, Edge, Obstacle } from './try-edge.ts';

const reach = check('reachability');

/** Why the connection from one host to another (an edge) failed, or which size of test messages (frames) it lost. */
type Failure = Obstacle | 'nat' | 'small frames' | 'large frames';

/**
 * Returns the findings of `circlet doctor` for the failed connections. Failures of one kind toward one host are merged,
 * because its firewall is the usual cause. A host that stopped answering (`attempt` is null) gets one finding too. The
 * output thus grows with the hosts, not with their pairs.
 */
export function edgeFindings(edges: readonly Edge[], names: readonly string[], cards: readonly HostCard[]): Finding[] {
  const nameOf = (host: number): string => names[host] as string;
  const untestedBySource = grouped(
    edges.flatMap(({ from, to, attempt }) => (attempt === null ? [[from, nameOf(to)] as const] : [])),
  );
  const failuresByTarget = grouped(
    edges.flatMap(({ from, to, attempt }) => {
      const failure = attempt === null ? null : failureOf(attempt, cards[to]?.isBehindNat === true);
      return failure === null ? [] : [[to, { from: nameOf(from), failure }] as const];
    }),
  );
  return [
    ...[...untestedBySource].map(([sourceIndex, targetNames]) =>
      reach.error(
        `${nameOf(sourceIndex)} stopped answering while it tried to reach ${listSome(targetNames)}; check that its doctor still runs`,
      ),
    ),
    ...[...failuresByTarget].flatMap(([targetIndex, failures]) =>
      [...grouped(failures.map(({ from, failure }) => [failure, from]))].map(([failure, sourceNames]) =>
        FINDINGS[failure](listSome(sourceNames), nameOf(targetIndex)),
      ),
    ),
  ];
}

function failureOf(attempt: Attempt, isBehindNat: boolean): Failure | null {
  switch (attempt.outcome) {
    case 'unreachable':
      return isBehindNat ? 'nat' : attempt.why;
    case 'lost':
      return attempt.what;
    case 'measured':
      return null;
  }
}

const unreachable =
  (why: string) =>
  (from: string, to: string): Finding =>
    reach.error(`${from} cannot reach ${to}: ${why}`);

const FINDINGS: Readonly<Record<Failure, (from: string, to: string) => Finding>> = {
  silent: unreachable(
    'nothing answers; have the firewall open a range of TCP ports between the hosts and name it with --port-range, or give an address that is reached with --host',
  ),
  refused: unreachable(
    'the connection is refused; let the firewall accept TCP between the hosts, or give an address that is reached with --host',
  ),
  nat: unreachable(`it is behind NAT. ${NAT_ADVICE}`),
  'no route': unreachable('there is no route; correct the routes, or give an address that is reached with --host'),
  'no name': unreachable('the name is not known there; give an address instead'),
  stranger: unreachable(
    'something else answers on that address; two hosts may have the same one, give others with --host',
  ),
  'small frames': (from, to) =>
    reach.error(
      `${to} accepts connections from ${from}, but nothing comes back; look for a firewall that drops packets of established connections`,
    ),
  'large frames': (from, to) =>
    check('mtu').error(
      `small frames go from ${from} to ${to}, but large ones do not arrive: ` +
        'the path drops packets of the full MTU; lower the MTU on both (ip link set mtu 1400 dev …), ' +
        'or let ICMP "fragmentation needed" through',
    ),
};
