import { backOffMs } from '@circlet/common/internal/waiting';
import type { FeedMessage } from '../feed/messages.ts';
import { authorised } from './token.ts';

/** The state of the dashboard's connection to the run's coordinator. `locked` means that it needs a valid token. */
export type LinkState = 'connecting' | 'live' | 'lost' | 'locked';

export interface ConnectionDependencies {
  readonly token: () => string | null;
  readonly onMessage: (message: FeedMessage) => void;
  readonly onLink: (state: LinkState, tokenFile?: string) => void;
}

/** The coordinator sends a keep-alive every 2 s, so a connection that is silent for this long is dead. */
const SILENCE_MS = 6_000;
const FIRST_RETRY_MS = 500;
const MAX_RETRY_MS = 5_000;

/**
 * Reads the coordinator's server-sent events, and reconnects for as long as the page is open. It uses `fetch`, because
 * `EventSource` cannot send a token, gives up after an HTTP error, and does not detect a dead connection.
 */
export function connect({ token, onMessage, onLink }: ConnectionDependencies): { readonly reconnect: () => void } {
  let numRetries = 0;
  let retryTimer: number | undefined;
  let activeController: AbortController | null = null;

  const run = async (): Promise<void> => {
    const controller = new AbortController();
    activeController = controller;
    let silenceTimer: number | undefined;
    const resetSilenceTimer = (): void => {
      clearTimeout(silenceTimer);
      silenceTimer = window.setTimeout(() => controller.abort(), SILENCE_MS);
    };
    let isLocked = false;
    let tokenFile = '';
    try {
      resetSilenceTimer();
      const response = await fetch('live', {
        headers: { accept: 'text/event-stream', ...authorised(token()) },
        cache: 'no-store',
        signal: controller.signal,
      });
      isLocked = response.status === 401;
      tokenFile = decodeURIComponent(response.headers.get('token-file') ?? '');
      if (response.ok && response.body !== null) {
        for await (const data of eventData(response.body, resetSilenceTimer)) {
          // A call of `reconnect` has replaced this connection.
          if (activeController !== controller) return;
          onMessage(JSON.parse(data) as FeedMessage);
          numRetries = 0;
          onLink('live');
        }
      }
    } catch {
      // The coordinator or the network is down. The code below retries.
    } finally {
      clearTimeout(silenceTimer);
    }
    if (activeController !== controller) return;
    onLink(isLocked ? 'locked' : 'lost', tokenFile);
    if (isLocked) return;
    retryTimer = window.setTimeout(() => void run(), backOffMs(numRetries++, FIRST_RETRY_MS, MAX_RETRY_MS));
  };
  const reconnect = (): void => {
    clearTimeout(retryTimer);
    activeController?.abort();
    activeController = null;
    numRetries = 0;
    onLink('connecting');
    void run();
  };
  reconnect();
  return { reconnect };
}

/** Yields the data of each server-sent event, and skips the keep-alive comments. */
async function* eventData(body: ReadableStream<Uint8Array>, onBytes: () => void): AsyncGenerator<string> {
  const reader = body.pipeThrough(new TextDecoderStream() as TransformStream<Uint8Array, string>).getReader();
  let parts: string[] = [];
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    onBytes();
    parts.push(value);
    // A long event arrives in many chunks, which are joined only when a line ends.
    if (!value.includes('\n')) continue;
    const text = parts.join('');
    const events = text.split('\n\n');
    parts = [events.pop() ?? ''];
    for (const event of events) {
      if (event.startsWith('data: ')) yield event.slice('data: '.length);
    }
  }
}
