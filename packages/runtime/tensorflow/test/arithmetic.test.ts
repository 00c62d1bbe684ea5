import { describe, expect, it } from 'vitest';
import { arithmeticOf } from '../src/index.ts';
import { testRuntime } from './support/engine.ts';

describe('arithmeticOf', () => {
  it("describes the host reproducibly, and changes with oneDNN's settings", () => {
    const runtime = { ...testRuntime(), options: { intraOpThreads: 1, interOpThreads: 2 } };
    const lines = arithmeticOf(runtime);
    expect(lines.map((line) => line.slice(0, line.indexOf(':')))).toEqual([
      'processor',
      'instructions',
      'caches',
      'GPUs',
      'TensorFlow',
      'threads',
      'bf16',
      'settings',
    ]);
    expect(lines).toContain('threads: 1');
    expect(lines).toContain(`TensorFlow: ${runtime.version}`);
    expect(arithmeticOf(runtime)).toEqual(lines);
    // Paths differ between hosts that compute alike.
    expect(lines.join('\n')).not.toContain('cache_directory');
    process.env['ONEDNN_MAX_CPU_ISA'] = 'AVX2';
    try {
      const others = arithmeticOf(runtime);
      expect(others.filter((line, index) => line !== lines[index])).toEqual([
        expect.stringContaining('ONEDNN_MAX_CPU_ISA=AVX2'),
      ]);
    } finally {
      delete process.env['ONEDNN_MAX_CPU_ISA'];
    }
  });
});
