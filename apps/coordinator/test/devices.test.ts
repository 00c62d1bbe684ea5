import type { ControlBodies } from '@circlet/protocol';
import { describe, expect, it } from 'vitest';
import { numWorkersOf } from '../src/cluster/settings/defaults.ts';
import { describeDevices, deviceWarnings, workerDevices } from '../src/cluster/run-folder/worker-devices.ts';
import { type Decision, initialState, type MembershipState } from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { emptyReady, settingsOf } from './support/membership-events.ts';

const AMPERE = { device: 'gpu', nativeBf16: true };
const VOLTA = { device: 'gpu', nativeBf16: false };
const CPU = { device: 'cpu', nativeBf16: false };
const served = { ...settingsOf(2), restartsWorkers: false };
const open = initialState({ ...served, recipe: 'fp32', autoRecipes: { bf16: 'bf16', fp32: 'fp32' } });

function join(state: MembershipState, id: string, hardware: typeof CPU): Decision {
  const body = { circletVersion: '1.0.0', host: id, pid: 1, slot: -1, instance: id, hardware };
  return step(state, { kind: 'message', id, nowMs: 0, message: { kind: 'join', body } });
}

/** Lists what was sent as `receiver message`, and a welcome as `receiver recipe`. */
function sent({ effects }: Decision): string[] {
  return effects.flatMap((effect) =>
    effect.kind === 'send' ? `${effect.to} ${effect.message === 'welcome' ? effect.body.recipe : effect.message}` : [],
  );
}

describe('precision: auto under serve', () => {
  it('is bf16 when every worker has it', () => {
    const first = join(open, 'a', AMPERE);
    expect([...sent(first), ...sent(join(first.state, 'b', AMPERE))]).toEqual(['a bf16', 'b bf16']);
  });

  it('is fp32 when one worker lacks bf16, whichever comes first', () => {
    expect(sent(join(join(open, 'old', VOLTA).state, 'new', AMPERE))).toEqual(['new fp32']);
    const changed = join(join(open, 'new', AMPERE).state, 'old', VOLTA);
    expect(sent(changed)).toEqual(['new leftBehind', 'old fp32']);
    expect(sent(join(changed.state, 'new', AMPERE))).toEqual(['new fp32']);
  });

  it('stays as it is once a generation has formed', () => {
    expect(sent(join({ ...join(open, 'new', AMPERE).state, generation: 1 }, 'old', VOLTA))).toEqual(['old bf16']);
  });
});

it.each([
  ['gpu', CPU, 'refused'],
  ['cpu', AMPERE, 'refused'],
  ['gpu', VOLTA, served.recipe],
] as const)('answers under --device=%s a worker with %j: %s', (device, hardware, answer) => {
  expect(sent(join(initialState({ ...served, device }), 'a', hardware))).toEqual([`a ${answer}`]);
});

describe('the list of devices', () => {
  /** A generation at step 40 whose workers have these GPUs; an empty UUID means the CPU. */
  function generation(...uuids: string[]): MembershipState {
    const state = uuids.reduce((next, _, rank) => join(next, `w${rank}`, CPU).state, initialState(served));
    const members = state.members.map((member, rank) => {
      const gpuUuid = uuids[rank] ?? '';
      const compute: ControlBodies['ready']['compute'] = {
        ...{ device: gpuUuid === '' ? 'cpu' : 'gpu', gpuId: '0', gpuUuid, gpuName: 'H100', precision: 'fp32' },
        ...{ emulatedBf16: false, tf32: false, decoders: 1, numaNode: -1 },
      };
      return { ...member, rank, ready: { ...emptyReady, compute } };
    });
    return { ...state, members, step: 40 };
  }

  it('keeps a kind of device that has left', () => {
    const devices = workerDevices(generation('GPU-b'), workerDevices(generation('GPU-a', ''), []));
    expect(devices).toMatchObject([{ gpu: { uuid: 'GPU-b' } }, { device: 'cpu', gpu: null, untilStep: 40 }]);
  });

  it.each([
    [['GPU-a', 'GPU-b'], '2 × H100 (fp32)', 0],
    [['', ''], '2 × CPU (fp32)', 0],
    [['GPU-a', 'GPU-a'], '1 × H100 (fp32)', 1],
    [['GPU-a', ''], '1 × H100 (fp32); 1 × CPU (fp32)', 1],
  ])('of %j reads %s, and gives %i warnings', (uuids, text, count) => {
    const devices = workerDevices(generation(...uuids), []);
    expect(describeDevices(devices)).toBe(text);
    expect(deviceWarnings(devices)).toHaveLength(count);
  });
});

it.each([
  [null, null, 2],
  [1, null, 1],
  [8, 1.5e9, 1],
  [2, 4e9, 2],
])('starts under a cgroup limit of %s cores and %s bytes %i CPU workers', (cores, memoryBytes, expected) => {
  expect(numWorkersOf(undefined, null, [], { cores, memoryBytes }).value).toBe(expected);
});
