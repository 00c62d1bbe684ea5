import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

it("forms a group although the ranks' script sends messages of its own", async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [
    join(import.meta.dirname, 'support/forked-ranks.mjs'),
    '2',
  ]);
  expect(stdout.match(/has the sum 2/g)).toHaveLength(2);
});
