import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { cLibrary } from '@circlet/common/system';
import koffi from 'koffi';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

const FIELDS = 'arena ordblks smblks hblks hblkhd usmblks fsmblks uordblks fordblks keepcost'.split(' ');
const MALLINFO = koffi.struct(Object.fromEntries(FIELDS.map((name) => [name, 'int'])));

/**
 * Returns the bytes that are allocated in V8's heap and by glibc's `malloc`, which holds array buffers and TensorFlow's tensors.
 * The resident size cannot stand in for them, because it also moves with the free pages that allocators keep or give back.
 */
export function bytesInUse(): { heap: number; native: number } {
  // V8 frees array buffers in the background, and waits for that at the start of its next collection.
  collectGarbage();
  collectGarbage();
  const { uordblks, hblkhd } = cLibrary().func('mallinfo', MALLINFO, [])() as { uordblks: number; hblkhd: number };
  return { heap: process.memoryUsage().heapUsed, native: uordblks + hblkhd };
}
