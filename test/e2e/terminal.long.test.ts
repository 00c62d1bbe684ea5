import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { circletInTerminal } from './support/program.ts';
import { recallsOf } from './support/runs.ts';
import { screenOf } from './support/screen.ts';

describe('progress in a terminal', () => {
  it.each([80, 30])('updates in place in %d columns, and is erased at the end', async (columns) => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: 60, checkpointEvery: 10, more: 'validation: { everySteps: 20 }' });
    const args = ['launch', `--recipe=${recipe}`, '--workers=2', '--run-dir=run'];
    await using program = circletInTerminal(args, columns, { cwd: place.path, env: { NO_COLOR: undefined } });
    const { code, stdout } = await program.ended;
    expect(code).toBe(0);
    expect(stdout, 'a line that moves').toMatch(/\r(\x1b\[\d+A)?[^\n]*\b60\/60 {2}/);
    if (columns === 80) expect(stdout, 'lines of workers').toMatch(/rank 0 [^\n]+\n[^\n]*rank 1 [^\n]+ step \d+/);
    expect(stdout, 'bold text').toMatch(/\x1b\[1m[^\x1b]+\x1b\[22m/);

    // Long lines are wrapped by the terminal: joined again, they must be what was printed, and nothing else.
    const whole = screenOf(stdout, columns).join('');
    expect(whole).not.toMatch(/[█░]|\b\d+\/60 {2}|images\/s {2}|rank [01] {2}/);
    // The moving line has erased no other line.
    const saved = place.events('run').filter(({ event }) => event === 'checkpoint saved');
    expect(saved.length).toBeGreaterThan(1);
    for (const { path } of saved) expect(whole).toContain(basename(String(path)));
    const recalls = recallsOf(place, 'run');
    expect(recalls.length).toBeGreaterThanOrEqual(3);
    expect(whole.split('Recall@1').length - 1).toBeGreaterThanOrEqual(recalls.length);
    expect(whole).toContain(join(place.path, 'run/report/index.html'));
  });
});
