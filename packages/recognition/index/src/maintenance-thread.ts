// The thread of `runJob`. It runs one job, and any message stops it.
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { IndexError } from './errors.ts';
import { type JobRequest, JOBS } from './maintenance.ts';
import { openStore } from './open-store.ts';

const { name, address, model, numProbes } = workerData as JobRequest;
const port = parentPort as MessagePort;
const stopping = new AbortController();
port.on('message', () => stopping.abort(new Error('The index was closed.')));
try {
  const store = await openStore(address, null);
  const result = await JOBS[name](store, model, numProbes, stopping.signal).finally(() => store.close());
  port.postMessage({ result });
} catch (error) {
  if (!(error instanceof IndexError)) throw error;
  port.postMessage({ error: error.name, message: error.message });
} finally {
  port.unref();
}
