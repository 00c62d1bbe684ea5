import { createHash } from 'node:crypto';
import { isCount, isRecord } from '@circlet/common';
import { CheckpointDamagedError, CheckpointVersionError } from './errors.ts';
import { MAX_STATE_DEPTH } from './limits.ts';
import type { FileDigest } from './safetensors-write.ts';

export type JsonValue = null | boolean | number | string | readonly JsonValue[] | { readonly [key: string]: JsonValue };

/** This is the part of a checkpoint that is not tensors. It is stored as state.json. */
export interface CheckpointState {
  /** This counts the optimizer steps since the start of training. */
  readonly step: number;
  readonly epoch: number;
  /** This is the training configuration as YAML, with all defaults and overrides applied. */
  readonly recipe: string;
  /** This says how far the data sampler has come, so that a resumed run continues with the next batch. */
  readonly sampler: JsonValue;
  /** This is the state of the random number generators. */
  readonly random: JsonValue;
  /** The caller may store anything here, such as versions and metrics. */
  readonly metadata: { readonly [key: string]: JsonValue };
}

/** Increase this when a reader of the old format would misread the new one. */
const CHECKPOINT_FORMAT = 1;

export type FileDigests = Readonly<Record<'model.safetensors' | 'optimizer.safetensors', FileDigest>>;

/** Returns the text of state.json: the state, the checksums of the other files, and a checksum of both that reveals damage to itself. */
export function encodeState(state: CheckpointState, files: FileDigests): string {
  const { step, epoch, recipe, sampler, random, metadata } = state;
  const body = { step, epoch, recipe, sampler, random, metadata, files };
  return `${JSON.stringify({ format: CHECKPOINT_FORMAT, sha256: sha256Of(body), ...body }, null, 2)}\n`;
}

/** @throws CheckpointDamagedError, CheckpointVersionError */
export function decodeState(path: string, text: string): StateFile {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    throw new CheckpointDamagedError(path, `its ${text.length} characters are not valid JSON`, { cause: error });
  }
  if (!isRecord(parsed)) throw new CheckpointDamagedError(path, 'it is not a JSON object');
  const { format, sha256, ...body } = parsed;
  if (format !== CHECKPOINT_FORMAT) throw new CheckpointVersionError(path, CHECKPOINT_FORMAT, format);
  // The checksum needs JSON.stringify, which is recursive and would overflow the stack on deep nesting.
  if (exceedsDepth(body, MAX_STATE_DEPTH)) {
    throw new CheckpointDamagedError(path, `its contents are nested more than ${MAX_STATE_DEPTH} levels deep`);
  }
  const actual = sha256Of(body);
  if (sha256 !== actual) {
    const difference = `the SHA-256 of its contents should be ${JSON.stringify(sha256)}, it is ${actual}`;
    throw new CheckpointDamagedError(path, difference);
  }
  return validateFields(path, body);
}

function exceedsDepth(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return depth === 0 || Object.values(value).some((inner) => exceedsDepth(inner, depth - 1));
}

function sha256Of(body: object): string {
  return createHash('sha256').update(JSON.stringify(body)).digest('hex');
}

type StateFile = { readonly state: CheckpointState; readonly files: FileDigests };

/** Validates the fields, because a matching checksum does not prove that Circlet wrote the file. */
function validateFields(path: string, body: Readonly<Record<string, unknown>>): StateFile {
  const invalid = (field: string, expected: string): Error =>
    new CheckpointDamagedError(path, `its ${field} should be ${expected}`);
  const { step, epoch, recipe, sampler, random, metadata, files } = body;
  if (!isCount(step)) throw invalid('step', 'an integer of at least 0');
  if (typeof epoch !== 'number' || !(epoch >= 0)) throw invalid('epoch', 'a number of at least 0');
  if (typeof recipe !== 'string') throw invalid('recipe', 'a string');
  if (sampler === undefined || random === undefined) throw invalid('sampler or random', 'present');
  if (!isRecord(metadata)) throw invalid('metadata', 'a mapping');
  const model = fileDigestOf(files, 'model.safetensors');
  const optimizer = fileDigestOf(files, 'optimizer.safetensors');
  if (model === null || optimizer === null) throw invalid('files', 'size and SHA-256 of both files of tensors');
  const state = { step, epoch, recipe, sampler, random, metadata } as CheckpointState;
  return { state, files: { 'model.safetensors': model, 'optimizer.safetensors': optimizer } };
}

function fileDigestOf(files: unknown, name: string): FileDigest | null {
  const digest = isRecord(files) ? files[name] : undefined;
  if (!isRecord(digest)) return null;
  const { bytes, sha256, networkSha256 } = digest;
  if (!isCount(bytes) || typeof sha256 !== 'string' || !/^[0-9a-f]{64}$/.test(sha256)) return null;
  return { bytes, sha256, ...(typeof networkSha256 === 'string' && { networkSha256 }) };
}
