// This thread makes all calls to NCCL. XLA calls back into it while it launches a program, and waits for each call to be
// queued. That can take long if the GPU's queue is full, and must not stop the main thread's heartbeats.
import { parentPort, workerData } from 'node:worker_threads';
import koffi from 'koffi';
import type { Pointer } from '../c-api/declarations.ts';
import type { NcclCall, ThreadData, ThreadRequest } from './calls.ts';
import { Communicator } from './communicator.ts';

const communicator = new Communicator(workerData as ThreadData);

/** This is the signature of XLA's custom calls on a GPU. `buffers` lists the operands, and then the result. */
const Target = koffi.proto('void Target(void *stream, void *buffers, const char *config, size_t length, void *status)');
const target = koffi.register((stream: Pointer, buffers: Pointer, config: string, length: number): void => {
  const call = JSON.parse(config.slice(0, Number(length))) as NcclCall;
  communicator.serve(call, stream, koffi.decode(buffers, 'void *', call.lengths.length + 1) as Pointer[]);
}, koffi.pointer(Target));

function answer(request: ThreadRequest): unknown {
  switch (request.kind) {
    case 'target':
      return target;
    case 'newId':
      return communicator.newId();
    case 'join':
      return communicator.join(request.id, request.rank, request.size);
    case 'leave':
      return communicator.leave();
  }
}

parentPort?.on('message', (request: ThreadRequest) => parentPort?.postMessage(answer(request)));
