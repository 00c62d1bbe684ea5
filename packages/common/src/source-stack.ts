// Node's --enable-source-maps reads every module's map at every start. Here a map is read only for an error that is reported.
import type { SourceMap, SourceMapPayload } from 'node:module';
import { isInstance } from './realms.ts';

/** It captures the URL, line and column of a frame in an ES module. */
const POSITION = /(file:\/\/\S+\.js):(\d+):(\d+)(?=\)?$)/gm;

const maps = new Map<string, SourceMap>();

/** Rewrites an error's stack to name the TypeScript sources, and returns the error. A frame without a readable map stays as it is. */
export function withSourceStack<Thrown>(error: Thrown): Thrown {
  if (isInstance(error, Error) && typeof error.stack === 'string') {
    // An assignment would throw if the error is frozen.
    Reflect.set(error, 'stack', error.stack.replace(POSITION, sourcePosition));
  }
  return error;
}

function sourcePosition(position: string, url: string, line: string, column: string): string {
  try {
    // Browsers load this file with errors.ts, so it cannot import Node's modules.
    const { readFileSync } = process.getBuiltinModule('node:fs');
    const { SourceMap } = process.getBuiltinModule('node:module');
    const { fileURLToPath } = process.getBuiltinModule('node:url');
    const map =
      maps.get(url) ?? new SourceMap(JSON.parse(readFileSync(new URL(`${url}.map`), 'utf8')) as SourceMapPayload);
    maps.set(url, map);
    const entry = map.findEntry(Number(line) - 1, Number(column) - 1);
    // For a line that the bundler has added, the nearest entry belongs to other code.
    if (!('originalSource' in entry) || entry.generatedLine !== Number(line) - 1) return position;
    return `${fileURLToPath(new URL(entry.originalSource, url))}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  } catch {
    return position;
  }
}
