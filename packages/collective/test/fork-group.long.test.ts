import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';

/** The pipes close only when every rank has ended, so a rank that is left behind makes the test time out. */
async function run(...args: string[]) {
  const child = spawn(process.execPath, [join(import.meta.dirname, 'support/forked-ranks.mjs'), ...args]);
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
  return { lines: stdout.split('\n').filter(Boolean).sort(), stderr, code: child.exitCode };
}

it.each([1, 3])('%i processes run the script with its arguments, and end', async (size) => {
  const lines = Array.from({ length: size }, (_, rank) => `rank ${rank} of ${size} has the sum ${size}`);
  expect(await run(String(size))).toEqual({ lines, stderr: '', code: 0 });
});

it.each([
  ['1 before', /rank 1 aborted.*exit code 7 before it called forkGroup/],
  ['1 during', /rank 1 was lost/],
  ['0 during', /rank 0 was lost/],
  ['1 after', /^$/],
])('all processes end, and rank 0 fails, if rank %s the ops exits', async (fault, message) => {
  const { code, stderr } = await run('2', fault);
  expect(code).toBeGreaterThan(0);
  expect(stderr).toMatch(message);
});

it('a second call is refused instead of forking without end', async () => {
  expect((await run('2', 'twice')).stderr).toContain('only once');
});
