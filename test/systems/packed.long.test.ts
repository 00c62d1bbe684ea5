// These tests need nothing of Linux, and the GitHub workflow runs them on each system.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { DEADLINE_MS } from '../e2e/support/deadline.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { start, untilAllGone, workspace } from '../e2e/support/program.ts';
import { installPacked } from './support/packed.ts';
import { followTutorial, LABEL, type Node, PHOTO, writeInputs } from './support/tutorial.ts';

const NEXT = 'node_modules/next/dist/bin/next';

const place = temporaryPlace();
const project = join(place.path, 'my shop');
const env = { NEXT_TELEMETRY_DISABLED: '1', NODE_ENV: undefined };
const node: Node = (...args) => start(process.execPath, args, { cwd: project, env });

beforeAll(async () => {
  await installPacked(project, 'next@16.5.3 react@19 react-dom@19');
  await writeInputs(project);
});
afterAll(() => place[Symbol.dispose]());

it('follows the tutorial, and serves its index from the route of a built Next.js application', async () => {
  await followTutorial(project, node);

  const guide = readFileSync(join(workspace, 'docs/use/systems.md'), 'utf8');
  for (const [, name = '', source = ''] of guide.matchAll(/```js\n\/\/ (\S+)\n([^]*?)```/g)) {
    mkdirSync(dirname(join(project, name)), { recursive: true });
    writeFileSync(join(project, name), source);
  }
  await using build = node(NEXT, 'build');
  expect((await build.ended).code, build.output).toBe(0);

  await using server = node(NEXT, 'start', '--hostname=127.0.0.1', '--port=0');
  const [origin] = await server.printed(/http:\/\/127\.0\.0\.1:\d+(?=\s)/);
  const request = {
    method: 'POST',
    body: readFileSync(join(project, PHOTO)),
    signal: AbortSignal.timeout(DEADLINE_MS),
  };
  const response = await fetch(`${origin}/identify`, request);
  expect(response.status, server.output).toBe(200);
  const { neighbours } = (await response.json()) as { neighbours: unknown[] };
  expect(neighbours[0]).toMatchObject({ label: LABEL, similarity: expect.closeTo(1, 4) as number });

  server.child.kill('SIGKILL');
  await untilAllGone(server);
});
