import type { Cluster } from './cluster.ts';
import type { Collective } from './collectives.ts';
import type { EventQueue } from './event-queue.ts';
import { type Message, network } from './network.ts';

// A collective op is a sequence of moves, in each of which a rank sends chunks to one peer. A ring all-reduce on 4
// ranks has 3 moves that add and 3 that copy. A lane runs one op at a time, like a CUDA stream.

/** Simulates how the ranks run a step's collective ops: sending chunks, receiving them and adding them. */
export interface CollectiveRanks {
  /** Signals that a rank's input to a collective op is ready. */
  ready(rank: number, collectiveIndex: number): void;
}

export interface CollectiveRanksOptions {
  readonly collectives: readonly Collective[];
  readonly cluster: Cluster;
  /** The number of simulated ranks: all of them, or those of one host that represents every host. */
  readonly numRanks: number;
  /** The number of ranks on each host. */
  readonly perHost: number;
  /** The number of lanes on each rank. */
  readonly numLanes: number;
  readonly events: EventQueue;
  readonly onBegin: (rank: number, collective: Collective) => void;
  readonly onEnd: (rank: number, collective: Collective) => void;
}

/** The state of one rank's lane. It runs its ops in the same order on all ranks. */
interface LaneState {
  /** The ops that this lane runs, in order. `position` is the index of the current one. */
  readonly ops: readonly Collective[];
  position: number;
  isRunning: boolean;
  /** The move and chunk that the rank expects next. It handles messages in that order. */
  move: number;
  chunk: number;
  /** The number of chunks of the current op that have been received and added. */
  numChunksDone: number;
  /** These messages arrived before their turn. */
  buffered: Message[];
}

/**
 * An op begins on a rank when its input is ready and its lane is idle, and sends the chunks of its first move.
 * Incoming chunks are handled in order. Each one starts the same chunk of a pipelined next move, and otherwise the
 * move's last chunk starts the whole next move. After the op's last chunk, the lane tries to begin its next op.
 */
export function collectiveRanks(options: CollectiveRanksOptions): CollectiveRanks {
  const { collectives, cluster, numRanks, perHost, numLanes, events, onBegin, onEnd } = options;
  const opsByLane = Array.from({ length: numLanes }, (_, lane) => collectives.filter((each) => each.lane === lane));
  // `lanes` is a flattened [rank, lane] table, and `isReady` a flattened [rank, op] table.
  const lanes = Array.from({ length: numRanks * numLanes }, (_, index): LaneState => ({
    ops: opsByLane[index % numLanes] as Collective[],
    position: 0,
    isRunning: false,
    move: 0,
    chunk: 0,
    numChunksDone: 0,
    buffered: [],
  }));
  const isReady = new Uint8Array(numRanks * collectives.length);
  // A rank adds one chunk at a time. This holds the simulated time at which each rank can add the next.
  const adderFreeAt = new Float64Array(numRanks);
  // An op's `chunks` holds the number of chunks in each of its moves.
  const numChunksByOp = collectives.map(({ chunks }) => chunks.reduce((sum, count) => sum + count, 0));
  const { send } = network({ cluster, numRanks, numLanes, perHost, events, onArrival });

  function tryBegin(rank: number, lane: number): void {
    const state = lanes[rank * numLanes + lane] as LaneState;
    const collective = state.ops[state.position];
    if (collective === undefined || state.isRunning) return;
    if (isReady[rank * collectives.length + collective.index] === 0) return;
    Object.assign(state, { isRunning: true, move: 0, chunk: 0, numChunksDone: 0 });
    onBegin(rank, collective);
    if (collective.moves.length === 0) finish(rank, state, collective);
    else {
      sendMove(rank, collective, 0);
      receiveBuffered(rank, state);
    }
  }

  function sendMove(rank: number, collective: Collective, move: number): void {
    for (let chunk = 0; chunk < (collective.chunks[move] ?? 0); chunk++) sendChunk(rank, collective, move, chunk);
  }

  function sendChunk(from: number, collective: Collective, move: number, chunk: number): void {
    const { index, lane, isUrgent, moves, chunks } = collective;
    const { to, bytes: moveBytes } = moves[move] as Collective['moves'][number];
    const peer = to(from);
    const isLocal = Math.floor(peer / perHost) === Math.floor(from / perHost);
    const bytes = moveBytes / (chunks[move] as number);
    // If one host represents all, a message to another host arrives at the corresponding rank of this one.
    send({ from, to: peer % numRanks, isLocal, lane, isUrgent, bytes, collective: index, move, chunk });
  }

  function onArrival(message: Message): void {
    const state = lanes[message.to * numLanes + message.lane] as LaneState;
    if (!isExpected(state, message)) {
      state.buffered.push(message);
      return;
    }
    receive(message.to, state, message);
    receiveBuffered(message.to, state);
  }

  function isExpected({ isRunning, ops, position, move, chunk }: LaneState, message: Message): boolean {
    return isRunning && ops[position]?.index === message.collective && message.move === move && message.chunk === chunk;
  }

  function receiveBuffered(rank: number, state: LaneState): void {
    for (;;) {
      const index = state.buffered.findIndex((message) => isExpected(state, message));
      if (index < 0) return;
      const [message] = state.buffered.splice(index, 1);
      receive(rank, state, message as Message);
    }
  }

  /** Handles the expected message: adds it if the move reduces, and then forwards it. */
  function receive(rank: number, state: LaneState, { move, chunk, bytes }: Message): void {
    const collective = state.ops[state.position] as Collective;
    state.chunk++;
    if (state.chunk === collective.chunks[move]) {
      state.chunk = 0;
      state.move++;
    }
    if (collective.moves[move]?.adds !== true) return onChunkDone(rank, state, collective, move, chunk);
    const seconds = bytes / cluster.addBytesPerSecond;
    const end = Math.max(events.nowSeconds, adderFreeAt[rank] as number) + seconds;
    adderFreeAt[rank] = end;
    events.at(end, () => onChunkDone(rank, state, collective, move, chunk));
  }

  function onChunkDone(rank: number, state: LaneState, collective: Collective, move: number, chunk: number): void {
    state.numChunksDone++;
    const next = collective.moves[move + 1];
    // Additions end in order, so a move is complete with its last chunk.
    const isMoveDone = chunk === (collective.chunks[move] as number) - 1;
    if (next?.isPipelined === true) sendChunk(rank, collective, move + 1, chunk);
    else if (next !== undefined && isMoveDone) sendMove(rank, collective, move + 1);
    if (state.numChunksDone === numChunksByOp[collective.index]) finish(rank, state, collective);
  }

  function finish(rank: number, state: LaneState, collective: Collective): void {
    state.isRunning = false;
    state.position++;
    onEnd(rank, collective);
    tryBegin(rank, collective.lane);
  }

  return {
    ready(rank, collectiveIndex) {
      isReady[rank * collectives.length + collectiveIndex] = 1;
      tryBegin(rank, (collectives[collectiveIndex] as Collective).lane);
    },
  };
}
