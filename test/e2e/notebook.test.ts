import { expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { entries, inTerminal, kill, start } from './support/program.ts';

// signals.long.test.ts interrupts a cell that trains.
it.runIf(process.platform === 'linux')(
  "a run in a notebook's cell stops in order when its command is killed",
  async () => {
    using place = temporaryPlace();
    const serve = [process.execPath, entries.circlet, 'serve', `--recipe=${place.recipe({ steps: 1 })}`, '--workers=1'];
    // The shell keeps the terminal open, so no hang-up tells the run.
    const script = '"$@" --bind=tcp://127.0.0.1:* & echo "pid $!."; exec sleep 600';
    const options = { cwd: place.path, env: { JPY_PARENT_PID: '1' } };
    await using cell = inTerminal(['sh', '-c', script, 'sh', ...serve], 200, options);
    const [, pid] = await cell.printed(/pid (\d+)\./);
    await cell.printed(/--coordinator=/);
    kill(Number(pid));
    await cell.printed(/stopped before the first step/);
    expect(cell.output).toContain('Stopping');
  },
);

it.runIf(process.platform === 'linux').each([undefined, 'SIGINT', 'SIGTERM'] as const)(
  'a run that a cell has started without a terminal stops in order when its command is killed after %s',
  async (signal) => {
    using place = temporaryPlace();
    const serve = [entries.circlet, 'serve', `--recipe=${place.recipe({ steps: 1 })}`, '--workers=1'];
    const script = '"$@" --bind=tcp://127.0.0.1:* & echo "pid $!."; exec sleep 600';
    const options = { cwd: place.path, env: { JPY_PARENT_PID: '1' } };
    await using cell = start('sh', ['-c', script, 'sh', process.execPath, ...serve], options);
    const [, pid] = await cell.printed(/pid (\d+)\./);
    await cell.printed(/--coordinator=/);
    if (signal !== undefined) kill(Number(pid), signal);
    if (signal !== undefined) await cell.printed(/Stopping/);
    kill(Number(pid));
    await cell.printed(/stopped before the first step/);
    await expect.poll(() => cell.processes().map(({ command }) => command)).toEqual(['sleep 600']);
  },
);
