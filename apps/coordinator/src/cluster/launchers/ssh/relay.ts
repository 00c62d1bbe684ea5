import { createInterface } from 'node:readline';
import { EXIT, messageOf } from '@circlet/common';
import { readRunFacts, writeStopRequest } from '../../status/run-facts.ts';
import { type HostJob, openHostJob } from './host-job.ts';
import { MESSAGE_PREFIX, OVER_SSH, type RelayMessage, type RelayRequest } from './messages.ts';

const POLL_MS = 200;

/** Serves the launcher, `circlet status` or `circlet stop` at the other end of the standard streams, until that is gone. */
export async function runRelay(): Promise<number> {
  delete process.env[OVER_SSH];
  // An open input would keep this process alive after an error.
  using _input = { [Symbol.dispose]: () => void process.stdin.destroy() };
  let job: HostJob | undefined;
  setInterval(() => job?.report(), POLL_MS).unref();
  for await (const line of createInterface({ input: process.stdin })) {
    const request = JSON.parse(line) as RelayRequest;
    switch (request.kind) {
      case 'open':
        job = openHostJob(request, send, sendFacts);
        break;
      case 'start':
        job?.start(request);
        break;
      case 'stop':
      case 'kill':
        job?.obey(request);
        break;
      case 'ping':
        job?.noteContact();
        if (request.runDir === undefined) send({ kind: 'pong' });
        else sendFacts(request.runDir);
        break;
      case 'read':
      case 'request stop':
        sendFacts(request.runDir, request);
        break;
      default:
        // The launcher is of another release. It reports that when a relay exits without an answer.
        return EXIT.OK;
    }
  }
  return EXIT.OK;
}

function send(message: RelayMessage): void {
  process.stdout.write(`\n${MESSAGE_PREFIX}${JSON.stringify(message)}\n`);
}

function sendFacts(runDir: string, asked?: RelayRequest & { readonly id: number }): void {
  const id = asked === undefined ? {} : { id: asked.id };
  try {
    if (asked?.kind === 'request stop') writeStopRequest(runDir, asked.request);
    send({ kind: 'facts', facts: readRunFacts(runDir), ...id });
  } catch (error) {
    send({ kind: 'facts', facts: null, error: messageOf(error), ...id });
  }
}
