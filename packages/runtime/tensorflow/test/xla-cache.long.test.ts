import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { isCompleteMessage, enableXlaCache } from '../src/xla-cache.ts';
import { type Outcome, program, type Program } from './support/program.ts';

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-loops-'))));
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true, force: true });
});

describe('the cache folder in TF_XLA_FLAGS', () => {
  const flags = (value: string, cache: string, gpu?: Parameters<typeof enableXlaCache>[2]) => {
    vi.stubEnv('TF_XLA_FLAGS', value);
    enableXlaCache('2.21.0', cache, gpu);
    return process.env['TF_XLA_FLAGS'];
  };

  it('keeps the newest entries that fit into 256 MiB', () => {
    const [, directory = ''] = /cache_directory=(\S+)/.exec(flags('', folder) ?? '') ?? [];
    // This is a message with one field of 100 MiB.
    const header = Uint8Array.of(0x0a, 0x80, 0x80, 0x80, 0x32);
    for (const age of [1, 2, 3]) {
      const file = join(directory, `${age}.pb`);
      writeFileSync(file, header);
      truncateSync(file, header.length + 100 * 2 ** 20);
      utimesSync(file, 10 - age, 10 - age);
    }
    flags('', folder);
    expect(readdirSync(directory).sort()).toEqual(['1.pb', '2.pb']);
  });

  it("is appended to the user's flags", () => {
    expect(flags('--tf_xla_clustering_debug', folder)).toMatch(
      /^--tf_xla_clustering_debug \S+device_types=CPU --tf_xla_persistent_cache_directory=\S+\/loops-2\.21\.0-\S+$/,
    );
  });

  it("keeps a GPU's code, apart from that of other models and settings", () => {
    const gpu = { name: 'NVIDIA H200', capability: 9, tf32: false, directory: '/tensorflow' };
    expect(flags('', folder, gpu)).toContain('device_types=CPU,GPU ');
    const targets = [gpu, { ...gpu }, { ...gpu, name: 'NVIDIA H100' }, { ...gpu, tf32: true }, undefined];
    expect(new Set(targets.map((target) => flags('', folder, target)?.split('directory=')[1])).size).toBe(4);
  });

  it('is left alone if the user has set it', () => {
    const own = '--tf_xla_persistent_cache_directory=/somewhere';
    expect(flags(own, folder)).toBe(own);
  });

  it('is omitted if the folder is not writable or its name has a space', () => {
    const file = join(folder, 'file');
    writeFileSync(file, '');
    expect(flags('', file)).toBe('');
    expect(flags('', join(folder, 'two words'))).toBe('');
  });
});

describe('compiled kernels', () => {
  let activations: Program;
  beforeAll(async () => {
    activations = await program(`
      import '@tensorflow/tfjs';
      import { prelu } from '@circlet/ops';
      import * as tf from '@tensorflow/tfjs-core';
      import { startRuntime } from './src/runtime.ts';
      import { locateRuntime } from './src/install/location.ts';
      import { tensorflowEngine } from './src/tensorflow-engine.ts';

      const { directory } = locateRuntime();
      process.env.XDG_CACHE_HOME = process.argv[2];
      const engine = tensorflowEngine(startRuntime({ directory, intraOpThreads: 1 }));
      const program = engine.compile({
        name: 'activations', precision: 'fp32', ports: false, variables: {},
        inputs: { x: { shape: [65536], dtype: 'float32' } },
        // Each shape has a kernel of its own.
        body: ({ inputs: { x } }) => ({
          y: tf.addN([2, 4, 8, 16, 32].map((size) => tf.sum(prelu(tf.reshape(x, [-1, size]), tf.fill([size], 0.5))))),
        }),
      });
      const outputs = await program.run({ x: new Float32Array(65536).fill(-1) });
      console.log((await outputs.y.read())[0]);
      process.exit();
    `);
  });
  afterAll(() => activations[Symbol.dispose]());

  const sum = 5 * 65536 * -0.5;
  const run = (cache: string): Promise<Outcome> => activations.start([cache]).ended;
  const entries = (cache: string) => {
    const loops = join(cache, 'circlet/tensorflow');
    return readdirSync(loops).flatMap((name) => readdirSync(join(loops, name)).map((file) => join(loops, name, file)));
  };

  it('are reused by the next process, and truncated ones are compiled again', async () => {
    const first = await run(folder);
    expect(first.code, first.stderr).toBe(0);
    expect(Number(first.stdout) / sum).toBeCloseTo(1, 5);
    const written = entries(folder);
    expect(written.length).toBeGreaterThan(4);
    for (const file of written) expect(isCompleteMessage(readFileSync(file)), file).toBe(true);

    const [cut, empty, ...whole] = written as [string, string, ...string[]];
    truncateSync(cut, 1000);
    truncateSync(empty, 0);
    const writtenAt = () => whole.map((file) => statSync(file).mtimeMs);
    const before = writtenAt();
    expect(await run(folder)).toMatchObject({ code: 0, stdout: first.stdout });
    expect(entries(folder)).toEqual(written);
    for (const file of [cut, empty]) expect(isCompleteMessage(readFileSync(file)), file).toBe(true);
    expect(writtenAt()).toEqual(before);
  });
});
