import type { FileAnswer, FileRequest } from '@circlet/checkpoint';
import type { ControlLink } from './control-link.ts';

const WAITING_INTERVAL_MS = 1_000;

/**
 * Returns a function that sends a request for the run folder and waits for the coordinator's answer. Unanswered requests are sent
 * again after a reconnection, so a transfer survives a network outage and a coordinator failover. They reject when the link ends.
 *
 * @param onWaiting - Called every second while a request is unanswered.
 */
export function fileRequests(
  link: Pick<ControlLink, 'send' | 'ended' | 'onFileAnswer' | 'onReconnected'>,
  onWaiting: () => void,
): (request: FileRequest) => Promise<FileAnswer> {
  interface Pending {
    readonly request: FileRequest;
    readonly resolve: (answer: FileAnswer) => void;
    readonly reject: (error: unknown) => void;
  }
  const pending = new Map<number, Pending>();
  let lastId = 0;
  let waiting: NodeJS.Timeout | undefined;
  link.onFileAnswer(({ id, ...answer }) => {
    pending.get(id)?.resolve(answer);
    pending.delete(id);
  });
  link.onReconnected(() => pending.forEach(({ request }, id) => link.send('fileRequest', { ...request, id })));
  link.ended.addEventListener('abort', () => {
    pending.forEach(({ reject }) => reject(link.ended.reason));
    pending.clear();
  });
  const tick = (): void => {
    if (pending.size > 0) return onWaiting();
    clearInterval(waiting);
    waiting = undefined;
  };
  return (request) =>
    new Promise((resolve, reject) => {
      link.ended.throwIfAborted();
      const id = ++lastId;
      pending.set(id, { request, resolve, reject });
      waiting ??= setInterval(tick, WAITING_INTERVAL_MS).unref();
      link.send('fileRequest', { ...request, id });
    });
}
