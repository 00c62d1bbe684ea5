import { CircletError } from './errors.ts';

/** Bun or Deno runs code that needs Node. */
class NeedsNodeError extends CircletError {
  readonly code = 'CIRCLET_NEEDS_NODE';
}

/** Bun crashes in ZeroMQ's addon, and Deno cannot use the file descriptors that native code opens. @throws NeedsNodeError */
export function assertNode(what: string): void {
  const runtime = ['Bun', 'Deno'].find((name) => name.toLowerCase() in process.versions);
  if (runtime === undefined) return;
  throw new NeedsNodeError(
    `${what} needs Node.js, because its native libraries do not work under ${runtime}. Run the program with node.`,
  );
}
