import { expect, it, vi } from 'vitest';
import { phaseProgress, progressDisplay } from '../src/progress.ts';

it('redraws only changed lines, and moves up over the rows that they take in a narrower terminal', () => {
  const written: string[] = [];
  const stream = { isTTY: true, columns: 40, write: (text: string) => written.push(text) };
  const display = progressDisplay(stream);
  display.show('a'.repeat(30), 'b');
  display.show('a'.repeat(30), 'b');
  stream.columns = 20;
  display.show('c');
  display[Symbol.dispose]();
  display[Symbol.dispose]();
  expect(written.slice(1)).toEqual(['\x1b[?2026h\r\x1b[2Ac\x1b[K\x1b[J\x1b[?2026l', '\r\x1b[J']);
});

it("logs a phase's progress every ten seconds, and nothing of a short phase", () => {
  const written: string[] = [];
  let nowMs = 0;
  using progress = phaseProgress({ write: (text: string) => written.push(text) }, 'Comparing', () => nowMs);
  for (; nowMs <= 25_000; nowMs += 1_000) progress.onShare(nowMs / 40_000);
  expect(written).toEqual(['Comparing: 25%, 30 s left\n', 'Comparing: 50%, 20 s left\n']);
});

it.each([
  ['JPY_PARENT_PID', '1'],
  ['TERM', 'dumb'],
])('writes over a single line, without escape codes, with %s=%s', (name, value) => {
  vi.stubEnv(name, value);
  let output = '';
  const display = progressDisplay({ isTTY: true, write: (text) => (output += text) });
  vi.unstubAllEnvs();
  display.show('step 100', 'rank 0', 'rank 1');
  display.show('done', 'rank 0');
  display.print('ok');
  expect(output).toBe('\rstep 100\rdone    \r    \rok\n');
});
