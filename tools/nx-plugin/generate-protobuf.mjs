// Compiles each package's proto/NAME.proto into generated/NAME.js and NAME.d.ts beside that folder. Git ignores the output.
// usage: node generate-protobuf.mjs [PROJECT_FOLDER]
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { projectFolders, ROOT } from './workspace.mjs';

const SCRIPT = fileURLToPath(import.meta.url);
const PBJS_MANIFEST = createRequire(import.meta.url).resolve('protobufjs-cli/package.json');
const FLAGS = ['-t', 'static-module', '-w', 'esm', '--force-number', '--no-create', '--no-delimited', '--no-service'];

/** Generates the code of all packages. This is also Vitest's global setup, because tests can run without Nx. */
export default function generateProtobuf() {
  for (const folder of projectFolders()) generateProject(join(ROOT, folder));
}

/**
 * Each output begins with the hash of its inputs, and is generated again only if that hash changes.
 *
 * @param {string} project
 */
function generateProject(project) {
  const list = (/** @type {string} */ path) => (fs.existsSync(path) ? fs.readdirSync(path) : []);
  const folder = join(project, 'generated');
  const files = list(join(project, 'proto')).filter((name) => name.endsWith('.proto'));
  // A hidden folder may belong to a task that runs at the same time.
  const stale = list(folder).filter(
    (name) => !name.startsWith('.') && !files.includes(name.replace(/(?:js|d\.ts)$/, 'proto')),
  );
  for (const name of stale) fs.rmSync(join(folder, name), { recursive: true, force: true });
  for (const file of files) {
    const source = join(project, 'proto', file);
    const hash = createHash('sha256');
    for (const input of [source, SCRIPT, PBJS_MANIFEST]) hash.update(fs.readFileSync(input));
    const header = `// Generated from proto/${file}; do not edit. Inputs: ${hash.digest('hex')}\n`;
    const outputs = ['js', 'd.ts'].map((extension) => file.replace(/proto$/, extension));
    const isCurrent = (/** @type {string} */ name) =>
      fs.existsSync(join(folder, name)) && fs.readFileSync(join(folder, name), 'utf8').startsWith(header);
    if (outputs.every(isCurrent)) continue;

    fs.mkdirSync(folder, { recursive: true });
    const scratch = fs.mkdtempSync(join(folder, '.partial-'));
    try {
      // The declarations are derived from the comments. The second pass omits those, because the code is loaded at every start.
      for (const pass of ['--dts', '--no-comments']) {
        const args = [join(PBJS_MANIFEST, '../bin/pbjs'), ...FLAGS, pass, '-o', join(scratch, outputs[0]), source];
        execFileSync(process.execPath, args, { stdio: 'inherit' });
      }
      for (const name of outputs) {
        fs.writeFileSync(join(scratch, name), header + fs.readFileSync(join(scratch, name), 'utf8'));
        // Renaming is atomic, so a task that runs at the same time never reads half a file.
        fs.renameSync(join(scratch, name), join(folder, name));
      }
    } finally {
      fs.rmSync(scratch, { recursive: true });
    }
  }
}

if (process.argv[1] !== undefined && fs.existsSync(process.argv[1]) && fs.realpathSync(process.argv[1]) === SCRIPT) {
  if (process.argv[2] === undefined) generateProtobuf();
  else generateProject(resolve(process.argv[2]));
}
