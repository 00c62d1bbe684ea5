import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { InstallError } from '../errors.ts';
import { compareVersions } from './platform.ts';

/** From this release on, the wheels contain libtensorflow_cc with the full C API. */
const MIN_VERSION = '2.16';

// The script finds the package without importing it, which would take seconds.
const SCRIPT = `
import importlib.util, importlib.metadata, json
spec = importlib.util.find_spec("tensorflow")
version = None
for name in ("tensorflow", "tensorflow-cpu", "tensorflow-macos"):
    try:
        version = version or importlib.metadata.version(name)
    except importlib.metadata.PackageNotFoundError:
        pass
print(json.dumps([spec and list(spec.submodule_search_locations)[0], version]))
`;

/** Returns the folder of a Python's TensorFlow package. @throws InstallError when there is none, or it is too old */
export async function findPythonTensorflow(python: string): Promise<string> {
  const { stdout } = await promisify(execFile)(python, ['-c', SCRIPT]).catch((cause: unknown) => {
    throw new InstallError(
      `the packages of ${python} cannot be listed (${(cause as Error).message})`,
      'name another one in the variable PYTHON',
      { cause },
    );
  });
  const [directory, version] = JSON.parse(stdout) as [string | null, string | null];
  if (directory === null || version === null) {
    throw new InstallError(
      `${python} has no package tensorflow`,
      'install it there, name another Python in the variable PYTHON, or leave --from-python out to download the libraries',
    );
  }
  if (compareVersions(version, MIN_VERSION) < 0) {
    throw new InstallError(
      `expected TensorFlow ${MIN_VERSION} or later in ${python}, got ${version}`,
      'update it, or leave --from-python out to download the libraries',
    );
  }
  return directory;
}
