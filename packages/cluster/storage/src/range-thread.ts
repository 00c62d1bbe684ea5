// This worker thread makes reads from S3 synchronous for `CachedFolder.readSync`. It downloads a byte range of a file,
// posts the bytes or the error, and wakes the calling thread, which is blocked on the shared flag `done`.
import { type MessagePort, workerData } from 'node:worker_threads';
import { type RangePlan, rangeReader } from './range-reader.ts';
import { s3Folder } from './s3-folder.ts';

const { plan, port, done } = workerData as { plan: RangePlan; port: MessagePort; done: Int32Array };
const read = rangeReader(plan, s3Folder(plan.url));

port.on('message', ([name, offset, bytes]: [string, number, number]) => {
  void read(name, offset, bytes)
    .catch(({ message, code }: NodeJS.ErrnoException) => ({ message, code }))
    .then((answer) => {
      port.postMessage(answer);
      Atomics.store(done, 0, 1);
      Atomics.notify(done, 0);
    });
});
