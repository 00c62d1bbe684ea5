// TensorFlow's library for Windows links to the DLL of one Python version. That DLL is loaded, but Python never starts.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { InstallError } from '../errors.ts';
import { tryOr } from '../try-or.ts';

/** TensorFlow has wheels for these versions. */
const VERSIONS = ['3.14', '3.13', '3.12', '3.11', '3.10'];

const SCRIPT = `import importlib.util, json, sys, sysconfig
print(json.dumps([sysconfig.get_python_version(), sysconfig.get_platform(), sys.base_prefix,
                  importlib.util.find_spec('pip') and sys.executable]))`;
type Answer = [version: string, platform: string, home: string, withPip: string | null];

export interface WindowsPython {
  /** For example `3.12`. */
  readonly version: string;
  /** The program's path, or null if it has no pip. */
  readonly withPip: string | null;
  /** Python's DLL, after those that it needs. */
  readonly libraries: readonly string[];
}

/** Finds a Python for which TensorFlow has a wheel: `%PYTHON%`, or else one on the PATH or known to `py`. @throws InstallError */
export function findWindowsPython(env: NodeJS.ProcessEnv = process.env): WindowsPython {
  const named = env['PYTHON'];
  const commands = named ? [[named]] : [['python'], ['python3'], ...VERSIONS.map((version) => ['py', `-${version}`])];
  const unfit = new Set<string>();
  for (const [program = '', ...flags] of commands) {
    const { stdout } = spawnSync(program, [...flags, '-c', SCRIPT], { env, encoding: 'utf8', windowsHide: true });
    // Without Python, Windows has a python.exe that only advertises its store.
    const answer = tryOr(() => JSON.parse(stdout) as Answer | null, null);
    if (answer === null) continue;
    const [version, platform, home, withPip] = answer;
    const library = join(home, `python${version.replace('.', '')}.dll`);
    if (VERSIONS.includes(version) && platform === 'win-amd64' && existsSync(library)) {
      // Conda's Python needs the zlib beside it.
      return { version, withPip, libraries: [join(home, 'zlib.dll'), library].filter((path) => existsSync(path)) };
    }
    unfit.add(`${version} (${platform})`);
  }
  const found = unfit.size === 0 ? 'none' : `only ${[...unfit].join(' and ')}`;
  throw new InstallError(
    `on Windows it needs the DLL of a 64-bit Python ${VERSIONS.at(-1)} to ${VERSIONS[0]}, and ${named ? `PYTHON=${named}` : 'this machine'} has ${found}`,
    `run 'winget install Python.Python.${VERSIONS[0]}' and open a new terminal, or name a python.exe in the variable PYTHON`,
  );
}
