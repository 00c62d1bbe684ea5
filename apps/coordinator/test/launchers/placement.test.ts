import { usageError } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import type { Offer } from '../../src/cluster/job/offer.ts';
import { electLeader, placeWorkers } from '../../src/cluster/launchers/placement.ts';
import { offerOf } from '../support/offer.ts';

function task(host: string, gpus: readonly number[], more: Partial<Offer> = {}): Offer {
  return offerOf({ host, gpus: gpus.map((index) => ({ id: String(index), uuid: `${host}${index}` })), ...more });
}

/** Each task as `first slot + workers [GPUs] threads`. */
function placed(offers: readonly Offer[], total?: number, max?: number): string[] {
  return placeWorkers(offers, total, max).map(
    (one) => `${one.firstSlot}+${one.numWorkers} [${one.gpus.join()}] ${one.threads}`,
  );
}

it('starts one worker for each GPU of nodes that differ', () => {
  expect(placed([task('a', [0, 1, 2, 3]), task('b', [2, 3])])).toEqual(['0+4 [0,1,2,3] 4', '4+2 [2,3] 8']);
});

it('leaves the last GPUs idle when the recipe cannot use all', () => {
  const offers = [task('a', [0, 1]), task('b', [0, 1]), task('c', [0, 1])];
  expect(placed(offers, undefined, 3)).toEqual(['0+2 [0,1] 8', '2+1 [0] 16', '3+0 [] 1']);
});

it('divides the GPUs and cores that several tasks see', () => {
  expect(placed([task('a', [0, 1]), task('a', [0, 1])])).toEqual(['0+1 [0] 8', '1+1 [1] 8']);
  expect(placed([task('a', [0, 1, 2]), task('a', [0, 1, 2])])).toEqual(['0+1 [0] 5', '1+2 [1,2] 5']);
});

it('leaves each task the GPU and the cores that the launcher bound it to', () => {
  const bound = (uuid: string, cpuSet: string): Offer => offerOf({ gpus: [{ id: '0', uuid }], cpuSet, cores: 8 });
  expect(placed([bound('x', '0-7'), bound('y', '8-15')])).toEqual(['0+1 [0] 8', '1+1 [0] 8']);
});

it('divides --workers evenly, within the cores of a task', () => {
  expect(placed([task('a', [], { maxCores: 4 }), task('b', [])], 3)).toEqual(['0+2 [] 2', '2+1 [] 16']);
});

it('gives no GPU a second of the --workers while another has none', () => {
  const uneven = [task('a', [0, 1, 2]), task('b', [0])];
  const counts = (offers: Offer[], total: number) => placeWorkers(offers, total).map(({ numWorkers }) => numWorkers);
  expect([2, 3, 4, 8].map((total) => counts(uneven, total))).toEqual([
    [1, 1],
    [2, 1],
    [3, 1],
    [6, 2],
  ]);
  // The number of GPUs behind a dead driver is unknown.
  const dead = (rank: number) => offerOf({ rank, hasDeadDriver: true, problem: 'no driver' });
  expect(counts([task('a', [0, 1]), dead(1)], 6)).toEqual([2, 4]);
  expect(placeWorkers([task('a', [0, 1]), dead(1), dead(2)])).toHaveLength(3);
});

it('refuses tasks that would have no GPU or no worker', () => {
  const crowd = [task('a', [0]), task('a', [0])];
  expect(() => placeWorkers(crowd)).toThrow(usageError('2 tasks', '--workers'));
  expect(() => placeWorkers(crowd, 1)).toThrow(usageError('--workers=1'));
  expect(placed(crowd, 2)).toEqual(['0+1 [0] 8', '1+1 [0] 8']);
});

it('elects the first task that holds the newest checkpoint', () => {
  const leaderOf = (...steps: number[]): number =>
    electLeader(steps.map((savedStep, rank) => offerOf({ rank, savedStep }))).rank;
  expect([leaderOf(-1, -1), leaderOf(5, 5), leaderOf(5, 9, 9, -1)]).toEqual([0, 0, 1]);
});

it('elects a task whose GPUs work, unless another holds a newer checkpoint', () => {
  const dead = (rank: number, savedStep = -1) => offerOf({ rank, savedStep, problem: 'the driver is dead' });
  const healthy = (rank: number) => offerOf({ rank, savedStep: -1 });
  const jobs = [
    [dead(0), healthy(1), healthy(2)],
    [dead(0, 5), healthy(1)],
    [dead(0), dead(1)],
  ];
  expect(jobs.map((offers) => electLeader(offers).rank)).toEqual([1, 0, 0]);
});

it.each([
  ['second', 16],
  ['first', 8],
])('shares cores by the machine and not by its name: the other task is on the %s', (machine, threads) => {
  const offers = ['first', machine].map((id) => task('ubuntu', [], { machine: id, cores: 16 }));
  expect(placeWorkers(offers).map((placement) => placement.threads)).toEqual([threads, threads]);
});
