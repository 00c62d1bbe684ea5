import { expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { endlessRun, expectProven, expectSavedOnStop, trainsAgain } from './support/attempts.ts';
import { twoNodes, untilIdle, whyNot } from './support/nodes.ts';
import { exitCodes } from './support/tasks.ts';

it('trains under torchrun with the secret in a shared run folder, saves when it is terminated, and resumes', async ({
  skip,
}) => {
  const reason = whyNot('torchrun');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const launch = ['--no-python', 'circlet', 'launch', ...endlessRun(place, 'shared')];

  const agents = [nodes.a, nodes.b].map((node, rank) =>
    node.start(['torchrun', '--nnodes=2', `--node-rank=${rank}`, `--master-addr=${nodes.a.address}`, ...launch]),
  );
  expect(await trainsAgain(place, 'shared', 1, ...agents)).toMatchObject({ workers: 2 });
  agents.forEach(({ child }) => child.kill('SIGTERM'));
  await exitCodes(agents);
  await untilIdle(nodes);
  const steps = expectSavedOnStop(place, 'shared', 1) + 2;

  await nodes.b.run(['torchrun', '--nproc-per-node=2', ...launch, `--steps=${steps}`]);
  expect(await expectProven(place, 'shared', steps)).toEqual([2, 2]);
});
