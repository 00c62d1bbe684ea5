import { randomUUID } from 'node:crypto';
import { cpSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { expect, it, vi } from 'vitest';
import { environmentOf } from '../cluster/support/sshd.ts';
import { DEADLINE_MS } from './support/deadline.ts';
import { withLocalSsh } from './support/local-ssh.ts';
import { temporaryPlace } from './support/place.ts';
import { ENDLESS } from './support/recipe.ts';
import { launch } from './support/runs.ts';
import { shellIn, statusOf, untilStatus } from './support/status.ts';

it('trains on through a shutdown of the launcher’s machine, and says when a stop could not save', async () => {
  using place = temporaryPlace();
  const shell = shellIn(place);
  const flags = [
    '--threads=1',
    '--workers=1',
    '--skip-embeddings',
    '--hosts=a',
    '--rendezvous=127.0.0.1',
    '--run-dir=runs/one',
  ];
  const environment = { PATH: withLocalSsh(place), AWS_SECRET_ACCESS_KEY: 'of-the-launcher' };
  // As after a resume, only the stored recipe has a URL.
  const recipe = place.recipe({ steps: ENDLESS, more: 'description: a copy of s3://bucket/set' });
  await using first = launch(place, [...flags, `--recipe=${recipe}`], environment);
  await first.logged({ event: 'checkpoint saved' });
  expect(first.output).toContain('which is one of the hosts');

  // This is how systemd ends the processes of a login at a shutdown.
  writeFileSync(join(place.path, 'systemctl'), '#!/bin/sh\necho stopping\n');
  for (const signal of ['SIGTERM', 'SIGCONT', 'SIGHUP'] as const) first.child.kill(signal);
  expect(await first.ended).toMatchObject({ code: 75, stdout: naming('does not stop the job') });
  writeFileSync(join(place.path, 'systemctl'), '#!/bin/sh\necho running\n');
  const { step } = await untilStatus(shell, 'runs/one', 'training', ({ detail }) =>
    detail.includes('nothing restarts'),
  );

  cpSync(join(place.path, 'runs/one/status.json'), join(place.path, 'copy/status.json'));
  expect(await shell(['stop', 'copy'])).toMatchObject({ code: 0, stdout: naming('No job', 'is a copy') });
  await untilStatus(shell, 'runs/one', 'training', (now) => Number(now.step) > Number(step) + 100);
  expect(await shell(['stop', 'runs/one', '--timeout=300'])).toMatchObject({ code: 0, stdout: naming('is saved') });

  await using second = launch(place, [...flags, '--resume=runs/one'], environment);
  await second.logged({ event: 'checkpoint saved' });
  const { coordinator } = await untilStatus(shell, 'runs/one', 'training');
  expect(environmentOf(coordinator?.pid ?? 0)).toContain('AWS_SECRET_ACCESS_KEY=of-the-launcher');

  const checkpoints = join(place.path, 'runs/one/checkpoints');
  // The job may create the folder again before the file has replaced it.
  await vi.waitFor(() => {
    renameSync(checkpoints, `${checkpoints}-${randomUUID()}`);
    writeFileSync(checkpoints, '');
  }, DEADLINE_MS);
  expect(await shell(['stop', 'runs/one', '--timeout=300'])).toMatchObject({ code: 1, stdout: naming('has failed') });
  expect((await second.ended).code).toBe(1);
  expect(await statusOf(shell, 'runs/one')).toMatchObject({ state: 'failed', detail: naming('checkpoints') });
});
