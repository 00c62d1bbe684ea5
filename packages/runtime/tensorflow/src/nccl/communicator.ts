// A communicator is NCCL's process group. It is non-blocking, as NCCL's guide to fault tolerance advises: a call that needs
// other ranks returns at once, and is polled until it has ended or the group is aborted.
import koffi from 'koffi';
import type { NativeFunction, Pointer } from '../c-api/declarations.ts';
import { ABORTED, FAILURE, NCCL_ID_BYTES, type NcclCall, type ThreadData } from './calls.ts';

/** These are values of ncclResult_t, ncclDataType_t and ncclRedOp_t in nccl.h. */
const IN_PROGRESS = 7;
const FLOAT32 = 7;
const BFLOAT16 = 9;
const SUM = 0;
const MAX = 2;

/** These are CU_STREAM_NON_BLOCKING and CU_EVENT_DISABLE_TIMING of cuda.h. CUDA raises a priority to its highest. */
const NON_BLOCKING = 1;
const DISABLE_TIMING = 2;
const HIGHEST_PRIORITY = -100;

/** Queueing an op takes microseconds, so the first polls do not sleep. */
const SPIN_MS = 2;

koffi.struct('NcclId', { bytes: koffi.array('uint8_t', NCCL_ID_BYTES, 'Typed') });

const NCCL = {
  GetUniqueId: 'void *',
  CommInitRank: 'void *, int, NcclId, int',
  CommGetAsyncError: 'void *, void *',
  CommAbort: 'void *',
  GroupStart: '',
  GroupEnd: '',
  AllReduce: 'void *, void *, size_t, int, int, void *, void *',
  AllGather: 'void *, void *, size_t, int, void *, void *',
  ReduceScatter: 'void *, void *, size_t, int, int, void *, void *',
  Broadcast: 'void *, void *, size_t, int, int, void *, void *',
  Reduce: 'void *, void *, size_t, int, int, int, void *, void *',
};

const CUDA = {
  DevicePrimaryCtxRetain: 'void *, int',
  CtxSetCurrent: 'void *',
  StreamCreateWithPriority: 'void *, int, int',
  EventCreate: 'void *, int',
  EventRecord: 'void *, void *',
  StreamWaitEvent: 'void *, void *, int',
};

type Functions<Table> = Readonly<Record<keyof Table, NativeFunction>>;

function bind<Table extends Record<string, string>>(path: string, prefix: string, table: Table): Functions<Table> {
  const library = koffi.load(path);
  const entries = Object.entries(table).map(([name, types]) => [name, library.func(`int ${prefix}${name}(${types})`)]);
  return Object.fromEntries(entries) as Functions<Table>;
}

/** This process's place in one group after another. All its methods must be called on one thread. */
export class Communicator {
  readonly #nccl: Functions<typeof NCCL>;
  readonly #cuda: Functions<typeof CUDA>;
  readonly #flags: Int32Array;
  readonly #handle = new BigUint64Array(1);
  /** Gradient buckets travel on this stream, beside the backward pass. */
  readonly #bucketStream: Pointer;
  readonly #event: Pointer;
  #size = 0;

  constructor({ libraryPath, flags }: ThreadData) {
    this.#nccl = bind(libraryPath, 'nccl', NCCL);
    this.#cuda = bind('libcuda.so.1', 'cu', CUDA);
    this.#flags = flags;
    const create = (call: NativeFunction, ...args: number[]): Pointer => {
      const result = new BigUint64Array(1);
      const status = call(result, ...args) as number;
      if (status !== 0) throw new Error(`CUDA has returned the error ${status}`);
      return result[0] as Pointer;
    };
    // A worker sees only its own GPU, whose primary context is TensorFlow's.
    this.#cuda.CtxSetCurrent(create(this.#cuda.DevicePrimaryCtxRetain, 0));
    this.#bucketStream = create(this.#cuda.StreamCreateWithPriority, NON_BLOCKING, HIGHEST_PRIORITY);
    this.#event = create(this.#cuda.EventCreate, DISABLE_TIMING);
  }

  /** Returns a group's address on the loopback, with the random number that admits a rank to it. */
  newId(): Uint8Array {
    const id = new Uint8Array(NCCL_ID_BYTES);
    this.#check(this.#nccl.GetUniqueId(id));
    return id;
  }

  join(id: Uint8Array, rank: number, size: number): void {
    this.#size = size;
    this.#finish(this.#nccl.CommInitRank(this.#handle, size, { bytes: id }, rank));
  }

  /** Makes the queued ops return, with garbage for results, and frees the communicator. */
  leave(): void {
    if (this.#handle[0] !== 0n) this.#nccl.CommAbort(this.#handle[0]);
    this.#handle[0] = 0n;
  }

  /** Queues a call. After a failure or an abort it does nothing, so that the program still runs to its end. */
  serve(call: NcclCall, stream: Pointer, buffers: readonly Pointer[]): void {
    if (this.#handle[0] === 0n || this.#isOver()) return;
    if (call.kind === 'wait') return this.#follow(stream, this.#bucketStream);
    if (call.kind === 'start') this.#follow(this.#bucketStream, stream);
    this.#check(this.#nccl.GroupStart());
    for (const status of this.#queue(call, stream, buffers)) this.#check(status);
    this.#finish(this.#nccl.GroupEnd());
  }

  #queue(
    { kind, lengths, counts = [], operation, bf16Pairs }: NcclCall,
    stream: Pointer,
    buffers: readonly Pointer[],
  ): unknown[] {
    const nccl = this.#nccl;
    const [group] = this.#handle;
    /** Returns NCCL's arguments for reducing this many words: the count, the type and the operation. */
    const reduced = (words = 0): number[] =>
      bf16Pairs === true ? [2 * words, BFLOAT16, SUM] : [words, FLOAT32, operation === 'max' ? MAX : SUM];
    const at = (index: number): Pointer => buffers.at(index) as Pointer;
    if (kind === 'start')
      return lengths.map((length, index): unknown =>
        nccl.AllReduce(at(index), at(index), ...reduced(length), group, this.#bucketStream),
      );

    const input = at(0);
    const result = at(-1);
    if (kind === 'allReduce') return [nccl.AllReduce(input, result, ...reduced(lengths[0]), group, stream)];
    if (counts.length === this.#size && new Set(counts).size === 1) {
      return kind === 'allGather'
        ? [nccl.AllGather(input, result, counts[0], FLOAT32, group, stream)]
        : [nccl.ReduceScatter(input, result, ...reduced(counts[0]), group, stream)];
    }
    // NCCL has no ops for unequal parts, so each rank with a part is the root of one op.
    return counts.map((count, root): unknown => {
      const offset = BigInt(
        Float32Array.BYTES_PER_ELEMENT * counts.slice(0, root).reduce((sum, each) => sum + each, 0),
      );
      return kind === 'allGather'
        ? nccl.Broadcast(input, result + offset, count, FLOAT32, root, group, stream)
        : nccl.Reduce(input + offset, result, ...reduced(count), root, group, stream);
    });
  }

  /** Makes a stream wait for all that another one has been given so far. The host does not wait. */
  #follow(follower: Pointer, leader: Pointer): void {
    const status = (this.#cuda.EventRecord(this.#event, leader) ||
      this.#cuda.StreamWaitEvent(follower, this.#event, 0)) as number;
    Atomics.compareExchange(this.#flags, FAILURE, 0, -status);
  }

  /** Polls until a call has ended. An op has then been queued, and may not have run yet. */
  #finish(status: unknown): void {
    this.#check(status);
    const state = Int32Array.of(IN_PROGRESS);
    const beginMs = performance.now();
    while (state[0] === IN_PROGRESS && !this.#isOver()) {
      if (performance.now() - beginMs > SPIN_MS) Atomics.wait(this.#flags, ABORTED, 0, 1);
      this.#check(this.#nccl.CommGetAsyncError(this.#handle[0], state));
      this.#check(state[0]);
    }
  }

  #check(status: unknown): void {
    if (status !== IN_PROGRESS) Atomics.compareExchange(this.#flags, FAILURE, 0, status as number);
  }

  #isOver(): boolean {
    return Atomics.load(this.#flags, ABORTED) !== 0 || Atomics.load(this.#flags, FAILURE) !== 0;
  }
}
