import { once } from 'node:events';
import { type Crash, describeCrash, spawnRecorded } from '@circlet/common';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { startModelProcess } from '../src/cluster/processes/model-process.ts';

/** Runs code in a process of its own, which then sends itself a signal. */
async function crashOf(code: string, signal: NodeJS.Signals | 0): Promise<Crash | null> {
  const program = `import { recordCall, recordPhase, startCrashRecord, stopCrashRecord } from '@circlet/common';
    startCrashRecord(); ${code}; process.kill(process.pid, ${JSON.stringify(signal)});`;
  const child = spawnRecorded(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'ignore', 'inherit'],
    cwd: import.meta.dirname,
  });
  await once(child, 'exit');
  return child.crash;
}

describe('the crash record', () => {
  it('has the phase, and the calls that had not returned', async () => {
    const code = "recordPhase('gradients', 7); recordCall('run(graph)'); recordCall('run(a much longer name)')()";
    const crash = await crashOf(code, 'SIGKILL');
    expect(crash).toMatchObject({
      ...{ signal: 'SIGKILL', phase: 'gradients', step: 7 },
      ...{ lastCall: 'run(a much longer name)', runningCalls: ['run(graph)'] },
    });
    expect(describeCrash(crash as Crash)).toEqual(naming('SIGKILL', 'gradients'));
    // A call can be at fault for a crash, but not for a signal from outside.
    expect(describeCrash(crash as Crash)).not.toContain('run(');
    expect(describeCrash({ ...(crash as Crash), signal: 'SIGSEGV' })).toEqual(naming('gradients', 'run(graph)'));
  });

  it('names the last call if all have returned', async () => {
    const crash = await crashOf("recordCall('run(MatMul)')()", 'SIGKILL');
    expect(describeCrash({ ...(crash as Crash), signal: 'SIGSEGV' })).toEqual(
      naming('starting', 'run(MatMul)', 'returned'),
    );
  });

  it.each([
    ['an exit', '', 0],
    ['a request to stop', '', 'SIGTERM'],
    ['a deliberate kill', "stopCrashRecord(); recordPhase('late')", 'SIGKILL'],
  ] as const)('does not take %s for a crash', async (_name, code, signal) => {
    expect(await crashOf(code, signal)).toBeNull();
  });

  it("is in the error and a warning of loadModel's process", async () => {
    const plugin = [new URL('./support/crashing-plugin.mjs', import.meta.url).pathname];
    const warned = once(process, 'warning');
    const message = naming('SIGSEGV', 'loading the plugins');
    await expect(
      startModelProcess('model', { model: 'unread', maxBatch: 1, device: 'cpu', plugin }),
    ).rejects.toMatchObject({
      code: 'CIRCLET_MODEL_CRASHED',
      message,
    });
    expect(await warned).toMatchObject([{ message }]);
  });
});
