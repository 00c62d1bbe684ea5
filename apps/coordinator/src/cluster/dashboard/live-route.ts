import type { PageHandler } from '@circlet/security';
import type { LiveFeed } from './feed.ts';

/** The maximum number of dashboard tabs that are connected at once. */
export const MAX_READERS = 16;
/** A client that lags by more than this is disconnected. It then reconnects and gets a new snapshot. */
const MAX_BEHIND_BYTES = 4 * 2 ** 20;
/** A keep-alive at this interval shows that the run is alive, and stops the connection from being closed as idle. */
const KEEP_ALIVE_MS = 2_000;

/** Streams each `FeedMessage` as a server-sent event in JSON. `getFeed` returns null while the run starts. */
export function liveRoute(getFeed: () => LiveFeed | null): PageHandler {
  return ({ method }, response) => {
    const feed = getFeed();
    if (feed === null || feed.numReaders >= MAX_READERS) {
      response.writeHead(503, { 'content-type': 'text/plain', 'retry-after': '1' });
      response.end(feed === null ? 'The run is still starting.\n' : 'The dashboard has too many readers.\n');
      return;
    }
    response.writeHead(200, {
      'content-type': 'text/event-stream',
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
    });
    if (method === 'HEAD') return void response.end();
    const write = (text: string): void => {
      if (response.writableLength > MAX_BEHIND_BYTES) return void response.destroy();
      // Corking sends the messages of one flush together, so that the browser draws them in one frame.
      if (response.writableCorked === 0) {
        response.cork();
        process.nextTick(() => response.uncork());
      }
      response.write(text);
    };
    const subscription = feed.subscribe((json) => write(`data: ${json}\n\n`));
    const keepAlive = setInterval(() => write(':\n\n'), KEEP_ALIVE_MS);
    response.on('close', () => {
      clearInterval(keepAlive);
      subscription[Symbol.dispose]();
    });
  };
}
