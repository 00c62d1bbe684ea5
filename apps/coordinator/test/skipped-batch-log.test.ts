import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writesDone } from '@circlet/common/internal';
import { expect, it, onTestFinished } from 'vitest';
import { skippedBatchLog } from '../src/cluster/job/skipped-batch-log.ts';

it('starts a new line after the half line of a killed coordinator', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-skipped-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'refused.jsonl'), '{"step":3,"bat');
  const log = skippedBatchLog(folder, (text) => expect.unreachable(text), true);
  log.record({ step: 3, batch: 4, rank: 0, loss: NaN, gradientNorm: 1, images: [] } as never);
  await writesDone(folder);
  const [, line = ''] = readFileSync(join(folder, 'refused.jsonl'), 'utf8').split('\n');
  expect(JSON.parse(line)).toMatchObject({ step: 3, batch: 4 });
});
