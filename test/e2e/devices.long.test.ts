import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { locateRuntime } from '@circlet/tensorflow';
import { describe, expect, it } from 'vitest';
import { type Place, temporaryPlace } from './support/place.ts';
import { circlet, type ProgramOptions } from './support/program.ts';

/** Runs a program with a stand-in for nvidia-smi. No CUDA driver knows the GPUs that it lists. */
function withNvidiaSmi(place: Place, script: string): ProgramOptions {
  const bin = join(place.path, 'bin');
  mkdirSync(bin);
  writeFileSync(join(bin, 'nvidia-smi'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return { cwd: place.path, env: { PATH: `${bin}:${process.env['PATH'] ?? ''}`, CUDA_VISIBLE_DEVICES: undefined } };
}

const json = (path: string): unknown => JSON.parse(readFileSync(path, 'utf8'));

describe('--device', () => {
  it('stops before step 1 when TensorFlow cannot use the GPU that a worker was given', async () => {
    using place = temporaryPlace();
    const options = withNvidiaSmi(place, `echo '97, GPU-${randomUUID()}, 00000000:FF:00.0, 9.0, Disabled, Stand-in'`);
    const env = { ...options.env, CIRCLET_TENSORFLOW_DIR: locateRuntime(undefined, { forCpu: true }).directory };
    const recipe = place.recipe({ steps: 2, more: 'precision: auto' });
    await using program = circlet(['launch', `--recipe=${recipe}`], { ...options, env });
    const { code, stdout, stderr } = await program.ended;
    expect(stdout).toMatch(/bf16.*\nTraining augments.*\n.*1 worker on GPU 97/);
    expect(stderr).toMatch(/GPU 97 \(Stand-in\).*--device=cpu/);
    expect(code).toBe(2);
    expect(existsSync(join(place.path, 'runs'))).toBe(false);
  });

  it('refuses to guess when nvidia-smi fails, trains with cpu, and records what computed', async () => {
    using place = temporaryPlace();
    const options = withNvidiaSmi(place, 'echo "Driver/library version mismatch"; exit 18');
    const args = ['launch', `--recipe=${place.recipe({ steps: 2, more: 'tf32: true' })}`, '--run-dir=run'];
    await using refused = circlet(args, options);
    expect(await refused.ended).toMatchObject({ code: 1, stderr: expect.stringContaining('mismatch') as string });

    await using program = circlet([...args, '--device=cpu', '--workers=1', '--decoders=2'], options);
    expect((await program.ended).code).toBe(0);
    const devices = [{ rank: 0, device: 'cpu', gpu: null, precision: 'fp32', tf32: false, decoders: 2 }];
    expect(json(join(place.path, 'run/run.json'))).toMatchObject({ gpus: [], devices });
    expect(json(join(place.path, 'run/report.json'))).toMatchObject({ devices });

    // The run was fp32, and `auto` keeps that on any CPU.
    await using resumed = circlet(['launch', '--resume=run', '--precision=auto', '--device=cpu', '--check'], options);
    expect((await resumed.ended).stdout).toContain('\nprecision: fp32\n');
  });
});
