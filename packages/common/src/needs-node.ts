import { CircletError } from './errors.ts';

/** Bun, Deno or an old Node runs code that needs Node 26. */
class NeedsNodeError extends CircletError {
  readonly code = 'CIRCLET_NEEDS_NODE';
}

/** Bun crashes in ZeroMQ's addon, and Deno cannot use the file descriptors that native code opens. @throws NeedsNodeError */
export function assertNode(what: string): void {
  const runtime = ['Bun', 'Deno'].find((name) => name.toLowerCase() in process.versions);
  if (runtime !== undefined) {
    throw new NeedsNodeError(
      `${what} needs Node.js, because its native libraries do not work under ${runtime}. Run the program with node.`,
    );
  }
  assertNodeVersion(what);
}

/** Bun and Deno pass if they imitate Node 26. @throws NeedsNodeError */
export function assertNodeVersion(what: string): void {
  if (parseInt(process.versions.node) < 26)
    throw new NeedsNodeError(`${what} needs Node 26 or later, but this is ${process.version}. Install Node 26.`);
}
