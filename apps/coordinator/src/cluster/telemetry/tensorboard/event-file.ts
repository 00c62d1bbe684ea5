import { timestampMs } from '@circlet/common/internal/clocks';
import { maskedCrc32c } from '@circlet/data/crc32c';
import protobuf from 'protobufjs/minimal.js';
import type { Hyperparameters } from '../scalars.ts';

// An event file is a TFRecord file of `tensorflow.Event` messages. A field's key is its number times 8 plus its wire type.
// The constants below are such keys. In protobufjs, `fork` begins a nested message and `ldelim` ends it.
const EVENT = { wallTime: 9, step: 16, fileVersion: 26, summary: 42, sessionLog: 58 } as const;
const SUMMARY_VALUE = 10;
const VALUE = { tag: 10, simpleValue: 21, metadata: 74 } as const;
const METADATA_PLUGIN_DATA = 10;
const PLUGIN_DATA = { name: 10, content: 18 } as const;
// The content is an `HParamsPluginData` with a `SessionStartInfo`, which maps names to `google.protobuf.Value`s.
const SESSION_START_INFO = 26;
const HPARAM = { entry: 10, key: 10, value: 18, number: 17, string: 26, bool: 32 } as const;
const SESSION_STATUS = 8;
/** The value of `SessionLog.START`. */
const SESSION_START = 1;

/** Returns the record with which every event file begins. */
export function versionRecord(): Buffer {
  return frame(newEvent(0).uint32(EVENT.fileVersion).string('brain.Event:2'));
}

/** Returns the record that makes a running TensorBoard drop what it has loaded for `step` and later. */
export function restartRecord(step: number): Buffer {
  return frame(newEvent(step).uint32(EVENT.sessionLog).fork().uint32(SESSION_STATUS).uint32(SESSION_START).ldelim());
}

export function scalarsRecord(step: number, scalars: readonly (readonly [tag: string, value: number])[]): Buffer {
  const event = newEvent(step).uint32(EVENT.summary).fork();
  for (const [tag, value] of scalars) {
    event.uint32(SUMMARY_VALUE).fork().uint32(VALUE.tag).string(tag).uint32(VALUE.simpleValue).float(value).ldelim();
  }
  return frame(event.ldelim());
}

/** Returns the record that TensorBoard's HParams page shows beside the run's scalars. */
export function hyperparametersRecord(hyperparameters: Hyperparameters): Buffer {
  const content = protobuf.Writer.create().uint32(SESSION_START_INFO).fork();
  for (const [key, value] of Object.entries(hyperparameters)) {
    content.uint32(HPARAM.entry).fork().uint32(HPARAM.key).string(key).uint32(HPARAM.value).fork();
    if (typeof value === 'number') content.uint32(HPARAM.number).double(value);
    else if (typeof value === 'string') content.uint32(HPARAM.string).string(value);
    else content.uint32(HPARAM.bool).bool(value);
    content.ldelim().ldelim();
  }
  const event = newEvent(0).uint32(EVENT.summary).fork().uint32(SUMMARY_VALUE).fork();
  event.uint32(VALUE.tag).string('_hparams_/session_start_info');
  event.uint32(VALUE.metadata).fork().uint32(METADATA_PLUGIN_DATA).fork();
  event.uint32(PLUGIN_DATA.name).string('hparams').uint32(PLUGIN_DATA.content).bytes(content.ldelim().finish());
  return frame(event.ldelim().ldelim().ldelim().ldelim());
}

function newEvent(step: number): protobuf.Writer {
  return protobuf.Writer.create()
    .uint32(EVENT.wallTime)
    .double(timestampMs() / 1000)
    .uint32(EVENT.step)
    .uint32(step);
}

/** A record is the length (8 bytes), its checksum (4), the message, and its checksum (4). */
function frame(event: protobuf.Writer): Buffer {
  const message = event.finish();
  const record = Buffer.alloc(16 + message.length);
  record.writeUInt32LE(message.length, 0);
  record.writeUInt32LE(maskedCrc32c(record.subarray(0, 8)), 8);
  record.set(message, 12);
  record.writeUInt32LE(maskedCrc32c(message), 12 + message.length);
  return record;
}

export interface StoredRecord {
  readonly bytes: Buffer;
  readonly step: number;
  /** What precedes the slash in its first tag, such as `train`. It is null for a record without scalars. */
  readonly group: string | null;
}

/** Splits a file that these functions wrote into its records. It stops at a record that is cut off or damaged, as TensorBoard does. */
export function readRecords(file: Buffer): StoredRecord[] {
  const records: StoredRecord[] = [];
  for (let at = 0; at + 16 <= file.length;) {
    const end = at + 16 + file.readUInt32LE(at);
    const message = file.subarray(at + 12, end - 4);
    if (end > file.length || maskedCrc32c(message) !== file.readUInt32LE(end - 4)) break;
    const reader = protobuf.Reader.create(message);
    // The wall time with its key (9 bytes) and the step's key (1 byte) precede the step.
    const step = reader.skip(10).uint32();
    // Each `skip()` passes one varint: the summary's length, its first value's key and length, and the tag's key.
    const tag = reader.uint32() === EVENT.summary ? reader.skip().skip().skip().skip().string() : null;
    records.push({ bytes: file.subarray(at, end), step, group: tag?.split('/')[0] ?? null });
    at = end;
  }
  return records;
}
