import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { workspace } from '../e2e/support/program.ts';

it('reports the missing AWS SDK at the first request, and not when it is imported', () => {
  using place = temporaryPlace();
  const scope = join(place.path, 'node_modules/@circlet');
  mkdirSync(scope, { recursive: true });
  symlinkSync(join(workspace, 'packages/common'), join(scope, 'common'));
  for (const name of ['package.json', 'dist']) {
    cpSync(join(workspace, 'packages/cluster/storage', name), join(scope, 'storage', name), { recursive: true });
  }
  const script = `const { s3Folder } = await import('@circlet/storage');
    await s3Folder('s3://bucket/run').list().catch(({ code }) => console.log(code));`;
  const env = {
    AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
    AWS_ACCESS_KEY_ID: 'key',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
    cwd: place.path,
    env,
    encoding: 'utf8',
  });
  expect(stdout).toBe('CIRCLET_STORAGE_CLIENT_MISSING\n');
});

it.each(['coordinator', 'worker'])('keeps the AWS SDK out of the bundle of the %s', (app) => {
  const folder = join(workspace, 'apps', app, 'dist/program');
  const texts = readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8'));
  expect(
    texts.filter(
      (text) => /code = ["']CIRCLET_STORAGE_CLIENT_MISSING/.test(text) && text.includes('@aws-sdk/lib-storage'),
    ),
  ).toHaveLength(1);
  expect(texts.filter((text) => text.includes('node_modules/@smithy'))).toHaveLength(0);
});
