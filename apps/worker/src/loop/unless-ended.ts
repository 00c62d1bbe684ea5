/**
 * Waits for what cannot be told to stop, such as a decoder or a disk, until nobody wants it any more.
 * @throws the signal's reason
 */
export async function unlessEnded<T>(promise: Promise<T>, ended: AbortSignal): Promise<T> {
  ended.throwIfAborted();
  let abort: () => void = () => undefined;
  const aborted = new Promise<never>((_resolve, reject) => {
    abort = () => reject(ended.reason as Error);
    ended.addEventListener('abort', abort, { once: true });
  });
  try {
    return await Promise.race([promise, aborted]);
  } finally {
    ended.removeEventListener('abort', abort);
  }
}
