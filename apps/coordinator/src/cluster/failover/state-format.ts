import { createHash } from 'node:crypto';
import { readable } from '@circlet/protocol';
import { StateDamagedError, StateVersionError } from '../../errors.ts';
import { tryParseJson } from '../run-folder/json-file.ts';
import type { DurableState } from './durable-state.ts';

/** The header's version. The state, with which a new coordinator takes over a run, may change with every release. */
const STATE_FORMAT = 1;

/** Encodes two lines of JSON: a header with Circlet's version and the state's SHA-256, and the state. */
export function encodeState(state: DurableState, version: string): Buffer {
  const body = Buffer.from(JSON.stringify(state, encodeNotFinite));
  const header = JSON.stringify({ format: STATE_FORMAT, circlet: version, bytes: body.length, sha256: sha256(body) });
  return Buffer.concat([Buffer.from(`${header}\n`), body, Buffer.from('\n')]);
}

/** Checks and decodes a state file of the same release. @throws StateVersionError, StateDamagedError */
export function decodeState(path: string, bytes: Buffer, version: string): DurableState {
  const end = bytes.indexOf(0x0a);
  const header = tryParseJson(bytes.subarray(0, Math.max(0, end)).toString('utf8'));
  if (typeof header !== 'object' || header === null || !('format' in header)) {
    throw new StateDamagedError(path, 'expected a first line of JSON with its format');
  }
  const { format, circlet: writer, bytes: length, sha256: expected } = header as Record<string, unknown>;
  if (format !== STATE_FORMAT || writer !== version) {
    const found = `circlet ${quoted(writer)}, format ${quoted(format)}`;
    throw new StateVersionError(path, `circlet ${version}, format ${STATE_FORMAT}`, found);
  }
  const body = bytes.subarray(end + 1, bytes.length - 1);
  if (body.length !== length) {
    throw new StateDamagedError(path, `expected ${quoted(length)} bytes of state, got ${body.length}`);
  }
  if (sha256(body) !== expected) throw new StateDamagedError(path, 'its checksum does not match its header');
  // The same release wrote it and the checksum matches, so it needs no schema.
  return JSON.parse(body.toString('utf8'), decodeNotFinite) as DurableState;
}

function quoted(value: unknown): string {
  return readable(typeof value === 'string' ? value : (JSON.stringify(value) ?? 'none'), 40);
}

/** JSON has no NaN or infinity, which the losses of skipped steps can be. Such a number is wrapped under this key. */
const NOT_FINITE = 'notFinite';

function encodeNotFinite(_key: string, value: unknown): unknown {
  return typeof value === 'number' && !Number.isFinite(value) ? { [NOT_FINITE]: String(value) } : value;
}

function decodeNotFinite(_key: string, value: unknown): unknown {
  const isEncoded = typeof value === 'object' && value !== null && NOT_FINITE in value;
  return isEncoded ? Number(value[NOT_FINITE]) : value;
}

function sha256(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex');
}
