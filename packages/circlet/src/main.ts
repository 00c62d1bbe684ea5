import { pathToFileURL } from 'node:url';
import { programPath } from '@circlet/common';

// Help and hints name the program as the user called it. The Nx targets have set the variable already.
process.env['CIRCLET_CALLED_AS'] ??= process.env['npm_command'] === undefined ? 'circlet' : 'npx circlet';
await import(pathToFileURL(programPath('coordinator')).href);
