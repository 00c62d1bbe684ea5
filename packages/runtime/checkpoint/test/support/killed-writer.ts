import { outputOf, startChild } from './child.ts';

/**
 * This is the fault to inject: a kill after the n-th file system call (from 1), a kill after so many bytes of a write,
 * or a flipped bit.
 */
export type Death = { readonly call: number } | { readonly byte: number } | { readonly flipped: number } | null;

/** A writer that survives reports its calls in order, such as `rename .step-000002.partial`, and the number of bytes that it wrote. */
export interface WriterLog {
  readonly calls: readonly string[];
  readonly bytes: number;
}

/**
 * Writes a checkpoint in a child process, which kills itself with SIGKILL at the given point.
 *
 * @param tools A folder that the children share.
 * @param first The first tensor's value, which distinguishes checkpoints of the same step.
 * @returns null if the writer was killed
 */
export async function writeAndDie(
  tools: string,
  directory: string,
  { step, first }: { readonly step: number; readonly first: number },
  death: Death,
): Promise<WriterLog | null> {
  const argument = JSON.stringify({ directory, step, first, ...death });
  const child = await startChild(tools, PROGRAM, { argument });
  const output = await outputOf(child);
  if (child.signalCode === 'SIGKILL') return null;
  if (child.exitCode !== 0) throw new Error(output);
  return JSON.parse(output) as WriterLog;
}

export const SEED = 20_261_127;

/** This is mulberry32. It is seeded, so that failures can be reproduced. */
export function drawn(count: number, below: number): number[] {
  let state = SEED;
  return Array.from({ length: count }, () => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) % below;
  });
}

/** The child patches Node's file system functions before it loads the sources. */
const PROGRAM = `
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  import { basename } from 'node:path';
  const plan = JSON.parse(process.argv[2]);
  const calls = [];
  let bytes = 0;
  const die = () => { process.kill(process.pid, 'SIGKILL'); for (;;); };
  const done = (call) => { if (calls.push(call.replace(/-\\d+$/, '')) === plan.call) die(); };
  const names = new WeakMap();
  const probe = await fs.promises.open(process.argv[1]);
  const handles = Object.getPrototypeOf(probe);
  await probe.close();
  for (const name of ['mkdir', 'rename', 'rm', 'open']) {
    const own = fs.promises[name];
    fs.promises[name] = async (path, ...rest) => {
      const result = await own(path, ...rest);
      if (name === 'open') names.set(result, basename(path));
      done(name + ' ' + basename(path));
      return result;
    };
  }
  const { write, sync, close } = handles;
  handles.write = async function (data, offset, length, ...rest) {
    if (bytes + length >= plan.byte) {
      await write.call(this, data, offset, plan.byte - bytes, ...rest);
      die();
    }
    const given = Uint8Array.from(data);
    if (bytes <= plan.flipped && plan.flipped < bytes + length) given[offset + plan.flipped - bytes] ^= 1;
    // Two files are written at once, so a write is counted when it begins.
    bytes += length;
    const result = await write.call(this, given, offset, length, ...rest);
    done('write ' + names.get(this));
    return result;
  };
  handles.sync = async function () { await sync.call(this); done('sync ' + names.get(this)); };
  handles.close = async function () { await close.call(this); done('close ' + names.get(this)); };
  syncBuiltinESMExports();
  const { writeCheckpoint } = await import('./checkpoint/index.js');
  const values = new Float32Array(300_000).fill(plan.first);
  const tensor = { shape: [values.length], values };
  await writeCheckpoint(plan.directory, {
    step: plan.step, epoch: 0, recipe: '', sampler: null, random: null, metadata: {},
    model: new Map([['a', tensor], ['b', tensor]]), optimizer: new Map([['a', tensor]]),
  });
  console.log(JSON.stringify({ calls, bytes }));
`;
