// Preloaded by `node --import`: The program that Nx or `--hosts` starts writes its arguments to a file and ends; all others go on undisturbed.
import { writeFileSync } from 'node:fs';

const [, program = '', ...args] = process.argv;
if (program.endsWith('bin/circlet.js') || process.env.CIRCLET_SSH_TASK !== undefined) {
  writeFileSync(process.env.CIRCLET_E2E_ARGUMENTS, JSON.stringify(args));
  process.exit(0);
}
