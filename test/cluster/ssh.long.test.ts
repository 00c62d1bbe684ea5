import { once } from 'node:events';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { until } from '../e2e/support/deadline.ts';
import { parseEvents } from '../e2e/support/events.ts';
import { NX, withoutOuterNx } from '../e2e/support/nx.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { workspace } from '../e2e/support/program.ts';
import { untilStatus } from '../e2e/support/status.ts';
import { beginsWith, endlessRun, expectProven, expectSavedOnStop, trainsAgain } from './support/attempts.ts';
import { shellOn, twoNodes, untilIdle, whyNot } from './support/nodes.ts';
import { startSshd } from './support/sshd.ts';

it('trains on --hosts over sshd, outlives its launcher, and resumes with the hosts in another order', async ({
  skip,
}) => {
  const reason = whyNot('sshd', 'ssh', 'ssh-keygen');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const { a, b } = nodes;
  await startSshd(place, nodes);
  const folder = 'disk-0/it’s a job';
  const launch = ['circlet', 'launch', ...endlessRun(place, 'runs/it’s a job'), '--set=description=it\'s "$HOME"'];

  const unreachable = await b.start([...launch, '--hosts=first,hostc']).ended;
  expect(unreachable).toMatchObject({ code: 1, stderr: naming('hostc') });

  const interrupted = b.start([...launch, '--hosts=first,hostb']);
  await interrupted.logged(beginsWith(2));
  expect([a, b].flatMap((node) => node.processes(/[\da-f]{64}|circlet1-/))).toEqual([]);
  interrupted.child.kill('SIGINT');
  expect((await interrupted.ended).code, interrupted.output).toBe(0);
  expectSavedOnStop(place, folder, 1);

  // Task 0 is now on the node that lacks the run folder.
  const killed = b.start([...launch, '--hosts=hostb,first']);
  await killed.logged(beginsWith(2));
  killed.child.kill('SIGKILL');
  const launcherGone = Date.now();
  await until(
    'the relays to exit',
    () => [a, b].flatMap((node) => node.processes(/ssh-relay/)).length,
    (n) => n === 0,
  );
  // The launcher's machine lacks the run's folder, and asks the host that has it.
  const seen = await untilStatus(
    shellOn(b),
    'runs/it’s a job',
    'training',
    ({ updatedAt }) => Date.parse(updatedAt ?? '') > launcherGone + 3_000,
  );
  expect(seen).toMatchObject({ launcher: { isConnected: false }, follow: naming('ssh first') });
  expect(await b.run(['circlet', 'status'])).toMatch(/it’s a job +training .* hosta, hostb/);
  const refused = await b.start([...launch, '--hosts=first,hostb']).ended;
  expect(refused).toMatchObject({ code: 2, stdout: expect.not.stringMatching(/To stop|touch/) as string });
  const notes = killed.log.map(({ text }) => String(text)).join('\n');
  const [, file = ''] = /log is now (.*) on first/.exec(notes) ?? [];
  const lastStepMs = async () => Date.parse(parseEvents(await a.run(['tail', file])).at(-1)?.['time'] as string);
  await until('a step long after the launcher', lastStepMs, (atMs) => atMs > launcherGone + 3_000, 500);
  await a.run(['sh', '-c', /ssh hostb touch .*/.exec(notes)?.[0] ?? 'false']);
  await untilIdle(nodes);
  expectSavedOnStop(place, folder, 2);

  const abandoned = b.start([...launch, '--hosts=first,hostb']);
  await abandoned.logged(beginsWith(2));
  await abandoned.printed(/To stop it/);
  abandoned.child.kill('SIGKILL');
  expect(await b.run(['circlet', 'stop', 'runs/it’s a job', '--timeout=300'])).toContain('is saved');
  await untilIdle(nodes);
  const steps = expectSavedOnStop(place, folder, 3) + 2;

  writeFileSync(join(place.path, 'hosts'), '# The first node\r\nfirst slots=8\r\n');
  await b.run([...launch, '--hostfile=hosts', `--steps=${steps}`, '--workers=1']);
  await untilIdle(nodes);
  expect(await expectProven(place, folder, steps)).toEqual([2, 2, 2, 1]);
  expect(readdirSync(b.disk)).toEqual(['ssh-logs']);
});

it('stops on SIGTERM to Nx, and continues on both hosts by the command that it printed', async ({ skip }) => {
  const reason = whyNot('sshd', 'ssh', 'ssh-keygen');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  await startSshd(place, nodes);
  const inClone = (line: string) => nodes.a.start(['sh', '-c', `cd '${workspace}' && exec ${line}`], withoutOuterNx());
  const narrow = '--set=model.depth=10 --set=model.width=0.0625 --image-size=16 --batch-size=8 --epochs=10000';
  const where = `--hosts=hosta,hostb --data=${place.data} --run-dir="${place.path}/runs/a job" --skip-embeddings`;
  const folder = 'disk-0/a job';

  const first = inClone(`${NX} run coordinator:launch:face-r100 ${narrow} ${where}`);
  await trainsAgain(place, folder, 1, first);
  first.child.kill('SIGTERM');
  await once(first.child, 'exit');
  const steps = expectSavedOnStop(place, folder, 1);
  const [, printed = ''] = await first.printed(/Resume it: +(npx nx run .*)\n/);
  await untilIdle(nodes);

  const second = inClone(`${printed} --steps=${steps + 2}`);
  expect((await second.ended).code, second.output).toBe(0);
  expect(second.output).toContain('on 2 nodes');
  expect(await expectProven(place, folder, steps + 2)).toEqual([2, 2]);
});

it('shows its owner the dashboard through a tunnel, without a token', async ({ skip }) => {
  const reason = whyNot('sshd', 'ssh', 'ssh-keygen');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const { a, b } = nodes;
  await startSshd(place, nodes);
  const run = a.start([
    'circlet',
    'serve',
    `--recipe=${place.recipe({ steps: 1 })}`,
    '--workers=1',
    '--bind=tcp://127.0.0.1:*',
    '--metrics-port=9464',
  ]);
  await run.printed(/--coordinator=/);
  await b.start(['ssh', '-L', '8000:127.0.0.1:9464', 'first', 'echo open; sleep 600']).printed(/open/);
  const ask =
    'fetch("http://127.0.0.1:8000/live").then(({ status }) => process.stdout.write(String(status), () => process.exit()))';
  expect(await b.run([process.execPath, '--eval', ask])).toBe('200');
});
