import fs, {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { guardFolder } from '@circlet/common/internal/files';
import { newJobKeys } from '@circlet/security';
import { failure, naming, usageError } from '@circlet/testing/matchers';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { DurableState } from '../../src/cluster/failover/durable-state.ts';
import { readKeys, removeKeys, writeKeys } from '../../src/cluster/failover/keys-file.ts';
import { claimIncarnation, readState, stateFile } from '../../src/cluster/failover/state-file.ts';
import { decodeState, encodeState } from '../../src/cluster/failover/state-format.ts';
import { runDirectoryAt } from '../../src/cluster/run-folder/run-directory.ts';
import { removeFailoverFiles } from '../../src/cluster/job/run-files.ts';
import { initialState } from '../../src/cluster/membership/state.ts';
import { settingsOf } from '../support/membership-events.ts';

let folder = '';
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-state-'))));
afterEach(() => rmSync(folder, { recursive: true }));

const RELEASE = '1.0.0';
const silent = (): void => undefined;

function state(step = 0): DurableState {
  return {
    job: {
      address: 'tcp://127.0.0.1:7000',
      runsRoot: null,
      resumedRun: null,
      local: null,
      access: { mode: 'plain', tokenFile: undefined, tokenMs: 1 },
      pagePort: 9464,
    },
    processes: [{ slot: 0, pid: 7, began: '123' }],
    membership: { ...initialState(settingsOf(2)), step, recorded: { generation: 1, batches: 3 } },
    observed: {
      ...{ shape: null, first: null, last: null, lastMs: 0, evaluations: {}, replicaDifferences: [] },
      checkpoints: { saved: 1, leftOut: 0, failed: [] },
    },
  };
}

const names = (): string[] => readdirSync(folder).toSorted();
const path = (number: number): string => join(folder, `coordinator-${number}.state`);

describe('the failover state file', () => {
  it('escapes control characters in its error messages', () => {
    const foreign = Buffer.from('{"format":1,"circlet":"\\u001b[2J"}\n\n');
    expect(() => decodeState('a', foreign, RELEASE)).toThrow(
      failure('CIRCLET_COORDINATOR_STATE_VERSION', '\\u001b[2J'),
    );
  });

  it('reads back what was written, and leaves no temporary file', async () => {
    const file = stateFile(folder, 1, RELEASE, silent);
    for (const step of [1, 2, 3]) expect(await file.write(state(step))).toBe(true);
    expect(readState(folder, RELEASE)).toEqual({ incarnation: 1, state: state(3) });
    expect(names()).toEqual(['coordinator-1.state']);
    file.remove();
    expect(names()).toEqual([]);
    expect(await file.write(state(4))).toBe(false);
    expect(names()).toEqual([]);
  });

  it('round-trips NaN and infinities', () => {
    const { membership } = state();
    const refused = [NaN, Infinity, -Infinity, 1].map((loss) => ({ step: 1, batch: 1, loss, gradientNorm: 1 }));
    const odd = { ...state(), membership: { ...membership, recorded: refused } } as unknown as DurableState;
    expect(decodeState('x', encodeState(odd, RELEASE), RELEASE)).toEqual(odd);
  });

  it('is refused when any byte is changed or missing', async () => {
    const whole = encodeState(state(), RELEASE);
    await fc.assert(
      fc.property(fc.nat(whole.length - 2), fc.integer({ min: 1, max: 255 }), fc.boolean(), (at, change, isCut) => {
        const bytes = isCut ? whole.subarray(0, at) : Buffer.from(whole);
        if (!isCut) bytes[at] = (bytes[at] as number) ^ change;
        expect(() => decodeState('the/file', bytes, RELEASE)).toThrow(
          expect.objectContaining({
            code: expect.stringMatching(/^CIRCLET_COORDINATOR_STATE_(DAMAGED|VERSION)$/) as string,
            message: naming('the/file', '--resume', /^[^\n]*$/),
          }) as Error,
        );
      }),
    );
  });

  it('is refused by another release, naming both', () => {
    writeFileSync(path(1), encodeState(state(), '0.9.0'));
    expect(() => readState(folder, RELEASE)).toThrow(failure('CIRCLET_COORDINATOR_STATE_VERSION', '0.9.0', RELEASE));
  });

  it('is missing for a run that has ended and for a folder without a run', () => {
    for (const where of [folder, join(folder, 'nothing')]) {
      expect(() => readState(where, RELEASE)).toThrow(usageError(where, '--resume'));
    }
  });

  it('can be claimed by only one of two coordinators', async () => {
    await stateFile(folder, 1, RELEASE, silent).write(state(5));
    claimIncarnation(folder, 2);
    expect(() => claimIncarnation(folder, 2)).toThrow(
      expect.objectContaining({
        code: 'CIRCLET_COORDINATOR_USAGE',
        message: naming(folder),
        cause: expect.objectContaining({ code: 'ENOENT' }) as Error,
      }) as Error,
    );
    expect(names()).toEqual(['coordinator-2.state']);
    expect(readState(folder, RELEASE)).toMatchObject({ incarnation: 2, state: { membership: { step: 5 } } });
  });

  it('is not written by a superseded coordinator', async () => {
    const old = stateFile(folder, 1, RELEASE, silent);
    await old.write(state(1));
    claimIncarnation(folder, 2);
    await expect(old.write(state(2))).rejects.toThrow(failure('CIRCLET_COORDINATOR_SUPERSEDED', 'coordinator 2'));
    expect(readState(folder, RELEASE).state.membership.step).toBe(1);
    // The second one was killed as well, while the first was still stopped.
    claimIncarnation(folder, 3);
    await expect(old.write(state(2))).rejects.toThrow(failure('CIRCLET_COORDINATOR_SUPERSEDED', 'coordinator 3'));
    expect(names()).toEqual(['coordinator-3.state']);
  });

  it('is removed with one warning when a write fails, and returns when writes succeed', async () => {
    const warnings: string[] = [];
    const run = join(folder, 'run');
    mkdirSync(run);
    const file = stateFile(run, 1, RELEASE, (text) => warnings.push(text));
    await file.write(state(1));
    const spoil = () => {
      throw Object.assign(new Error('EIO'), { code: 'EIO' });
    };
    // The fence fails each write, but not the removal that follows it.
    const assertMayWrite = vi.fn();
    using _guard = guardFolder(run, { assertMayWrite });
    assertMayWrite.mockImplementationOnce(spoil).mockReturnValueOnce(undefined).mockImplementationOnce(spoil);
    expect([await file.write(state(2)), await file.write(state(3))]).toEqual([false, false]);
    expect(existsSync(join(run, 'coordinator-1.state'))).toBe(false);
    expect(warnings).toEqual([naming(join(run, 'coordinator-1.state'), 'EIO')]);
    expect(await file.write(state(4))).toBe(true);
    expect(readState(run, RELEASE).state.membership.step).toBe(4);
  });
});

it('a write that is under way when the run ends leaves no state, and no warning', async () => {
  const warn = vi.fn();
  const file = stateFile(folder, 1, RELEASE, warn);
  const written = file.write(state(1));
  file.remove();
  expect([await written, names(), warn.mock.calls]).toEqual([false, [], []]);
});

describe('partial files of a killed coordinator', () => {
  it('are removed when the run ends, and no other files are', async () => {
    const file = stateFile(folder, 2, RELEASE, silent);
    await file.write(state(1));
    writeKeys(folder, { keys: newJobKeys(), minted: [] });
    for (const name of ['coordinator-1.state', 'coordinator.keys', 'history.json']) {
      writeFileSync(join(folder, `${name}.circlet-4711.partial`), 'half');
    }
    mkdirSync(join(folder, 'report.circlet-4711.partial'));
    writeFileSync(join(folder, 'history.json'), '');
    removeFailoverFiles(
      file,
      runDirectoryAt(folder, null, () => new Date()),
    );
    expect(names()).toEqual(['history.json', 'report.circlet-4711.partial']);
  });
});

describe('the keys of a run', () => {
  const minted = [{ publicKey: newJobKeys().member.publicKey, expiresAtMs: 5 }];

  it('are readable only by their owner, and round-trip', () => {
    const keys = newJobKeys();
    writeKeys(folder, { keys, minted });
    expect(statSync(join(folder, 'coordinator.keys')).mode & 0o777).toBe(0o600);
    expect(readKeys(folder)).toEqual({ keys, minted });
    removeKeys(folder);
    expect(names()).toEqual([]);
  });

  it.each([0o644, 0o660])('go to the home folder if a share gives every file the mode %o', (mode) => {
    const [share, stat] = [join(folder, 'share'), fs.statSync];
    mkdirSync(share);
    vi.stubEnv('HOME', folder);
    vi.spyOn(fs, 'statSync').mockImplementation((file, options) => {
      if (String(file).startsWith(join(share, 'coordinator'))) chmodSync(file, mode);
      return stat(file, options);
    });
    syncBuiltinESMExports();
    onTestFinished(() => {
      vi.unstubAllEnvs().restoreAllMocks();
      syncBuiltinESMExports();
    });
    const keys = newJobKeys();
    writeKeys(share, { keys, minted });
    expect(readdirSync(share)).toEqual([]);
    fs.symlinkSync(share, join(folder, 'latest'));
    expect(readKeys(join(folder, 'latest'))).toEqual({ keys, minted });
    removeKeys(share);
    expect(readdirSync(join(folder, '.circlet'))).toEqual([]);
  });

  it.each(['', '{}', '{"keys":{}}', 'not JSON'])('are not revealed in the error when they are corrupt: %j', (text) => {
    const keys = newJobKeys();
    writeFileSync(join(folder, 'coordinator.keys'), text === '' ? JSON.stringify({ keys }) : text);
    chmodSync(join(folder, 'coordinator.keys'), 0o600);
    expect(() => readKeys(folder)).toThrow(failure('CIRCLET_COORDINATOR_STATE_DAMAGED', 'coordinator.keys'));
    expect(() => readKeys(folder)).not.toThrow(keys.member.secretKey);
  });

  it('give an error that names the file when they are missing', () => {
    expect(() => readKeys(folder)).toThrow(
      failure('CIRCLET_COORDINATOR_STATE_DAMAGED', join(folder, 'coordinator.keys')),
    );
  });
});
