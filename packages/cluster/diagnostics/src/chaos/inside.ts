import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { corruptNextFrame } from './corrupt-frame.ts';
import { dropLink } from './drop-link.ts';
import { INSIDE_FOLDER, type InsideAnswer, type InsideRequest } from './inside-messages.ts';

// `circlet chaos` tests a run by injecting faults, and preloads this agent into its processes through NODE_OPTIONS. On
// request, the agent measures memory, corrupts a message between ranks (a frame) or drops a connection, which is
// impossible from outside. A request's `draw` is a random number that selects what is hit.

const folder = process.env[INSIDE_FOLDER];
const isCircletProcess = /[/\\](coordinator|worker)[/\\]dist[/\\]main\.js$/.test(process.argv[1] ?? '');
if (folder !== undefined && isCircletProcess) {
  const server = createServer((socket) => {
    // The socket must not keep the process alive, and the requester may have exited.
    socket.unref();
    socket.on('error', () => undefined);
    socket.setEncoding('utf8').once('data', (text: string) => void answerTo(text, socket));
  });
  server.on('error', () => undefined);
  server.listen(join(folder, String(process.pid))).unref();
  // If `circlet chaos` dies, its coordinator kills itself, because no other process would end it.
  if (process.argv[2] === 'launch' || process.argv[2] === 'take-over') {
    process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
    process.channel?.unref();
  }
}

async function answerTo(text: string, socket: Socket): Promise<void> {
  const answer = await perform(JSON.parse(text) as InsideRequest).catch((error: Error): InsideAnswer => ({
    kind: 'failed',
    reason: error.message,
  }));
  socket.end(JSON.stringify(answer));
}

async function perform(request: InsideRequest): Promise<InsideAnswer> {
  switch (request.kind) {
    case 'memory':
      collectGarbage();
      return { kind: 'memory', ...process.memoryUsage(), resources: await countLastingHandles() };
    case 'corrupt':
      return { kind: 'done', what: await corruptNextFrame(request.draw) };
    case 'drop':
      return { kind: 'done', what: await dropLink(request.draw) };
  }
}

/** Forces a garbage collection, so that only live memory is counted. */
function collectGarbage(): void {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
}

const HANDLE_READINGS = 10;
const READING_INTERVAL_MS = 5;

/**
 * Returns the fewest open handles in several readings. A busy decoder holds four, so a single reading shows what the
 * process is doing at that moment. A leaked handle is in every reading.
 */
async function countLastingHandles(): Promise<number> {
  let fewest = Infinity;
  for (let reading = 0; reading < HANDLE_READINGS; reading++) {
    await sleep(READING_INTERVAL_MS);
    fewest = Math.min(fewest, process.getActiveResourcesInfo().length);
  }
  return fewest;
}
