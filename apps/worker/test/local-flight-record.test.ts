import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { flightRecord } from '../src/telemetry/flight-record.ts';
import { lockOf, writeLocalFlightRecord } from '../src/telemetry/local-flight-record.ts';

let root: string;
beforeEach(() => void (root = mkdtempSync(join(tmpdir(), 'circlet-flight-'))));
afterEach(() => rmSync(root, { recursive: true }));

function options(runDirectory: string) {
  const lock = lockOf(runDirectory);
  return {
    runDirectory,
    lock,
    fallbackFolder: join(root, 'home/.circlet'),
    cause: 'the coordinator has gone',
    rank: 3,
  };
}

function trained() {
  const flight = flightRecord(() => 0);
  flight.phase(7, 'gradients');
  return flight;
}

describe('the flight record of a worker without a coordinator', () => {
  it('is written to the run folder if this host has it', () => {
    const run = join(root, 'run-1');
    mkdirSync(run);
    const file = writeLocalFlightRecord(options(run), trained());
    expect(file).toBe(join(run, 'flight-record-rank-3.json'));
    expect(JSON.parse(readFileSync(file ?? '', 'utf8'))).toMatchObject({
      cause: 'the coordinator has gone',
      workers: [{ rank: 3, record: { entries: [{ step: 7, name: 'gradients' }] } }],
    });
    expect(existsSync(join(root, 'home'))).toBe(false);
  });

  it("is otherwise written to a local folder, under the run's name", () => {
    const file = writeLocalFlightRecord(options('/no/such/runs/run-1'), trained());
    expect(file).toBe(join(root, 'home/.circlet/flight-record-run-1-rank-3.json'));
    expect(existsSync(file ?? '')).toBe(true);
  });

  it('stays out of a run folder that another job has taken', () => {
    writeFileSync(join(root, '.coordinator-lock'), 'its own coordinator');
    const where = options(root);
    writeFileSync(join(root, '.coordinator-lock'), 'another');
    expect(writeLocalFlightRecord(where, trained())).toContain(where.fallbackFolder);
  });

  it('is not written before the first step or without a writable folder', () => {
    expect(
      writeLocalFlightRecord(
        options(root),
        flightRecord(() => 0),
      ),
    ).toBe(null);
    writeFileSync(join(root, 'home'), 'a file');
    expect(writeLocalFlightRecord(options('/no/such/runs/run-1'), trained())).toBe(null);
  });
});
