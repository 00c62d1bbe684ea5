// Each connection of a worker has a ZeroMQ routing ID of its own. One ID for all would need the ROUTER's `handover`, with
// which libzmq 4.3.5 stops reading the replaced connection but keeps its heartbeat timer. If that connection then delivers
// a message and a reset, the next heartbeat aborts the process with `Assertion failed: !_io_error`.

/** @param number - It rises with each connection of this worker. */
export function routingId(workerId: string, number: number): string {
  return `${workerId}#${number}`;
}

/** Returns the worker's ID in hex, and the number of its connection, which is 0 if the routing ID has none. */
export function parseRoutingId(bytes: Buffer): { workerId: string; number: number } {
  const [suffix = '', number = 0] = /#(\d+)$/.exec(bytes.toString('latin1')) ?? [];
  return { workerId: bytes.toString('hex', 0, bytes.length - suffix.length), number: Number(number) };
}
