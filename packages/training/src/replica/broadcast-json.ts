import type { Group } from '@circlet/collective';

/**
 * Returns the source rank's value on every rank, like `torch.distributed.broadcast_object_list`.
 *
 * @param value - Only the source's value is used.
 * @param name - The name of the collectives in messages and metrics.
 */
export async function broadcastJson<T>(
  group: Group,
  source: number,
  value: T | null,
  name: string,
  signal?: AbortSignal,
): Promise<T> {
  const options = { name, ...(signal && { signal }) };
  const isSource = group.rank === source;
  const text = new TextEncoder().encode(isSource ? JSON.stringify(value) : '');
  const length = Float64Array.of(text.length);
  await group.broadcast(new Uint8Array(length.buffer), source, options);
  const shared = isSource ? text : new Uint8Array(length[0] as number);
  await group.broadcast(shared, source, options);
  return JSON.parse(new TextDecoder().decode(shared)) as T;
}
