import { sep } from 'node:path';

/** In a clone, commands are targets of the Nx build tool. Those not listed here belong to the project `coordinator`. */
const NX_PROJECTS: Readonly<Record<string, string>> = { join: 'worker', install: 'tensorflow' };

/**
 * Spells a command the way the user called Circlet, for help and hints: `npx nx run coordinator:launch`, `npx circlet launch` or
 * `circlet launch`. The Nx targets and the package's program set CIRCLET_CALLED_AS, and child processes inherit it.
 */
export function commandLine(name: string): string {
  const calledAs = process.env['CIRCLET_CALLED_AS'] ?? 'circlet';
  return calledAs === 'nx' ? `npx nx run ${NX_PROJECTS[name] ?? 'coordinator'}:${name}` : `${calledAs} ${name}`;
}

/** Quotes a path that a shell would split or expand. Double quotes are preferred, as sh, cmd and PowerShell all understand them. */
export function quotedPath(path: string): string {
  if (/["$`!]/.test(path) || (sep === '/' && path.includes('\\'))) return `'${path.replaceAll("'", `'\\''`)}'`;
  return /[\s'&|;<>()*?[\]{}#]/.test(path) ? `"${path}"` : path;
}
