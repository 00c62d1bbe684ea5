import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { kill } from '../e2e/support/program.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import { untilStatus } from '../e2e/support/status.ts';
import { beginsWith, endlessRun, expectSavedOnStop, firstStepOf } from './support/attempts.ts';
import { shellOn, twoNodes, whyNot } from './support/nodes.ts';
import { environmentOf, startSshd } from './support/sshd.ts';

it('trains on a shared disk without the coordinator’s host, after a shutdown and after a power loss', async ({
  skip,
}) => {
  const reason = whyNot('sshd', 'ssh', 'ssh-keygen');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const { a, b } = nodes;
  const ssh = await startSshd(place, nodes);
  const losses = '[{ kind: class-circle, gamma: 32, margin: 0.25 }]';
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: 25, losses, more: 'head: { sharded: true }' });
  const flags = [`--recipe=${recipe}`, '--run-dir=shared', '--log-format=json', '--skip-embeddings', '--threads=1'];
  const launcher = a.start(['circlet', 'launch', ...flags, '--hosts=hosta,hostb', '--worker-wait=2', '--min-dwell=0']);
  const trainsWith = async (workers: number): Promise<void> => {
    await launcher.logged(beginsWith(workers));
    await launcher.logged({ event: 'step' });
  };
  await trainsWith(2);

  await ssh.shutDown(a);
  await trainsWith(1);
  const steps = expectSavedOnStop(place, 'shared', 1);
  expect(firstStepOf(place, 'shared')).toBe(steps);
  await untilStatus(shellOn(a), 'shared', 'training', ({ detail }) => detail.includes('1 of the run’s 2 workers'));
  await ssh.boot(a);
  await trainsWith(2);
  // A join writes no checkpoint, so only a periodic one outlasts the power loss.
  await launcher.logged({ event: 'checkpoint saved' });

  const loggedIn = b.processes(/./).filter(({ pid }) => environmentOf(pid).includes('TEST_SSH_LOGIN'));
  [...b.processes(/^\S*sshd\b/), ...loggedIn].forEach(({ pid }) => kill(pid));
  await launcher.logged(({ text }) => String(text).includes('trains without hostb'));
  await trainsWith(1);
  expect(firstStepOf(place, 'shared')).toBeGreaterThan(steps);
  expect(await shellOn(a)(['stop', 'shared', '--timeout=300'])).toMatchObject({ code: 0, stdout: naming('is saved') });
  expect((await launcher.ended).code, launcher.output).toBe(0);
}, 900_000);

it('restarts a job whose workers a firewall keeps apart, and names the cause', async ({ skip }) => {
  const reason = whyNot('sshd', 'ssh', 'ssh-keygen', 'nft');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const { a, b } = nodes;
  await startSshd(place, nodes);
  const rule = 'iifname eth0 tcp dport != 22 tcp flags & (syn | ack) == syn drop';
  await b.run(['nft', `table ip wall { chain input { type filter hook input priority 0; ${rule}; }; }`]);
  const launcher = a.start([
    'circlet',
    'launch',
    ...endlessRun(place),
    '--hosts=hosta,hostb',
    '--heartbeat-timeout=60',
  ]);
  await launcher.logged({ event: 'generation abandoned' });
  await untilStatus(shellOn(a), 'runs/job', 'waiting', ({ detail }) => detail.includes('workers are missing'));
  await launcher.printed(/exited with code 1.*on hostb\).*firewall.*--port-range.*doctor.*The job restarts/);
}, 600_000);

it('stops in order while a sharded head waits for a lost host', async ({ skip }) => {
  const reason = whyNot();
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const { a, b } = nodes;
  const losses = '[{ kind: class-circle, gamma: 32, margin: 0.25 }]';
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: 10, losses, more: 'head: { sharded: true }' });
  const flags = [`--recipe=${recipe}`, '--run-dir=shared', '--log-format=json', '--threads=1', '--worker-wait=600'];
  const command = ['circlet', 'launch', ...flags, '--nodes=2', '--min-workers=2', '--rendezvous=hosta'];
  const leader = a.start([...command, '--node-rank=0']);
  b.start([...command, '--node-rank=1']);
  await leader.logged({ event: 'checkpoint saved' });
  await leader.logged({ event: 'step' });
  b.processes(/\.js /).forEach(({ pid }) => kill(pid));
  await leader.logged({ event: 'waiting for workers' });
  expect(await shellOn(a)(['stop', 'shared', '--timeout=300'])).toMatchObject({
    code: 0,
    stdout: naming('is stopped'),
  });
  expect((await leader.ended).code, leader.output).toBe(0);
  expect(leader.output).toMatch(/could not save that step.*--resume/);
}, 600_000);
