import { locateRuntime, startRuntime } from '@circlet/tensorflow';

/** Starts TensorFlow for a test. Test files share a process and TensorFlow starts once in it, so all must use the same options. */
export function testRuntime(): ReturnType<typeof startRuntime> {
  return startRuntime({ directory: locateRuntime().directory, intraOpThreads: 1 });
}
