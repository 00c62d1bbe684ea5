import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { describeEvent } from '../src/cluster/output/event-text.ts';

/** These events are shown by the curves, the report or the run's files instead. */
const TOLD_ELSEWHERE = ['evaluation', 'flight record', 'generation formed', 'note', 'training'];

function milestones(): string[] {
  const root = join(import.meta.dirname, '../src');
  const files = readdirSync(root, { recursive: true, withFileTypes: true }).filter(({ name }) => name.endsWith('.ts'));
  const found = files.flatMap((file) => {
    const text = readFileSync(join(file.parentPath, file.name), 'utf8');
    // Other functions named `log` take a level instead of an event.
    return [...text.matchAll(/\blog\('(?!info'|warn'|file')([^']+)'/g)].map(([, event = '']) => event);
  });
  return [...new Set(found)].sort();
}

describe('describeEvent', () => {
  it.each(milestones().filter((event) => !TOLD_ELSEWHERE.includes(event)))('describes "%s"', (event) => {
    const fields = {
      rank: 1,
      host: 'h',
      pid: 7,
      reason: 'because',
      step: 3,
      generation: 2,
      text: 'text',
      what: 'stop',
      steps: 9,
    };
    const words = describeEvent(event, fields);
    expect(words).not.toBeNull();
    expect(words?.text).toMatch(/^.+[^ ]$/);
    expect(JSON.stringify(words)).not.toMatch(/undefined|null|NaN|\[object/);
    // Every failure must come with advice.
    if (words?.kind === 'failure') expect(words.advice).not.toBe('');
  });

  it.each([true, false])('says that training continues unless the generation only saves: %s', (onlySaves) => {
    const words = describeEvent('generation committed', { generation: 2, workers: 1, step: 3, onlySaves });
    expect(words?.text.includes('continues')).toBe(!onlySaves);
  });

  it('returns null for other events', () => {
    for (const event of [...TOLD_ELSEWHERE, 'constructor', '__proto__']) expect(describeEvent(event, {})).toBeNull();
  });
});
