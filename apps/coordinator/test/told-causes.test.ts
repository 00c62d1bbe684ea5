import { styleFor } from '@circlet/common';
import { describe, expect, it } from 'vitest';
import type { Fields } from '../src/cluster/output/event-text.ts';
import { textReporter } from '../src/cluster/output/text-reporter.ts';

/** An event with its fields, a warning, or a pause in ms. */
type Entry = readonly [event: string, fields: Fields] | string | number;

function linesOf(entries: readonly Entry[]): string[] {
  let text = '';
  let nowMs = 0;
  const stream = { write: (chunk: string) => (text += chunk) };
  const reporter = textReporter({ stream, style: styleFor({}, {}), quiet: false, nowMs: () => nowMs });
  for (const entry of entries) {
    if (typeof entry === 'number') nowMs += entry;
    else if (typeof entry === 'string') reporter.warn(entry);
    else reporter.event(...entry);
  }
  return text.trimEnd().split('\n');
}

/** The events that follow the loss of a worker with a shard of the head. */
function lossOf(how: string, pid: number = 512, advice: string = ''): Entry[] {
  const reason = `rank 1 (pid ${pid} on b) ${how} in step 40`;
  return [
    ['worker lost', { rank: 1, host: 'b', pid, code: 'CIRCLET_COORDINATOR_WORKER_LOST', reason: reason + advice }],
    ['generation abandoned', { generation: 1, reason }],
    ['head resharded', { workers: 1, before: 2, isStepSaved: false, reason }],
    2_000,
    ['worker started again', { slot: 1, host: 'b', reason }],
  ];
}

const crashOf = (how: string): Entry => ['worker crashed', { host: 'b', pid: 512, reason: `it ${how}` }];
const hangOf = (seconds: number): string =>
  `rank 1 has not reached 'labels': it has been in the input pipeline for ${seconds} s (rank 0 waits for rank 1)`;
const count = (words: string, lines: readonly string[]): number => lines.join('\n').split(words).length - 1;

const KILLED = "was killed by SIGKILL in the phase 'apply'";
const CRASHED = "crashed with SIGSEGV (in the phase 'apply', during TFE_Execute(apply))";
const ERROR = 'Cannot read "/data/train.rec" (EIO: i/o error)';
const LINK = 'rank 0 (pid 511 on a) reports: cannot connect to rank 1';

describe('the text log', () => {
  it.each<[name: string, cause: string, entries: Entry[]]>([
    ['a kill', 'SIGKILL', [crashOf(KILLED), ...lossOf(KILLED)]],
    ['a crash', 'TFE_Execute', [crashOf(CRASHED), ...lossOf(CRASHED)]],
    ['a silence', 'no heartbeat', lossOf('has sent no heartbeat for 9 s', 512, '. Test the network')],
    ['a hang', 'input pipeline', [hangOf(46), 60_000, ...lossOf(`was dropped: ${hangOf(106)}`)]],
    ['an error', 'EIO', lossOf(`failed: ${ERROR}`)],
    [
      'a broken link',
      'cannot connect',
      [
        ['set aside', { place: 'rank 1 (pid 512 on b)', seconds: 300, reason: LINK }],
        ['set aside', { place: 'rank 2 (pid 513 on b)', seconds: 300, reason: LINK }],
        ['generation abandoned', { generation: 1, reason: LINK }],
      ],
    ],
  ])('gives the cause of %s once, in its first line', (_name, cause, entries) => {
    const lines = linesOf(entries);
    expect(lines).toHaveLength(entries.filter((entry) => typeof entry !== 'number').length);
    expect(lines[0]).toContain(cause);
    expect(count(cause, lines)).toBe(1);
  });

  it('keeps what a later line adds, and refers to each worker by its own loss', () => {
    const other = 'rank 0 (pid 511 on a) has sent no heartbeat in step 40';
    const lines = linesOf([
      crashOf(KILLED),
      ['worker lost', { rank: 0, host: 'a', reason: other }],
      ...lossOf(`${KILLED} under its memory limit of 4 GB`),
      ['worker started again', { slot: 0, host: 'a', reason: other }],
    ]);
    expect(lines[2]).toMatch(/pid 512.*limit of 4 GB in step 40; CIRCLET_COORDINATOR_WORKER_LOST/);
    expect(lines.at(-2)).toContain('rank 1 on b was lost');
    expect(lines.at(-1)).toContain('rank 0 on a was lost');
  });

  it('gives the cause again when the failure happens again', () => {
    const failure = (pid: number): Entry[] => [crashOf(KILLED), ...lossOf(KILLED, pid)];
    expect(count('SIGKILL', linesOf([...failure(512), ...failure(513)]))).toBe(2);
  });

  it.each([
    [60_000, 1],
    [3_600_000, 2],
  ])('refers to a cause only while its line is recent: after %d ms', (laterMs, numTimes) => {
    const lines = linesOf([
      ['generation abandoned', { generation: 3, reason: LINK }],
      laterMs,
      ['set aside', { place: 'rank 1 (pid 512 on b)', seconds: 300, reason: LINK }],
    ]);
    expect(count(LINK, lines)).toBe(numTimes);
    expect(lines[1]?.includes('generation 3 was abandoned')).toBe(numTimes === 1);
  });

  it('repeats a reason of a few words', () => {
    const reason = '1 worker more';
    const lines = linesOf([
      ['generation drained', { generation: 2, reason }],
      ['head resharded', { workers: 2, before: 1, reason }],
    ]);
    expect(count(reason, lines)).toBe(2);
  });
});
