import { expect, it } from 'vitest';
import { hostsOf, saturatedLinks } from '../src/cluster/health/step-time/remedies.ts';

it('names the host with the longest backlog first, although those that send to it have one too', () => {
  const backlogs = [0, 0.8, 0.8, 0.8, 0.8, 0.8, 0.9, 1];
  const members = backlogs.map((_, rank) => ({ rank, host: `host-${rank}` }));
  expect(saturatedLinks(members, backlogs)).toContain('host-7, host-6, host-1');
});

it('takes a link with a backlog for busy, although none of its connections is busy for long', () => {
  const hostWith = (backlogShare: number) =>
    hostsOf([{ rank: 0, host: 'a' }] as never, [{ edges: [], backlogShare }] as never);
  expect([0.1, 0.9].flatMap(hostWith)).toMatchObject([{ hasBusyLink: false }, { hasBusyLink: true }]);
});
