import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { naming } from '../../vitest.matchers.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { beginsWith, endlessRun, expectProven, expectSavedOnStop } from './support/attempts.ts';
import { twoNodes, untilIdle, whyNot } from './support/nodes.ts';
import { startSshd } from './support/sshd.ts';

it('trains on --hosts over sshd, leaves nothing behind, and resumes with the hosts in another order', async ({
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
  expect(unreachable).toMatchObject({ code: 2, stderr: naming('hostc') });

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
  await untilIdle(nodes);
  const steps = expectSavedOnStop(place, folder, 2) + 2;

  await b.run([...launch, '--hosts=first', `--steps=${steps}`, '--workers=1']);
  await untilIdle(nodes);
  expect(await expectProven(place, folder, steps)).toEqual([2, 2, 1]);
  expect(readdirSync(b.disk)).toEqual([]);
});
