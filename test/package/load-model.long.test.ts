import { copyFileSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { embed, loadModel } from 'circlet';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { writeModel } from '../e2e/support/model.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { kill, type RunningProgram, start, untilAllGone, workspace } from '../e2e/support/program.ts';

const place = temporaryPlace();
const at = (name: string): string => join(place.path, name);
const [A, B] = [at('images/class-01/0.pgm'), at('images/class-03/1.pgm')];

beforeAll(async () => {
  const recipe = place.recipe({ steps: 1 });
  await Promise.all([writeModel(at('one'), recipe, 1), writeModel(at('two'), recipe, 2)]);
});
afterAll(() => place[Symbol.dispose]());

/** Runs a program that has loaded `model`. It leads a process group, as a shell's job does. */
function host(code: string, { source = 'one', env = {} } = {}): RunningProgram {
  const library = pathToFileURL(join(workspace, 'packages/circlet/dist/index.js')).href;
  const program = `
    import { createInterface } from 'node:readline';
    import { loadModel } from '${library}';
    const model = await loadModel('${source}', { threads: 1 });
    const embed = () => model.embed(${JSON.stringify(A)}).then((vector) => vector.join(), (error) => error.code);
    ${code}`;
  return start('setsid', [process.execPath, '--input-type=module', '--eval', program], { cwd: place.path, env });
}

const ANSWER_LINES = `
  process.on('SIGINT', () => console.log('interrupted'));
  for await (const line of createInterface({ input: process.stdin })) console.log(line + '=' + await embed());`;

async function ask(program: RunningProgram, name: string): Promise<string | undefined> {
  program.type(`${name}\n`);
  return (await program.printed(new RegExp(`${name}=(.*)\n`)))[1];
}

const workerOf = (program: RunningProgram): number =>
  program.processes().find(({ command }) => /main\.js\W+model\W+--ipc/.test(command))?.pid ?? NaN;

it('gives the embeddings of the embed command for every kind of input, and fails only bad calls', async () => {
  await embed({ model: at('one'), images: place.data, output: at('all.jsonl'), threads: 1 });
  const lines = readFileSync(at('all.jsonl'), 'utf8').trimEnd().split('\n');
  const rows = lines.map((line) => JSON.parse(line) as { id: string; embedding: number[] });
  const paths = rows.map(({ id }) => join(place.data, id));
  const expected = rows.map(({ embedding }) => embedding.map((value): unknown => expect.closeTo(value, 4)));
  const model = await loadModel(at('one'), { threads: 1 });
  expect((await model.embed(paths)).map((vector) => [...vector])).toEqual(expected);

  const bytes = readFileSync(paths[0] ?? '');
  const inputs = [bytes, Uint8Array.from(bytes).buffer, new Blob([bytes]), pathToFileURL(paths[0] ?? '')];
  const bad = [bytes.subarray(0, 40), Buffer.alloc(0), at('none.jpg'), 'http://127.0.0.1/a.jpg', 7 as never];
  const answers = [...bad, ...inputs].map((image) =>
    model.embed(image).then(
      (vector) => [...vector],
      ({ code }: { code: string }) => code,
    ),
  );
  expect(await Promise.all(answers)).toEqual([
    ...['DATA_IMAGE_CORRUPT', 'DATA_IMAGE_CORRUPT', 'WORKER_USAGE', 'COORDINATOR_USAGE', 'COORDINATOR_USAGE'].map(
      (code) => `CIRCLET_${code}`,
    ),
    ...inputs.map(() => expected[0]),
  ]);
  const [a, b] = (await model.embed([A, B])) as [Float32Array, Float32Array];
  const similarity: unknown = expect.closeTo(
    a.reduce((sum, value, d) => sum + value * (b[d] ?? NaN), 0),
    5,
  );
  expect(await model.compare(A, B, { threshold: -1 })).toMatchObject({ same: true, similarity });

  const many = Array.from({ length: 200 }, () => model.embed(bytes));
  await model.close();
  expect(await Promise.all(many)).toHaveLength(200);
  await expect(model.embed(A)).rejects.toMatchObject({ code: 'CIRCLET_MODEL_CLOSED' });
});

it('embeds the boxes of raw frames from a buffer that is filled again, and refuses unknown options', async () => {
  await using model = await loadModel(at('one'), { threads: 1 });
  const expected = (await model.embed([A, B])).map((row) => [...row].map((value): unknown => expect.closeTo(value, 4)));
  const [a, b] = [A, B].map((path) => readFileSync(path).subarray(-16 * 16)) as [Buffer, Buffer];
  const frame = { data: Buffer.alloc(16 * 32), width: 16, height: 32, channels: 1 } as const;
  const boxes = [
    [0, 16, 16, 32],
    [99, 0, 120, 16],
  ];
  const calls = [
    [b, a],
    [a, b],
  ].map((halves) => {
    frame.data.set(Buffer.concat(halves));
    return model.embed(frame, { boxes });
  });
  const whole = model.embed({ ...frame, data: frame.data.subarray(0, a.length), height: 16 });
  frame.data.fill(0);
  const rows = [...(await Promise.all(calls)).flat(), await whole];
  expect(rows.map((row) => row && [...row])).toEqual([expected[0], null, expected[1], null, expected[0]]);
  expect(await model.embed(frame, { boxes: [] })).toEqual([]);

  const options = { box: boxes[0] } as never;
  await expect(model.embed(A, options)).rejects.toThrow("'box'");
  await expect(model.embedFaces(A, options)).rejects.toThrow("'box'");
  await expect(model.compare(A, B, options)).rejects.toThrow("'box'");
});

it('rejects a missing model and an unknown option', async () => {
  await expect(loadModel(at('none'))).rejects.toMatchObject({ code: 'CIRCLET_WORKER_USAGE' });
  await expect(loadModel(at('one'), { thread: 1 } as never)).rejects.toThrow("Did you mean 'threads'");
});

it('lets an idle program end, after its pending call, whatever options Node has', async () => {
  writeFileSync(at('loader.mjs'), '');
  const NODE_OPTIONS = '--input-type=module --inspect=127.0.0.1:0 --import ./loader.mjs';
  const loadsTensorflow = `process.report.getReport().sharedObjects.some((name) => name.includes('libtensorflow'))`;
  await using program = host(`void embed().then((vector) => console.log(vector, ${loadsTensorflow}));`, {
    env: { NODE_OPTIONS },
  });
  expect(await program.ended).toMatchObject({
    code: 0,
    stderr: expect.not.stringContaining('CircletWarning') as string,
    stdout: expect.stringMatching(/^[-\d.,e]+ false\n$/) as string,
  });
  await untilAllGone(program);
});

it('ignores the signals of its program, restarts the same model after a crash, and ends with kill -9', async () => {
  symlinkSync('one', at('latest'));
  await using program = host(ANSWER_LINES, { source: 'latest' });
  const vector = await ask(program, 'first');
  const worker = workerOf(program);
  process.kill(-program.pid, 'SIGINT');
  process.kill(worker, 'SIGTERM');
  await program.printed(/interrupted/);
  expect([await ask(program, 'signalled'), workerOf(program)]).toEqual([vector, worker]);

  rmSync(at('latest'));
  symlinkSync('two', at('latest'));
  kill(worker);
  expect(await ask(program, 'restarted')).toBe(vector);
  kill(program.pid);
  await untilAllGone(program);
});

it('reports a model that keeps crashing or has changed, and recovers', async () => {
  await writeModel(at('changing'), place.recipe({ steps: 1 }), 1);
  writeFileSync(at('crash.cjs'), '');
  const env = { NODE_OPTIONS: `--require=${at('crash.cjs')}` };
  await using program = host(ANSWER_LINES, { source: 'changing', env });
  const vector = await ask(program, 'first');
  writeFileSync(at('crash.cjs'), 'process.exit(3);');
  kill(workerOf(program));
  expect(await ask(program, 'crashing')).toBe('CIRCLET_MODEL_CRASHED');
  writeFileSync(at('crash.cjs'), '');
  copyFileSync(at('two/model.safetensors'), at('changing/model.safetensors'));
  expect(await ask(program, 'changed')).toBe('CIRCLET_MODEL_CHANGED');
  copyFileSync(at('one/model.safetensors'), at('changing/model.safetensors'));
  expect(await ask(program, 'restored')).toBe(vector);
});
