import { closeSync, openSync, readSync } from 'node:fs';
import type { LibraryHandle } from 'koffi';

/** The lowest severity that TensorFlow's C++ code prints: 0 is information, 1 warnings, 2 errors and 3 fatal errors. */
export type LogLevel = 0 | 1 | 2 | 3;

/** The mangled name of absl::SetMinLogLevel in TensorFlow 2.22. Its namespace contains Abseil's release. */
const SYMBOL = '_ZN4absl12lts_2026052614SetMinLogLevelENS0_18LogSeverityAtLeastE';
const SYMBOL_SUFFIX = '14SetMinLogLevelENS0_18LogSeverityAtLeastE';
const CHUNK_BYTES = 4 * 2 ** 20;

/**
 * Sets the log level of TensorFlow's C++ code. It logs through Abseil, which reads no environment variable:
 * TF_CPP_MIN_LOG_LEVEL works in Python only because the Python module makes this same call. A library without the
 * symbol keeps printing, which is no reason to fail.
 *
 * @param framework - The open libtensorflow_framework. Call this before opening libtensorflow_cc, whose constructors
 * may log.
 */
export function limitLog(framework: LibraryHandle, path: string, level: LogLevel): void {
  for (const symbol of symbolCandidates(path)) {
    try {
      framework.func(symbol, 'void', ['int'])(level); // absl::LogSeverityAtLeast: kInfo = 0 … kFatal = 3
      return;
    } catch {
      // This library has another release of Abseil, so the next candidate is searched for in the file.
    }
  }
}

function* symbolCandidates(path: string): Generator<string> {
  yield SYMBOL;
  const found = findSymbol(path, SYMBOL_SUFFIX);
  if (found !== null) {
    yield found;
  }
}

/** Returns the name in a library's string table that ends with `suffix`, or null. It reads the file once, in chunks. */
export function findSymbol(path: string, suffix: string): string | null {
  const file = openSync(path, 'r');
  try {
    // Chunks overlap, so that a name which crosses a boundary is found too.
    const overlap = 256;
    const buffer = Buffer.alloc(CHUNK_BYTES + overlap);
    let numCarried = 0;
    for (;;) {
      const length = numCarried + readSync(file, buffer, numCarried, CHUNK_BYTES, null);
      const chunk = buffer.subarray(0, length);
      const position = chunk.indexOf(`${suffix}\0`, 0, 'latin1');
      if (position >= 0) {
        const start = chunk.lastIndexOf(0, position) + 1;
        // macOS stores a mangled name (`_Z…`) with an extra leading underscore, which `dlsym` does not take.
        return chunk.toString('latin1', start, position + suffix.length).replace(/^_+Z/, '_Z');
      }
      if (length === numCarried) {
        return null;
      }
      numCarried = Math.min(overlap, length);
      buffer.copyWithin(0, length - numCarried, length);
    }
  } finally {
    closeSync(file);
  }
}
