// Loaded with --import, this makes a worker see PRETENDED_CORES cores. It also notes in the file WORK_FILE each kind of
// work that the worker gives to a thread of the all-reduce, the first time that it does so.
import { appendFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { Worker } from 'node:worker_threads';

const { PRETENDED_CORES, WORK_FILE } = process.env;
os.availableParallelism = () => Number(PRETENDED_CORES);
syncBuiltinESMExports();

const noted = new Set();
function note(work) {
  if (!noted.has(work)) appendFileSync(WORK_FILE, `${work}\n`);
  noted.add(work);
}

const { postMessage } = Worker.prototype;
Worker.prototype.postMessage = function (request, ...rest) {
  const { merge: [, method, , , length] = [], run } = request ?? {};
  // A merge thread starts with a trial on one value.
  if (length > 1) note(`merge thread: ${method}`);
  if (run?.numChannels > 1) note('several threads in shared memory');
  return postMessage.call(this, request, ...rest);
};
