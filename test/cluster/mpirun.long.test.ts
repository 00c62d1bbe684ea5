import { expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { endlessRun, expectProven, expectSavedOnStop, trainsAgain } from './support/attempts.ts';
import { twoNodes, untilIdle, whyNot } from './support/nodes.ts';
import { startSshd } from './support/sshd.ts';

it('trains under mpirun on two nodes, saves when mpirun is terminated, and resumes', async ({ skip }) => {
  const reason = whyNot('mpirun', 'sshd', 'ssh', 'ssh-keygen');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  await startSshd(place, nodes);
  const env = { CIRCLET_SECRET: 'the secret of this MPI job' };
  const forwarded = ['CIRCLET_SECRET', 'PATH', 'CIRCLET_HEARTBEAT_TIMEOUT', 'CIRCLET_HANG_TIMEOUT'].flatMap((name) => [
    '-x',
    name,
  ]);
  const mpirun = [
    'mpirun',
    '--allow-run-as-root',
    '--bind-to',
    'none',
    '--mca',
    'odls_base_sigkill_timeout',
    '15',
    ...forwarded,
  ];
  // mpirun reads no output while it ends a job, so a JSON line for each step would block the coordinator.
  const launch = ['circlet', 'launch', ...endlessRun(place), '--log-format=text'];

  const stopped = nodes.a.start([...mpirun, '-H', 'hosta,hostb', ...launch], env);
  expect(await trainsAgain(place, 'disk-0/job', 1, stopped)).toMatchObject({ workers: 2 });
  expect([nodes.a, nodes.b].flatMap((node) => node.processes(/secret of this/))).toEqual([]);
  stopped.child.kill('SIGTERM');
  await stopped.ended;
  await untilIdle(nodes);
  const steps = expectSavedOnStop(place, 'disk-0/job', 1) + 2;

  await nodes.a.run([...mpirun, '-H', 'hosta:2,hostb:2', ...launch, `--steps=${steps}`], env);
  expect(await expectProven(place, 'disk-0/job', steps)).toEqual([2, 4]);
});
