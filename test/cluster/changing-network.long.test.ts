// Walks each launcher and each kind of head through the faults of a network. CIRCLET_TEST_SEED draws another walk.
import { keyedRandom } from '@circlet/data';
import { beforeEach, expect, it } from 'vitest';
import { auditOf } from '../e2e/support/audit.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import type { RunningProgram } from '../e2e/support/program.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import { beginsWith } from './support/attempts.ts';
import { networkFaults } from './support/network-faults.ts';
import { type Node, type Nodes, twoNodes, whyNot } from './support/nodes.ts';
import { startSshd } from './support/sshd.ts';

const SEED = Number(process.env['CIRCLET_TEST_SEED'] ?? 1);
const HOUR_MS = 3_600_000;
/** These are longer than the test waits, so a timeout neither loses a worker of a busy machine nor mends a fault. */
const TIMEOUTS = ['--heartbeat-timeout=600', '--hang-timeout=600'];

type Circlet = (node: Node, ...args: string[]) => RunningProgram;

/** Each returns its programs, of which the first prints the log. */
const LAUNCHERS: Record<string, (circlet: Circlet, nodes: Nodes, flags: string[]) => RunningProgram[]> = {
  serve: (circlet, { a, b }, flags) => [
    circlet(a, 'serve', ...flags, '--workers=2', '--bind=tcp://a.test:7000', '--token-file=token'),
    ...[a, b].map((node) =>
      circlet(node, 'join', '--coordinator=tcp://a.test:7000', '--token-file=token', '--threads=1', '--patience=300'),
    ),
  ],
  '--nodes': (circlet, { a, b }, flags) =>
    [a, b].map((node, rank) =>
      circlet(node, 'launch', ...flags, '--threads=1', '--nodes=2', '--rendezvous=a.test', `--node-rank=${rank}`),
    ),
  '--hosts': (circlet, { a }, flags) => [circlet(a, 'launch', ...flags, '--threads=1', '--hosts=a.test,b.test')],
};

beforeEach(({ skip }) => {
  const reason = whyNot('nft', 'sshd', 'ssh', 'ssh-keygen');
  skip(reason !== '', reason);
});

const RUNS = Object.keys(LAUNCHERS).flatMap((launcher) =>
  ['sharded', 'replicated'].map((head) => ({ launcher, head })),
);

it.each(RUNS.map((run, index) => ({ ...run, index })))(
  'loses no worker under $launcher with a $head head',
  async ({ launcher, head, index }) => {
    using place = temporaryPlace();
    await using nodes = await twoNodes(place);
    const faults = await networkFaults(place, nodes);
    await startSshd(place, nodes, `NODE_OPTIONS=${faults.nodeOptions}`);
    const environment = { NODE_OPTIONS: faults.nodeOptions, CIRCLET_SECRET: 'the made-up secret of this test' };
    const circlet: Circlet = (node, ...args) => node.start(['circlet', ...args], environment);
    const losses = '[{ kind: class-circle, gamma: 32, margin: 0.25 }]';
    const more = `head: { sharded: ${head === 'sharded'} }`;
    const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: 50, losses, more });
    const flags = [`--recipe=${recipe}`, '--run-dir=job', '--log-format=json', '--skip-embeddings', ...TIMEOUTS];
    const programs = LAUNCHERS[launcher]!(circlet, nodes, flags);
    const [main] = programs as [RunningProgram];
    const trains = async (): Promise<void> => {
      const { step = 0 } = main.log.findLast(({ event }) => event === 'step') ?? {};
      await main.logged((event) => event.event === 'step' && (event.step ?? 0) > step + 10);
    };

    const random = keyedRandom(SEED, index);
    const reset = async (): Promise<void> => {
      await faults.reset(random.below(2) === 0 ? nodes.a : nodes.b, random.below(2) === 0 ? 'input' : 'output');
      await main.logged(beginsWith(2));
    };
    const move = async (): Promise<void> => {
      await faults.move();
      await main.logged(beginsWith(2));
    };
    const flap = async (): Promise<void> => {
      const countGenerations = (): number => main.log.filter(beginsWith(2)).length;
      const before = countGenerations();
      await faults.flap();
      await trains();
      expect(countGenerations()).toBe(before);
    };
    const withoutNames = (fault: () => Promise<void>) => async (): Promise<void> => {
      faults.setNameServer(false);
      await fault();
      await trains();
      faults.setNameServer(true);
    };
    const stepClock = (hours: number) => (): Promise<void> => Promise.resolve(faults.stepClock(hours * HOUR_MS));
    const walk = [reset, move, flap, withoutNames(reset), withoutNames(move), stepClock(-2), stepClock(3)];
    await main.logged(beginsWith(2));
    await trains();
    while (walk.length > 0) {
      await walk.splice(random.below(walk.length), 1)[0]!();
      await trains();
    }

    await circlet(nodes.a, 'stop', 'job').ended;
    for (const program of programs) expect((await program.ended).code, program.output).toBe(0);
    expect(main.log.filter(({ event }) => /lost|left|again|aside|awaits/.test(event))).toEqual([]);
    expect(main.log.filter(({ event }) => event === 'worker joined')).toHaveLength(2);
    const steps = main.log.filter(({ event }) => event === 'step');
    expect(
      steps.filter(
        (step) => !((step['imagesPerSecond'] as number) > 0.01 && (step['imagesPerSecond'] as number) < 1e4),
      ),
    ).toEqual([]);
    const { kinds, generations } = await auditOf(place, 'job');
    expect(kinds).toEqual(['unfinished']);
    expect(new Set(generations.map(({ workers }) => workers))).toEqual(new Set([2]));
    // A break in a step's last exchange leaves the shards a step apart, and only then do they return to a checkpoint.
    const numReturns = generations.filter(({ abandoned }) => abandoned !== null).length;
    expect(numReturns).toBeLessThan(head === 'sharded' ? generations.length - 1 : 1);
  },
);
