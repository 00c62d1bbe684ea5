// An output replaces only what the same command has written before. Each command knows its files by their content, so
// the rule holds on any machine, and leaves no records beside them.
import { createHash } from 'node:crypto';
import { closeSync, existsSync, openSync, readdirSync, readFileSync, readSync, realpathSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { isPartial } from './atomic-write.ts';
import { UsageError } from './errors.ts';

interface OwnOutput {
  /** Matches the start of an earlier output, read as Latin-1. Without it, every existing file is foreign. */
  readonly mark?: Pick<RegExp, 'test'> | undefined;
  /** Files without a mark, which are the command's own if the marked file is. */
  readonly companions?: readonly string[];
  /** The files that the output is made from. They are kept even if they have the mark. */
  readonly inputs?: readonly string[];
}

/** The coordinator and a worker both check the CSV of `evaluate --curve`. A note or a column that was added fails it. */
export const CURVE_MARK: RegExp = /^threshold,falseAccept,trueAccept,falseReject\n[-+.,\de\nInfityNa]*$/;

const HEAD_BYTES = 2 ** 20;
const SEAL = '<!-- sha256 ';
/** Another process may just be trying the folder, or may have been killed at that. */
const PROBE_NAME = /^\.probe-[\da-f-]{36}/;

/** Returns the last line for an HTML page, by which a later command notices that the page was edited. */
export function sealOf(page: string | Uint8Array): string {
  return `${SEAL}${createHash('sha256').update(page).digest('hex')} -->\n`;
}

/** Returns the file that an output would destroy, if there is one. */
export function foreignFile(path: string, { mark, companions = [], inputs = [] }: OwnOutput): string | undefined {
  if (!holdsData(path)) return companions.find((companion) => existsSync(companion));
  const isInput = inputs.filter(holdsData).some((input) => realpathSync(input) === realpathSync(path));
  return mark !== undefined && !isInput && hasMark(path, mark) ? undefined : path;
}

/** Checks the output that a flag names, before anything is written. @throws UsageError, or `Failure` */
export function assertOwnOutput(
  flag: string,
  path: string,
  output: OwnOutput,
  Failure: new (message: string) => Error = UsageError,
): void {
  const foreign = foreignFile(path, output);
  if (foreign === undefined) return;
  throw new Failure(
    `${flag}: ${foreign} already exists, and this command may not replace it. Choose another path, or remove it.`,
  );
}

/** Lists what an output's folder holds, without temporary files. A file in its place counts as its only entry. */
export function pathsIn(folder: string): string[] {
  if (!holdsData(folder)) return [];
  if (!statSync(folder).isDirectory()) return [folder];
  return readdirSync(folder).flatMap((name) => (PROBE_NAME.test(name) || isPartial(name) ? [] : resolve(folder, name)));
}

/** An empty file, a pipe or a terminal has nothing to lose. A path that cannot be reached fails when it is written. */
function holdsData(path: string): boolean {
  try {
    const stats = statSync(path);
    return stats.isDirectory() || (stats.isFile() && stats.size > 0 && path !== '/dev/stdout');
  } catch {
    return false;
  }
}

function hasMark(path: string, mark: Pick<RegExp, 'test'>): boolean {
  try {
    const head = headOf(path);
    if (!head.startsWith('<!doctype html>')) return mark.test(head);
    const page = readFileSync(path);
    const at = page.lastIndexOf(SEAL);
    return mark.test(head) && (at < 0 || page.toString('latin1', at) === sealOf(page.subarray(0, at)));
  } catch {
    // This is a folder, or a file that cannot be read.
    return false;
  }
}

function headOf(path: string): string {
  const head = Buffer.alloc(Math.min(HEAD_BYTES, statSync(path).size));
  const file = openSync(path, 'r');
  try {
    return head.toString('latin1', 0, readSync(file, head));
  } finally {
    closeSync(file);
  }
}
