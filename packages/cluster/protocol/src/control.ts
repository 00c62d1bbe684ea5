import { isPlainObject } from '@circlet/common/internal/realms';
import { circlet } from '../generated/control.js';
import { ProtocolBodyError, ProtocolMessageError, ProtocolVersionError } from './errors.ts';
import { numFields } from './control-fields.ts';
import { MAX_CONTROL_BYTES, MAX_CONTROL_FIELDS } from './limits.ts';

/** Increment this when an older peer would misunderstand a message. */
export const PROTOCOL_VERSION = 7;

/** The file in a run's folder that logs skipped batches, one JSON line for each batch and rank. */
export const REFUSED_FILE = 'refused.jsonl';

/**
 * The data fields of a generated protobuf class, without its methods and `$` internals. All are read-only and present,
 * also in nested messages and lists, because decoding fills in the defaults.
 */
type Fields<T> = {
  readonly [
    // Mapping a key to `never` drops it, and `-?` makes the remaining keys required.
    K in keyof T as K extends `$${string}` ? never : T[K] extends (...args: never[]) => unknown ? never : K
  ]-?: Field<NonNullable<T[K]>>;
};

type Field<V> = V extends Uint8Array
  ? V
  : V extends readonly (infer E)[]
    ? readonly Field<E>[]
    : V extends object
      ? Fields<V>
      : V;

/** Like `Fields`, but the field `K` may be left out. */
type FieldsWithOptional<T, K extends keyof Fields<T>> = Omit<Fields<T>, K> & {
  readonly [P in K]?: Fields<T>[P];
};

/** Like `Fields`, but only the `id` is required. */
type FieldsWithId<T> = { readonly id: number } & Partial<Fields<T>>;

type WithShares<T> = Omit<T, 'shares'> & {
  readonly shares?: FieldsWithOptional<circlet.control.Shares, 'keepsPlannedSize'>;
};

/** The body of each control message between a worker and the coordinator. proto/control.proto explains them. */
export interface ControlBodies {
  readonly join: Omit<FieldsWithOptional<circlet.control.Join, 'codeHash' | 'machine' | 'address'>, 'hardware'> & {
    /** This is not sent. The coordinator adds it. */
    readonly isBehindNat?: boolean;
    readonly hardware?: FieldsWithOptional<circlet.control.Hardware, 'gpu'>;
  };
  readonly available: FieldsWithOptional<
    circlet.control.Available,
    'shardedHead' | 'shard' | 'dueStep' | 'writingStep' | 'fewestShards'
  >;
  readonly ready: FieldsWithOptional<circlet.control.Ready, 'compute' | 'offsets' | 'data'>;
  readonly suspect: FieldsWithOptional<circlet.control.Suspect, 'lacksMemory' | 'needsPlannedSize' | 'shardTooLarge'>;
  readonly leaving: Fields<circlet.control.Leaving>;
  readonly evaluation: FieldsWithOptional<circlet.control.Evaluation, 'threshold' | 'choice' | 'fingerprints' | 'cmc'>;
  readonly progress: FieldsWithOptional<
    circlet.control.Progress,
    'waitedSeconds' | 'meanBatchCosine' | 'frozenStepsLeft' | 'frozenSaving' | 'isWarmUp'
  >;
  readonly checkpointSaved: FieldsWithOptional<circlet.control.CheckpointSaved, 'seconds'>;
  readonly heartbeat: FieldsWithOptional<circlet.control.Heartbeat, 'cpuSeconds'>;
  readonly failed: FieldsWithOptional<
    circlet.control.Failed,
    'nextMemoryPlan' | 'summary' | 'xlaPlatform' | 'fitsNoPlan'
  >;
  readonly crashed: Fields<circlet.control.Crashed>;
  readonly finished: Omit<Fields<circlet.control.Finished>, 'model'> & {
    readonly model?: Omit<Fields<circlet.control.SavedModel>, 'evaluation' | 'verification' | 'best'> & {
      readonly best?: Fields<circlet.control.BestValidation>;
      readonly verification?: ControlBodies['evaluation'];
      readonly evaluation?: ControlBodies['evaluation'];
    };
  };
  readonly note: Fields<circlet.control.Note>;
  readonly trace: Fields<circlet.control.Trace>;
  readonly clockQuestion: Fields<circlet.control.ClockQuestion>;
  readonly batchRefused: Fields<circlet.control.BatchRefused>;
  readonly imagesReplaced: Fields<circlet.control.ImagesReplaced>;
  readonly settled: Fields<circlet.control.Settled>;
  readonly checkpointMissed: Fields<circlet.control.CheckpointMissed>;
  readonly replicasDiffered: Fields<circlet.control.ReplicasDiffered>;
  readonly whereabouts: FieldsWithOptional<circlet.control.Whereabouts, 'isHostBusy'>;
  readonly flightRecord: Fields<circlet.control.FlightRecord>;
  readonly comeBack: Fields<circlet.control.ComeBack>;
  readonly pace: FieldsWithOptional<
    circlet.control.Pace,
    | 'dataByStep'
    | 'waitByStep'
    | 'restByStep'
    | 'loadingSeconds'
    | 'interfaces'
    | 'compilingSteps'
    | 'validationSeconds'
    | 'checkpointSeconds'
    | 'imagesPerStep'
    | 'backlogShare'
  >;
  readonly totals: Fields<circlet.control.Totals>;
  readonly density: Fields<circlet.control.Density>;
  readonly retrievals: Fields<circlet.control.Retrievals>;
  readonly fileRequest: FieldsWithId<circlet.control.FileRequest> & { readonly operation: string };
  readonly fileAnswer: FieldsWithId<circlet.control.FileAnswer>;
  readonly welcome: WithShares<
    FieldsWithOptional<
      circlet.control.Welcome,
      'memoryPlans' | 'isHeadOpen' | 'withoutXla' | 'xlaFailedOn' | 'resumePath' | 'portRange'
    >
  >;
  readonly prepare: WithShares<
    FieldsWithOptional<
      circlet.control.Prepare,
      'data' | 'allowsChangedImages' | 'holders' | 'donors' | 'hasLargerShards' | 'folder'
    >
  > & { readonly purpose: 'start' | 'continue' | 'handOver' | 'save' };
  readonly folderState: FieldsWithOptional<circlet.control.FolderState, 'saveSeconds'>;
  readonly commit: Fields<circlet.control.Commit>;
  readonly abandon: Fields<circlet.control.Abandon>;
  readonly drain: FieldsWithOptional<circlet.control.Drain, 'isUrgent'>;
  readonly leftBehind: Fields<circlet.control.LeftBehind>;
  readonly abort: Fields<circlet.control.Abort>;
  readonly stop: Fields<circlet.control.Stop>;
  readonly refused: Fields<circlet.control.Refused>;
  readonly goodbye: Fields<circlet.control.Goodbye>;
  readonly clockAnswer: Fields<circlet.control.ClockAnswer>;
  readonly recorded: Fields<circlet.control.Recorded>;
  readonly flightWanted: Fields<circlet.control.FlightWanted>;
  readonly metricsWanted: FieldsWithOptional<circlet.control.MetricsWanted, 'isSummary'>;
  readonly metricsText: FieldsWithOptional<circlet.control.MetricsText, 'isSummary'>;
  readonly welcomeBack: Fields<circlet.control.WelcomeBack>;
  readonly heard: Fields<circlet.control.Heard>;
  readonly checkpointWanted: Fields<circlet.control.CheckpointWanted>;
  readonly timelineWanted: Fields<circlet.control.TimelineWanted>;
}

export type ControlKind = keyof ControlBodies;

/** A decoded message: `kind` says which body it has. */
export type ControlMessage = { [K in ControlKind]: { readonly kind: K; readonly body: ControlBodies[K] } }[ControlKind];

/**
 * A message's header. `incarnation` identifies the coordinator process, and increases whenever a new one takes over.
 * `sequence` numbers a worker's messages, so that they can be acknowledged and resent.
 */
export interface ControlHead {
  readonly incarnation: number;
  readonly sequence: number;
}

const NO_HEAD: ControlHead = { incarnation: 0, sequence: 0 };

/** @throws ProtocolBodyError when a field's value is not of the field's type */
export function encodeControl<K extends ControlKind>(
  kind: K,
  body: ControlBodies[K],
  { incarnation, sequence }: ControlHead = NO_HEAD,
): Uint8Array {
  const { Envelope } = circlet.control;
  const head = { ...(incarnation > 0 ? { incarnation } : {}), ...(sequence > 0 ? { sequence } : {}) };
  if (kind === 'prepare') return encodePrepare(body as ControlBodies['prepare'], head);
  const envelope = { version: PROTOCOL_VERSION, ...head, [kind]: body };
  // The generated encoder does not validate, so NaN in an integer field would arrive as 0.
  const problem = Envelope.verify(envelope);
  if (problem !== null) throw new ProtocolBodyError(kind, problem);
  return Envelope.encode(envelope).finish();
}

/** Every rank's `prepare` lists all members. That list is encoded once for all of them. */
const encodedMembers = new WeakMap<object, Uint8Array>();
/** A protobuf tag is `(field number << 3) | wire type`. `prepare` is field 21, and type 2 is length-delimited. */
const PREPARE_TAG = (21 << 3) | 2;

/** Protobuf allows fields in any order, so a message can be put together from parts that were encoded separately. */
function encodePrepare({ members, ...rest }: ControlBodies['prepare'], head: Partial<ControlHead>): Uint8Array {
  const { Envelope, Prepare } = circlet.control;
  const encodePart = (part: object): Uint8Array => {
    const problem = Envelope.verify({ prepare: part });
    if (problem !== null) throw new ProtocolBodyError('prepare', problem);
    return Prepare.encode(part).finish();
  };
  const memberBytes = encodedMembers.get(members) ?? encodePart({ members });
  encodedMembers.set(members, memberBytes);
  const restBytes = encodePart(rest);
  const writer = Envelope.encode({ version: PROTOCOL_VERSION, ...head });
  return Buffer.concat([
    writer
      .uint32(PREPARE_TAG)
      .uint32(restBytes.length + memberBytes.length)
      .finish(),
    restBytes,
    memberBytes,
  ]);
}

/** Decodes a message without its header. @throws as {@link decodeEnvelope} does */
export function decodeControl(bytes: Uint8Array): ControlMessage {
  return decodeEnvelope(bytes).message;
}

/**
 * Decodes a message and its header.
 *
 * @throws ProtocolVersionError for another version, before the body is decoded
 * @throws ProtocolMessageError if the bytes are malformed or exceed a limit
 */
export function decodeEnvelope(bytes: Uint8Array): { readonly message: ControlMessage; readonly head: ControlHead } {
  if (bytes.length > MAX_CONTROL_BYTES) {
    throw new ProtocolMessageError(
      `expected a control message of at most ${MAX_CONTROL_BYTES} bytes, got ${bytes.length}`,
    );
  }
  const { Envelope, Version } = circlet.control;
  const { version } = decodeOrThrow(bytes, () => Version.decode(bytes));
  if (version !== PROTOCOL_VERSION) throw new ProtocolVersionError(version, PROTOCOL_VERSION);
  const fields = numFields(bytes);
  if (fields === null) throw malformedError(bytes);
  if (fields > MAX_CONTROL_FIELDS) {
    throw new ProtocolMessageError(`expected a control message of at most ${MAX_CONTROL_FIELDS} fields, got ${fields}`);
  }
  const envelope = decodeOrThrow(bytes, () => Envelope.decode(bytes));
  const options = { defaults: true, arrays: true, longs: Number, oneofs: true };
  const plain = Envelope.toObject(envelope, options) as Record<string, unknown> & ControlHead & { body?: ControlKind };
  // `body` is a protobuf oneof, so `plain.body` holds the name of the field that is set.
  if (plain.body === undefined)
    throw new ProtocolMessageError('expected a control message with a body, got an empty one');
  const body = plain[plain.body] as Record<string, unknown>;
  deleteNulls(body);
  const message = { kind: plain.body, body: body as unknown } as ControlMessage;
  return { message, head: { incarnation: plain.incarnation, sequence: plain.sequence } };
}

/** protobufjs fills in null for a nested message that was left out. */
function deleteNulls(message: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(message)) {
    if (value === null) delete message[name];
    else if (isPlainObject(value)) deleteNulls(value);
  }
}

function decodeOrThrow<T>(bytes: Uint8Array, decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    throw malformedError(bytes, cause);
  }
}

function malformedError(bytes: Uint8Array, cause?: unknown): ProtocolMessageError {
  return new ProtocolMessageError(`expected a control message, got ${bytes.length} bytes that cannot be decoded`, {
    cause,
  });
}
