import { NOTE_PREFIX, WorkerUsageError } from '@circlet/common';

/** A debugger can run any code, so it must come from this host, or through a tunnel. */
const HOST = '127.0.0.1';

/**
 * Lets a debugger attach to a training worker, if CIRCLET_INSPECT_PORT is set. The first worker waits until one has.
 *
 * @param index - The worker's number in its job, which is added to the port.
 */
export function openInspector(environment: NodeJS.ProcessEnv, index: number): void {
  const text = environment['CIRCLET_INSPECT_PORT'];
  if (!text) return;
  const port = text === '0' ? 0 : Number(text) + index;
  if (!/^\d+$/.test(text) || (port !== 0 && port < 1024) || port > 65_535) {
    throw new WorkerUsageError(
      `CIRCLET_INSPECT_PORT: expected a port from 1024 to 65535, such as 9229, or 0 for any free one, got '${text}'`,
    );
  }
  const inspector = process.getBuiltinModule('node:inspector');
  if (inspector.url() === undefined) inspector.open(port, HOST);
  const url = inspector.url();
  if (url === undefined) {
    throw new WorkerUsageError(
      `CIRCLET_INSPECT_PORT: worker ${index} cannot listen on ${HOST}:${port}. Choose another port, or 0 for any free one.`,
    );
  }
  process.stderr.write(`${NOTE_PREFIX}Worker ${index} ${index === 0 ? 'waits' : 'listens'} for a debugger at ${url}\n`);
  if (index === 0) inspector.waitForDebugger();
}
