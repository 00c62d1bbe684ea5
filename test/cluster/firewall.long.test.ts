import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { naming } from '@circlet/testing/matchers';
import { beforeEach, expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { kill, type RunningProgram } from '../e2e/support/program.ts';
import { beginsWith, endlessRun } from './support/attempts.ts';
import { type Node, type Nodes, twoNodes, whyNot } from './support/nodes.ts';
import { startSshd } from './support/sshd.ts';
import { exitCodes } from './support/tasks.ts';

/** The guide asks for this many ports on a host with one worker. */
const RANGE = '20000-20019';
const SECRET = { CIRCLET_SECRET: 'the made-up secret of the firewall tests' };

beforeEach(({ skip }) => {
  const reason = whyNot('nft', 'sshd', 'ssh', 'ssh-keygen');
  skip(reason !== '', reason);
});

/** Replaces the rule for the packets that come from the other node. */
async function filter({ a, b }: Nodes, rule: string): Promise<void> {
  const chain = 'add table inet wall; add chain inet wall in { type filter hook input priority 0; }';
  for (const node of [a, b])
    await node.run(['nft', `${chain}; flush table inet wall; add rule inet wall in iifname eth0 ${rule}`]);
}

function openOnly(nodes: Nodes, ports: string): Promise<void> {
  return filter(nodes, `tcp flags & (syn | ack) == syn tcp dport != { ${ports} } counter drop`);
}

async function expectNothingDropped({ a, b }: Nodes): Promise<void> {
  for (const node of [a, b]) expect(await node.run(['nft', 'list ruleset'])).toContain('counter packets 0 ');
}

function startTasks({ a, b }: Nodes, flags: readonly string[]): [RunningProgram, RunningProgram] {
  const command = ['circlet', 'launch', '--nodes=2', `--rendezvous=${a.name}`, '--threads=1', ...flags];
  return [a.start([...command, '--node-rank=0'], SECRET), b.start([...command, '--node-rank=1'], SECRET)];
}

async function trainsWithTwo(program: RunningProgram): Promise<void> {
  await program.logged(beginsWith(2));
  await program.logged({ event: 'step' });
}

it('stays within --port-range on --hosts=localhost,b, through a worker’s restart', async () => {
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  await startSshd(place, nodes);
  await openOnly(nodes, `22, ${RANGE}`);
  const flags = ['--hosts=localhost,hostb', `--port-range=${RANGE}`, '--min-dwell=0', '--threads=1'];
  const launcher = nodes.a.start(['circlet', 'launch', ...endlessRun(place), ...flags]);
  const { pid } = await launcher.logged({ event: 'worker joined', host: 'hostb' });
  await trainsWithTwo(launcher);
  kill(pid as number);
  await trainsWithTwo(launcher);
  await expectNothingDropped(nodes);
});

it('lets two jobs on --hosts share their hosts and a range', async () => {
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  await startSshd(place, nodes);
  await openOnly(nodes, '22, 20000-20029');
  const flags = ['--hosts=hosta,hostb', '--port-range=20000-20029', '--threads=1'];
  const start = (run: string) => nodes.a.start(['circlet', 'launch', ...endlessRun(place, run), ...flags]);
  const jobs = ['runs/first', 'runs/second'].map(start);
  await Promise.all(jobs.map(trainsWithTwo));
  for (const { output } of jobs) expect(output).not.toMatch(/Restarting|stranger/);
  await expectNothingDropped(nodes);
});

it('stays within the range of serve, with the dashboard, through the coordinator’s failover', async () => {
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const { a, b } = nodes;
  await openOnly(nodes, RANGE);
  writeFileSync(join(place.path, 'metrics.token'), 'made-up-'.repeat(5), { mode: 0o600 });
  const page = ['--metrics-host=0.0.0.0', '--metrics-token-file=metrics.token'];
  const flags = [`--bind=tcp://${a.address}:*`, `--port-range=${RANGE}`, '--min-dwell=0', '--coordinator-wait=300'];
  const first = a.start(['circlet', 'serve', ...endlessRun(place), '--token-file=join.token', ...flags, ...page]);
  const [address] = await first.printed(/--coordinator=\S+/);
  const joinFrom = (node: Node): RunningProgram =>
    node.start(['circlet', 'join', address, '--token-file=join.token', '--threads=1', '--patience=300', ...page]);
  [a, b].forEach(joinFrom);
  const { pid } = await first.logged({ event: 'worker joined', host: 'hostb' });
  await trainsWithTwo(first);

  kill(first.pid);
  await first.ended;
  const second = a.start(['circlet', 'take-over', 'runs/job', '--log-format=json', ...page]);
  await second.logged({ event: 'worker came back', host: 'hostb' });
  kill(pid as number);
  joinFrom(b);
  await trainsWithTwo(second);
  await expectNothingDropped(nodes);
  for (const node of [a, b]) expect(await node.run(['ss', '-Hltn', 'sport < 20000 or sport > 20019'])).toBe('');
});

it('restarts a job whose host cannot reach task 0, names the ports, and trains once they are open', async () => {
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  await startSshd(place, nodes);
  await openOnly(nodes, '22');
  const flags = ['--hosts=hosta,hostb', `--port-range=${RANGE}`, '--rendezvous-timeout=5'];
  const launcher = nodes.a.start(['circlet', 'launch', ...endlessRun(place), ...flags, '--threads=1']);
  await launcher.printed(/ports 20000 to 20001 of hosta.*firewall.*--port-range.*The job restarts/);
  await openOnly(nodes, `22, ${RANGE}`);
  await trainsWithTwo(launcher);
});

it('fails with a code that is retried if a host reaches task 0 but not the coordinator, and names a doctor that finds it', async () => {
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  await openOnly(nodes, '20000, 20019');
  const tasks = startTasks(nodes, [...endlessRun(place), `--port-range=${RANGE}`, '--heartbeat-timeout=20']);
  expect(await exitCodes(tasks)).toEqual([1, 1]);
  for (const { ended } of tasks)
    expect((await ended).stderr).toEqual(naming('hostb', `tcp://${nodes.a.address}`, 'firewall', '--port-range'));
  const [lead = [], guest = []] = [...(await tasks[0].ended).stderr.matchAll(/ (doctor --[^']*)'/g)].map(
    ([, command]) => ['circlet', ...String(command).split(' ')],
  );
  const doctors = [nodes.a.start(lead), nodes.b.start(guest)];
  expect(await exitCodes(doctors)).toEqual([1, 1]);
  expect(doctors[0]?.output).toContain('has joined');
});

// TCP retransmits after 26 s and then after 52 s, so these outages would look longer than the timeout.
it('loses no node and no step in outages just below the heartbeat timeout', async () => {
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const [leader] = startTasks(nodes, [
    ...endlessRun(place),
    `--port-range=${RANGE}`,
    '--heartbeat-timeout=35',
    '--hang-timeout=1',
  ]);
  await leader.logged({ event: 'step', step: 20 });
  // The second outage cuts only the connections between the workers.
  for (const rule of ['drop', 'tcp dport 20004-20019 drop']) {
    await filter(nodes, rule);
    await sleep(32_000);
    const { step = 0 } = leader.log.findLast(({ event }) => event === 'step') ?? {};
    await filter(nodes, 'accept');
    // Every connection has retransmitted when as much time has passed again. An earlier outage would prolong this one.
    await Promise.all([
      sleep(35_000),
      leader.logged((event) => event.event === 'step' && (event.step ?? 0) > step + 10),
    ]);
    expect(leader.log.filter(({ event }) => /lost|abandoned|came back/.test(event))).toEqual([]);
  }
});
