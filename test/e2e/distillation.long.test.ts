import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { circlet } from './support/program.ts';
import { launch, reportOf, run, succeeded } from './support/runs.ts';

it('distils a teacher into a smaller student, without labels and with them', async () => {
  using place = temporaryPlace();
  const at = (path: string): string => join(place.path, path);
  const failed = async (args: readonly string[]): Promise<string> => {
    await using program = circlet(args, { cwd: place.path });
    const { code, stderr } = await program.ended;
    expect(code).not.toBe(0);
    return stderr;
  };
  mkdirSync(at('heap'));
  for (const name of readdirSync(place.data)) {
    for (const file of readdirSync(join(place.data, name)))
      cpSync(join(place.data, name, file), at(`heap/${name}${file}`));
  }
  const common = [`--recipe=${place.recipe({ steps: 40, checkpointEvery: 40 })}`, '--skip-embeddings', '--threads=1'];
  await run(place, ['launch', ...common, '--workers=1', '--image-size=24', '--run-dir=teacher']);
  expect(await failed(['train', 'heap', '--teacher=teacher'])).toEqual(naming('--unlabeled'));

  const student = ['--teacher=teacher', '--data=heap', '--unlabeled', '--run-dir=student'];
  await using program = launch(place, [
    ...common,
    ...student,
    '--workers=2',
    '--optimizer=adam',
    '--lr=0.01',
    '--batch-size=24',
  ]);
  await succeeded(program);
  expect(reportOf(program)).toMatchObject({ complete: true, data: { images: 48 } });
  // Each model embeds at its own input size. Unrelated embeddings have a mean cosine near 0.
  const embeddings = async (model: string): Promise<number[][]> => {
    await run(place, ['embed', `--model=${model}`, '--data=heap', `--output=${model}.jsonl`, '--threads=1']);
    const lines = readFileSync(at(`${model}.jsonl`), 'utf8')
      .trim()
      .split('\n');
    return lines.flatMap((line) =>
      [(JSON.parse(line) as { embedding?: number[] }).embedding].filter((row) => row !== undefined),
    );
  };
  const [own, taught] = [(await embeddings('teacher')).flat(), (await embeddings('student')).flat()];
  expect(own).toHaveLength(48 * 8);
  expect(own.reduce((sum, value, index) => sum + value * (taught[index] as number), 0) / 48).toBeGreaterThan(0.5);
  // The student inherits what its teacher was trained on.
  expect(JSON.parse(readFileSync(at('student/trained-on.json'), 'utf8'))).toMatchObject({ runs: { length: 2 } });

  const tuning = ['train', place.data, '--pretrained=student', '--teacher=teacher', '--mode=quick', '--steps=2'];
  const tuned = await run(place, [...tuning, '--minutes=1', '--threads=1', '--run-dir=tuned']);
  expect(tuned).toEqual(naming('pair-circle + similarity distillation'));

  renameSync(at('teacher'), at('moved'));
  const resume = ['launch', '--resume=student', '--steps=41', '--epochs=41', '--check'];
  expect(await failed(resume)).toEqual(naming('--teacher', at('teacher')));
  await using moved = circlet([...resume, '--teacher=moved'], { cwd: place.path });
  expect(await moved.ended).toMatchObject({ code: 0, stdout: naming('moved'), stderr: naming('teacher.model') });
  renameSync(at('moved'), at('teacher'));
  const weights = readFileSync(at('teacher/model.safetensors'));
  writeFileSync(at('teacher/model.safetensors'), weights.fill(1, weights.length - 4));
  expect(await failed(resume)).toEqual(naming('has changed', '--teacher='));
});
