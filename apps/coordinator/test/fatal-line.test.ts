import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { possibleXlaAbort } from '../src/cluster/membership/xla-fallback.ts';
import { hostProcessTree } from '../src/cluster/processes/process-tree.ts';
import { startWorkers } from '../src/cluster/processes/worker-processes.ts';
import { runInWorker, type TaskCrashedError } from '../src/cluster/processes/worker-program.ts';

/** TensorFlow 2.21 printed this with XLA_FLAGS="--xla_disable_hlo_passes=a --xla_enable_hlo_passes_only=b". */
const XLA_ABORT = readFileSync(new URL('support/xla-abort.txt', import.meta.url), 'utf8');
const FATAL_LINE = XLA_ABORT.slice(0, XLA_ABORT.indexOf('\n')).trim();

describe.each([
  ["XLA's output", XLA_ABORT],
  ['a message of many lines', XLA_ABORT.replace('\n', `\n${'%add = f32[8] add(%x, %y)\n'.repeat(30)}`)],
])('a worker that aborts after %s', (_name, output) => {
  // Node adds a native stack trace of its own.
  const preload = `import { writeSync } from 'node:fs'; writeSync(2, process.env.OUTPUT); process.abort();`;
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(preload)}`;
  const env = { ...process.env, OUTPUT: output, NODE_OPTIONS };

  function expectQuoted(message: string, lastLines: readonly string[]): void {
    expect(message).toContain(FATAL_LINE);
    expect(message).not.toContain('memory');
    expect(possibleXlaAbort(lastLines)).toBe(FATAL_LINE);
    expect(lastLines.join('\n')).not.toMatch(/0x[\da-f]{4}|stack trace/);
  }

  it('is reported with its fatal line in a run', async () => {
    const options = { numWorkers: 1, threads: 1, gpus: [], verbose: false, joinToken: () => null, patienceMs: 1_000 };
    const [how, lastLines] = await new Promise<[string, readonly string[]]>((resolve) =>
      startWorkers(
        { ...options, coordinatorAddress: 'nowhere', environment: env, tree: hostProcessTree() },
        { exited: (_slot, how, _bySignal, lines) => resolve([how, lines]), line: () => undefined },
      ),
    );
    expectQuoted(how, lastLines);
  });

  it('is reported with its fatal line in a task', async () => {
    const running = runInWorker('trial', {} as never, { signal: new AbortController().signal }, { env });
    const { message, lastLines } = (await running.catch((error: unknown) => error)) as TaskCrashedError;
    expectQuoted(message, lastLines);
  });
});
