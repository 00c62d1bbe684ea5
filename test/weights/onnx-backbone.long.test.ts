import { cpSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { readSafetensors } from '@circlet/checkpoint';
import { expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { circlet, workspace } from '../e2e/support/program.ts';
import { coordinatorFlagOf, run, serve } from '../e2e/support/runs.ts';

const GOLDEN = join(workspace, 'packages/runtime/weights/test/golden/imported');

it('a network from an ONNX file trains, resumes on a worker without the file, and goes home', async () => {
  using place = temporaryPlace();
  const at = (name: string): string => join(place.path, name);
  cpSync(GOLDEN, at('theirs'), { recursive: true });
  const flags = [
    `--recipe=${place.recipe({ steps: 4 })}`,
    '--pretrained=theirs/dynamo.onnx',
    '--mean=0.5',
    '--std=0.25',
  ];
  const small = ['--threads=1', '--skip-embeddings', '--set=model.whitening=true'];
  await run(place, ['launch', ...flags, ...small, '--workers=2', '--steps=2', '--run-dir=half']);
  rmSync(at('theirs'), { recursive: true });

  const resumed = ['--resume=half', '--steps=4', '--workers=1', '--run-dir=whole', '--security=plain'];
  await using server = serve(place, [...resumed, ...small]);
  mkdirSync(at('elsewhere'));
  await using member = circlet(['join', await coordinatorFlagOf(server), '--threads=1'], { cwd: at('elsewhere') });
  expect([(await server.ended).code, (await member.ended).code]).toEqual([0, 0]);

  await run(place, ['export', '--model=whole', '--format=safetensors', '--out=trained.safetensors']);
  const { tensors: before } = await readSafetensors(join(GOLDEN, 'state.safetensors'));
  const { tensors: after } = await readSafetensors(at('trained.safetensors'));
  for (const [name, { shape, values }] of before) {
    if (name.endsWith('num_batches_tracked')) continue;
    expect(after.get(name)?.shape, name).toEqual(shape);
    expect(after.get(name)?.values.join() === values.join(), name).toBe(name.startsWith('head.'));
  }

  await run(place, ['export', '--model=whole', '--format=onnx', '--out=trained.onnx']);
  await using importing = circlet(['import', '--weights=trained.onnx', '--out=again'], { cwd: place.path });
  expect((await importing.ended).code).toBe(0);
  const embeddingsOf = async (model: string): Promise<unknown[]> => {
    await run(place, ['embed', `--model=${model}`, '--images=images', `--output=${model}.jsonl`]);
    const lines = readFileSync(at(`${model}.jsonl`), 'utf8')
      .trimEnd()
      .split('\n');
    return lines.map((line) => (JSON.parse(line) as { embedding: number[] }).embedding);
  };
  const expected = await embeddingsOf('whole');
  expect(expected[0]).toHaveLength(6);
  expect(await embeddingsOf('again')).toEqual(expected);
});
