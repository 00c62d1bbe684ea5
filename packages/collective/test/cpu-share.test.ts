import { execFileSync, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { describe, expect, it, onTestFinished } from 'vitest';
import { cpuShare } from '../src/shared-memory/cpu-share.ts';

describe.runIf(process.platform === 'linux' && availableParallelism() >= 2)("a rank's share of the CPUs", () => {
  const rankOn = (cpu?: number): number => {
    const child = spawn('sleep', ['600']);
    onTestFinished(() => void child.kill());
    if (cpu !== undefined) execFileSync('taskset', ['-pc', String(cpu), String(child.pid)]);
    return child.pid!;
  };

  it('is divided among all ranks that are not bound', () => {
    expect(cpuShare([process.pid, rankOn(), rankOn(), rankOn()])).toBe(availableParallelism() / 4);
  });

  it('leaves out the ranks that are bound to other CPUs', () => {
    const allowed = /^Cpus_allowed_list:\s*(.*)$/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]!;
    const cpus = allowed.split(/\D/).map(Number);
    const [near, far] = [cpus[0]!, cpus.at(-1)!];
    const pids = [process.pid, rankOn(near), rankOn(far), rankOn(far)];
    execFileSync('taskset', ['-pc', String(near), String(process.pid)]);
    onTestFinished(() => void execFileSync('taskset', ['-pc', allowed, String(process.pid)]));
    expect(cpuShare(pids)).toBe(1 / 2);
  });
});
