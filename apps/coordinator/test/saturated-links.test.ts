import { expect, it } from 'vitest';
import { saturatedLinks } from '../src/cluster/health/step-time/remedies.ts';

it('names the host with the longest backlog first, although those that send to it have one too', () => {
  const backlogs = [0, 0.8, 0.8, 0.8, 0.8, 0.8, 0.9, 1];
  const members = backlogs.map((_, rank) => ({ rank, host: `host-${rank}` }));
  expect(saturatedLinks(members, backlogs)).toContain('host-7, host-6, host-1');
});
