import { closeSync, fstatSync, readSync, writeSync } from 'node:fs';
import { openNameless } from '@circlet/common/internal';
import koffi from 'koffi';
import type { LogLevel } from './log-level.ts';

const STDERR = 2;
/** These are the initials of info, warning, error and fatal, indexed by log level. */
const SEVERITIES = 'IWEF';

/**
 * Runs `body`, which must be synchronous and short, and drops TensorFlow's log lines below `level` from its stderr.
 * libtensorflow_framework logs from a constructor ("oneDNN custom operations are on") before Abseil's log level can be
 * set, so only redirecting the file descriptor can silence it.
 */
export function withFilteredStderr<T>(level: LogLevel, body: () => T): T {
  // At level 0, which hides nothing, or without a writable temporary folder, the log lines are simply printed.
  const capture = level === 0 ? null : openNameless();
  if (capture === null) {
    return body();
  }
  const libc = koffi.load(null);
  const dup = libc.func('dup', 'int', ['int']);
  const dup2 = libc.func('dup2', 'int', ['int', 'int']);
  const saved = Number(dup(STDERR));
  try {
    dup2(capture, STDERR);
    return body();
  } finally {
    dup2(saved, STDERR);
    closeSync(saved);
    const kept = filterLogLines(readAll(capture), level);
    closeSync(capture);
    if (kept !== '') {
      writeSync(STDERR, kept);
    }
  }
}

/** Removes log lines (`I0000 00:00:1795.12 42 port.cc:153] …`) below `level`, and Abseil's early-logging warning. */
export function filterLogLines(text: string, level: LogLevel): string {
  return text
    .split(/(?<=\n)/)
    .filter((line) => {
      const severity = /^(?:\d{4}-\d\d-\d\d [\d:.]+: )?([IWEF])(?:\d{4}| )/.exec(line)?.[1];
      if (line.startsWith('WARNING: All log messages before absl::InitializeLog()')) {
        return false;
      }
      return severity === undefined || SEVERITIES.indexOf(severity) >= level;
    })
    .join('');
}

function readAll(file: number): string {
  const bytes = Buffer.alloc(fstatSync(file).size);
  return bytes.toString('utf8', 0, bytes.length === 0 ? 0 : readSync(file, bytes, 0, bytes.length, 0));
}
