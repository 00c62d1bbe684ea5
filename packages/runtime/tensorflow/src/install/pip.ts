import { spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { InstallError } from '../errors.ts';
import { bytesIn, diskFull, isFullText } from './disk.ts';
import { compareVersions } from './platform.ts';
import { pythonTag, WHEEL_PYTHON } from './wheels.ts';

export interface PipRequest {
  /** The Python command that `findPython` returns. */
  readonly python: string;
  /** A pinned requirement, such as `tensorflow-cpu==2.22.1`. */
  readonly requirement: string;
  readonly platforms: readonly string[];
  readonly pythonVersion?: string | undefined;
  /** The folder for the wheel and for pip's temporary files. */
  readonly directory: string;
  /** Called periodically with the bytes downloaded so far. The total is null until pip has printed it. */
  readonly onBytes?: (bytes: number, total: number | null) => void;
  readonly signal?: AbortSignal;
}

const PROGRESS_INTERVAL_MS = 250;

/** Older versions use only the last --platform flag, and the wheels need several. Ubuntu 20.04 still ships pip 20.0. */
const MIN_PIP = '20.3';
const VERSION_SCRIPT = 'import sys, pip; print("pip", pip.__version__); sys.exit(sys.version_info[0] != 3)';

/**
 * Finds a Python 3 with a recent enough pip: `$PYTHON` if it is set, or else `python3` or `python`.
 *
 * @returns Null if the machine has no pip.
 * @throws InstallError if its pip is too old, or `$PYTHON` has none
 */
export async function findPython(env: NodeJS.ProcessEnv = process.env): Promise<string | null> {
  const named = env['PYTHON'];
  const candidates = named === undefined || named === '' ? ['python3', 'python'] : [named];
  let tooOld: InstallError | undefined;
  for (const python of candidates) {
    const outcome = await maybeRun(python, ['-c', VERSION_SCRIPT], { env });
    const pip = /^pip (\d\S*)$/m.exec(outcome?.output ?? '')?.[1];
    if (outcome?.code !== 0 || pip === undefined) continue;
    if (compareVersions(pip, MIN_PIP) >= 0) return python;
    tooOld ??= new InstallError(
      `expected pip ${MIN_PIP} or later in ${python}, got ${pip}`,
      `update it ('${python} -m pip install --user --upgrade pip'), or name another Python in the variable PYTHON`,
    );
  }
  if (tooOld !== undefined) throw tooOld;
  if (named === undefined || named === '') return null;
  throw new InstallError(`PYTHON names ${named}, which is no Python 3 with pip`, 'name another, or unset the variable');
}

/**
 * Downloads one wheel with pip, which applies the user's index and proxy settings. Any Python 3
 * will do, because the wheel's platform and Python version are given explicitly.
 *
 * @returns The wheel's path.
 * @throws InstallError
 */
export async function downloadWheel(request: PipRequest): Promise<string> {
  const { python, requirement, platforms, pythonVersion = WHEEL_PYTHON, directory, onBytes, signal } = request;
  const args = [
    '-m', 'pip', 'download', '--disable-pip-version-check', '--no-input', '--progress-bar', 'off',
    '--no-deps', '--only-binary=:all:', '--python-version', pythonVersion, '--implementation', 'cp',
    '--abi', pythonTag(pythonVersion), '--abi', 'abi3', '--abi', 'none',
    ...platforms.flatMap((platform) => ['--platform', platform]), '--dest', directory, requirement,
  ]; // prettier-ignore
  let total: number | null = null;
  const progressTimer = setInterval(
    () => onBytes?.(Math.min(bytesIn(directory), total ?? Infinity), total),
    PROGRESS_INTERVAL_MS,
  );
  const outcome = await maybeRun(python, args, {
    env: { ...process.env, TMPDIR: directory, PYTHONUNBUFFERED: '1' },
    onOutput: (output) => (total = announcedBytes(output)),
    ...(signal === undefined ? {} : { signal }),
  }).finally(() => clearInterval(progressTimer));
  signal?.throwIfAborted();
  const wheel = readdirSync(directory).find((file) => file.endsWith('.whl'));
  if (outcome?.code === 0 && wheel !== undefined) {
    return join(directory, wheel);
  }
  throw explainPipFailure(requirement, outcome?.output ?? `${python} cannot be started`);
}

/** Reads the size from pip's line `Downloading tensorflow_cpu-….whl (274.1 MB)`. */
export function announcedBytes(output: string): number | null {
  const [, size, unit] = /^\s*Downloading \S+ \((\d+(?:\.\d+)?) (bytes|[kMG]B)\)/m.exec(output) ?? [];
  const scale: Record<string, number> = { bytes: 1, kB: 1e3, MB: 1e6, GB: 1e9 };
  return size === undefined ? null : Number(size) * (scale[unit ?? ''] ?? 1);
}

/** pip 20.3 to 26 report a wrong hash, a corrupt archive or a truncated download with these phrases. */
const DAMAGED =
  /do not match the hashes|Wheel .* is invalid|BadZipFile|not a valid wheel|IncompleteRead|not enough bytes were received/i;

/** Turns the output of a failed pip into an error with a cause and a remedy. */
export function explainPipFailure(requirement: string, output: string): InstallError {
  const lines = stripVTControlCharacters(output).trim().split('\n');
  // For a Python exception, pip's own line says only "Exception:", and the message is on the last line.
  const error = lines.findLast((line) => /^ERROR:(?! Exception:)/i.test(line)) ?? lines.at(-1) ?? '';
  const reason = error.replace(/^ERROR:\s*/i, '');
  const [, httpError, repeatedHttpError] =
    /\b(\d{3} (?:Client|Server) Error: [^\n]*?) for url|too many (\d{3} error)/.exec(output) ?? [];
  // This matches messages such as "No space left on device".
  if (isFullText(output)) {
    return diskFull();
  }
  if (DAMAGED.test(output)) {
    return new InstallError(`the download of ${requirement} was damaged (${reason})`, 'try again', {
      fault: 'damaged',
    });
  }
  if (/Temporary failure|Failed to establish|ConnectTimeout|ReadTimeout|ProxyError|SSLError/.test(output)) {
    return new InstallError(
      `pip cannot reach its index for ${requirement}`,
      "check the network and pip's proxy settings (pip config list), then try again",
      { fault: 'unreachable' },
    );
  }
  if (httpError !== undefined || repeatedHttpError !== undefined) {
    return new InstallError(
      `the server refused ${requirement} to pip (${httpError ?? repeatedHttpError})`,
      "check pip's index and proxy settings (pip config list), then try again",
      { fault: 'refused' },
    );
  }
  if (/No matching distribution/.test(output)) {
    return new InstallError(
      `pip's index has no ${requirement} for this machine, or does not answer`,
      "check pip's index settings (pip config list), or use a mirror that has it",
      { fault: 'not-found' },
    );
  }
  return new InstallError(`pip could not download ${requirement} (${reason})`, 'see the message, then try again', {
    fault: 'unknown',
  });
}

interface RunOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly signal?: AbortSignal;
  readonly onOutput?: (output: string) => void;
}

/** Runs a command, and returns its exit code and output, or null if it cannot be started. */
function maybeRun(
  command: string,
  args: readonly string[],
  { env, signal, onOutput }: RunOptions,
): Promise<{ readonly code: number; readonly output: string } | null> {
  return new Promise((resolve) => {
    const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'], env, signal });
    let output = '';
    const collect = (chunk: Buffer): void => {
      output += chunk.toString();
      onOutput?.(output);
    };
    child.stdout.on('data', collect);
    child.stderr.on('data', collect);
    // An abort also emits 'error', but then the child is still running, and 'close' follows.
    child.on('error', () => {
      if (child.pid === undefined) resolve(null);
    });
    child.on('close', (code) => resolve({ code: code ?? 1, output }));
  });
}
