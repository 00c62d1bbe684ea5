import type { ControlMessage } from '@circlet/protocol';
import { expect, it } from 'vitest';
import { type MessageReceivers, messageRouter } from '../src/cluster/job/route-messages.ts';
import { initialState, type MembershipEvent } from '../src/cluster/membership/state.ts';
import { settingsOf } from './support/membership-events.ts';

it('distinguishes a worker that was declared lost from an unauthorized peer', () => {
  const heard: string[] = [];
  const hear = messageRouter({
    incarnation: 1,
    onStranger: (reason: string) => heard.push(reason),
    timeMs: () => 0,
    membership: { state: initialState(settingsOf(2)), dispatch: ({ kind }: MembershipEvent) => heard.push(kind) },
  } as unknown as MessageReceivers);
  const heartbeat: ControlMessage = {
    kind: 'heartbeat',
    body: { step: 7, phase: 'gradients', residentBytes: 1, shareDone: 0 },
  };
  hear('a', heartbeat, { incarnation: 1, sequence: 0 });
  expect(heard).toEqual(['message']);
  // No coordinator has ever answered it.
  hear('b', heartbeat, { incarnation: 0, sequence: 0 });
  expect(heard).toEqual(['message', 'not-a-member', 'message']);
});
