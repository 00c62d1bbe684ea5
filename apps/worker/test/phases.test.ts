import { describe, expect, it } from 'vitest';
import { stepPhases } from '../src/loop/phases.ts';

describe('stepPhases', () => {
  it('announces a phase, times it even when it fails, and resets on take()', async () => {
    const announced: string[] = [];
    const phases = stepPhases((step, phase) => announced.push(`${step} ${phase}`));
    expect(await phases.run('gradients', 7, () => Promise.resolve('result'))).toBe('result');
    await expect(phases.run('apply', 7, () => Promise.reject(new Error('no')))).rejects.toThrow('no');
    expect(announced).toEqual(['7 gradients', '7 apply']);
    expect(Object.keys(phases.take())).toEqual(['gradients', 'apply']);
    expect(phases.take()).toEqual({});
  });
});
