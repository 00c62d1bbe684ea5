import type { ChildProcess } from 'node:child_process';
import { closeSync, existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { createInterface } from 'node:readline';
import { NOTE_PREFIX } from '@circlet/common';
import { crashOutput, openMemoryFile, openNameless, spawnNode } from '@circlet/common/internal';
import { abortIfOutOfThreads } from '@circlet/common/system';
import type { DiskFault } from '../core/disk-faults.ts';
import { DecoderStartError } from '../errors.ts';
import { type BlockingRead, blockingReadOf } from './blocking-read.ts';
import { type FailedJob, type DecoderSettings, type FromDecoder, type ToDecoder } from './messages.ts';
import { receivePixels } from './shared-memory.ts';

/** This is the parent's handle to one decoder process. */
export interface DecoderProcess {
  readonly pid: number;
  send(message: ToDecoder): void;
  /** Sets whether the child keeps the parent's event loop alive. Enable it only while a reply is awaited. */
  keepAlive(enabled: boolean): void;
  /** Returns the synchronous read that the process is in, or null. */
  blockingRead(): BlockingRead | null;
  kill(): void;
  readonly exited: Promise<void>;
}

export interface DecoderEvents {
  ready(): void;
  progress(): void;
  /** Receives a fault when an asynchronous read stalls, and null when it has ended. */
  disk(fault: DiskFault | null): void;
  /** Returns the place of each image of a task, which is a group of images. */
  targetsOf(task: number): readonly Uint8Array[];
  /** Is called once a task's images are in their places. */
  decoded(task: number, broken: readonly FailedJob[]): void;
  /** `exitReason` completes a message, such as `exited with code 1` or `was killed by SIGKILL`. */
  exit(exitReason: string): void;
}

/**
 * Starts a decoder process, which exits when its parent dies. It inherits the environment but not Node's flags, and
 * gets a libuv pool of `settings.threads` threads.
 *
 * @param entry The program to run. Tests replace it.
 * @throws DecoderStartError
 */
export function startDecoder(
  settings: DecoderSettings,
  events: DecoderEvents,
  entry: URL = decoderEntry(),
): DecoderProcess {
  const program = fileURLToPath(entry);
  if (!existsSync(program)) throw new DecoderStartError(`"${program}" does not exist`);
  const memory = openMemoryFile('circlet-pixels');
  let readsFile = openNameless();
  const child = spawnNode([program], {
    serialization: 'advanced', // This sends typed arrays in binary, at 800 MB/s, instead of as JSON.
    stdio: [
      'ignore',
      'ignore',
      'pipe',
      'ipc',
      memory ?? 'ignore',
      readsFile ?? 'ignore',
      settings.cache?.descriptor ?? 'ignore',
    ],
    // Node parses all extra certificates when it starts, and a decoder opens no connection.
    env: { ...process.env, UV_THREADPOOL_SIZE: String(settings.threads), NODE_EXTRA_CA_CERTS: undefined },
  });
  const output = crashOutput();
  if (child.stderr != null) createInterface({ input: child.stderr }).on('line', (text) => output.add(text));
  abortIfOutOfThreads(child);
  // Tasks are received in turn, because the child reuses their memory in that order.
  let receiving = Promise.resolve();
  child.on('message', (received) => {
    const message = received as FromDecoder;
    if (message.kind === 'ready') return events.ready();
    if (message.kind === 'progress') return events.progress();
    if (message.kind === 'disk') return events.disk(message.fault);
    if (message.kind === 'note') return printOnce(message.text);
    const { task, pixels, broken } = message;
    receiving = receiving
      .then(async () => {
        await receivePixels(memory, pixels, events.targetsOf(task));
        events.decoded(task, broken);
      })
      .catch((error: unknown) => {
        output.add(String(error));
        child.kill('SIGKILL'); // The task is then retried.
      });
  });
  const exited = waitForExit(child).then(async (exitReason) => {
    child.removeAllListeners('message'); // A late message must not read the shared memory after it is closed.
    await receiving;
    if (memory !== null) closeSync(memory);
    if (readsFile !== null) closeSync(readsFile);
    readsFile = null;
    const lastLine = output.fatalLine ?? output.lastLines.findLast((line) => line.trim() !== '');
    events.exit(lastLine === undefined ? exitReason : `${exitReason} saying "${lastLine}"`);
  });
  const send = (message: ToDecoder): void => {
    // A process that has just died cannot be written to; its exit is reported anyway.
    if (child.connected) child.send(message, () => {});
  };
  send({ kind: 'configure', settings, hasMemory: memory !== null, notesReads: readsFile !== null });
  return {
    pid: child.pid ?? -1,
    send,
    keepAlive: (enabled) => keepAlive(child, enabled),
    blockingRead: () => (readsFile === null ? null : blockingReadOf(readsFile)),
    kill: () => void child.kill('SIGKILL'),
    exited,
  };
}

const printedNotes = new Set<string>();

/** Prints a decoder's note on how it read images. Several decoders may send the same note. */
function printOnce(note: string): void {
  if (!printedNotes.has(note)) process.stderr.write(`${NOTE_PREFIX}${note}\n`);
  printedNotes.add(note);
}

/** Returns the decoder's program, which the build bundles so that it starts quickly. */
function decoderEntry(): URL {
  return new URL('../../dist/decoder/main.js', import.meta.url);
}

function waitForExit(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.once('error', (error) => resolve(`could not be started (${error.message})`));
    child.once('close', (code, signal) =>
      resolve(signal === null ? `exited with code ${code}` : `was killed by ${signal}`),
    );
  });
}

function keepAlive(child: ChildProcess, enabled: boolean): void {
  const stderr = child.stderr as (NodeJS.ReadableStream & { ref(): void; unref(): void }) | null;
  // Under Bun, not all of these handles have the two methods.
  for (const handle of [child, child.channel, stderr]) {
    if (enabled) handle?.ref?.();
    else handle?.unref?.();
  }
}
