// This worker thread computes one SHA-256. It hashes each array that it receives and sends it back. Null asks for the digest.
import { createHash } from 'node:crypto';
import { parentPort } from 'node:worker_threads';

const hash = createHash('sha256');

parentPort?.on('message', (bytes: Uint8Array<ArrayBuffer> | null) => {
  if (bytes === null) return parentPort?.postMessage(hash.digest('hex'));
  hash.update(bytes);
  parentPort?.postMessage(bytes, [bytes.buffer]);
});
// Tells the parent that this file has loaded.
parentPort?.postMessage(null);
