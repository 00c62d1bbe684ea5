import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run } from './support/run.ts';

const PROGRAM = join(import.meta.dirname, 'support/late-copies.mjs');

it("holds NaN in a download's buffer until the host has seen its event", async () => {
  expect(await run([process.execPath, PROGRAM])).toMatchObject({ exitCode: 0, stdout: 'NaN 7\n' });
});

it("aborts a process that changes an upload's buffer before it has waited", async () => {
  const { exitCode, stderr } = await run([process.execPath, PROGRAM, 'overwrite']);
  expect(stderr).toContain('changed the source of an upload of 4 bytes');
  expect(exitCode).toBeNull();
});
