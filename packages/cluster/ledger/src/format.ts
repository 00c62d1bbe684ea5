import { createHash } from 'node:crypto';
import { LedgerVersionError } from './errors.ts';
import { MAX_RECORD_BYTES } from './limits.ts';
import { checkRecord, LEDGER_FORMAT, type LedgerRecord } from './record.ts';

/** The parsed contents of a ledger, the log of which samples a job has trained. It is a hash chain of JSON lines. */
export interface StoredLedger {
  readonly records: readonly LedgerRecord[];
  /** The checksum of the last record, which the next record's checksum includes. */
  readonly chain: string;
  /** The size of the intact records. Any bytes after them are incomplete or damaged. */
  readonly wholeBytes: number;
  /** The size of a last record without a line end, whose writer was killed. */
  readonly tornBytes: number;
  /** The first damaged record, counted from 1. No record from there on can be trusted. */
  readonly damage: { readonly record: number; readonly problem: string } | null;
}

/** The value of the chain before the first record. */
export const NO_CHAIN = '';

const NEWLINE = 0x0a;
const CHECKSUM_PREFIX = /^\{"chain":"([0-9a-f]{16})",/;
const PREFIX_BYTES = '{"chain":"0123456789abcdef",'.length;

/**
 * Encodes a record as one line of JSON. Its checksum covers the previous checksum and its own bytes, so changing,
 * removing, inserting or moving a line breaks the chain.
 *
 * @param chain - The previous record's checksum, or {@link NO_CHAIN} for the first record.
 */
export function encodeRecord(chain: string, record: LedgerRecord): { readonly line: string; readonly chain: string } {
  const body = JSON.stringify(record);
  const next = checksum(chain, Buffer.from(body));
  // The checksum becomes the object's first field, so the body loses its opening brace. `decodeLine` puts it back.
  return { line: `{"chain":"${next}",${body.slice(1)}\n`, chain: next };
}

/**
 * Parses a ledger. Invalid bytes are reported as `damage` instead of thrown.
 *
 * @throws LedgerVersionError if a later release wrote it
 */
export function readLedger(path: string, bytes: Buffer): StoredLedger {
  const records: LedgerRecord[] = [];
  let chain = NO_CHAIN;
  let wholeBytes = 0;
  // An older ledger may name the same images millions of times, so equal texts share their memory.
  const texts = new Map<string, string>();
  const shared = (text: string): string => texts.getOrInsert(text, text);
  for (;;) {
    const end = bytes.indexOf(NEWLINE, wholeBytes);
    if (end < 0) return { records, chain, wholeBytes, tornBytes: bytes.length - wholeBytes, damage: null };
    const line = bytes.subarray(wholeBytes, end);
    if (records.length === 0) assertKnownFormat(path, line);
    const decoded = decodeLine(chain, line);
    const problem = 'problem' in decoded ? decoded.problem : headerProblem(records.length, decoded.record);
    if ('problem' in decoded || problem !== null) {
      const damage = { record: records.length + 1, problem: problem ?? '' };
      return { records, chain, wholeBytes, tornBytes: 0, damage };
    }
    const { record } = decoded;
    records.push(
      record.kind === 'replaced'
        ? {
            ...record,
            image: shared(record.image),
            replacement: shared(record.replacement),
            reason: shared(record.reason),
          }
        : record,
    );
    chain = decoded.chain;
    wholeBytes = end + 1;
  }
}

function decodeLine(
  previousChain: string,
  line: Buffer,
): { readonly record: LedgerRecord; readonly chain: string } | { readonly problem: string } {
  if (line.length > MAX_RECORD_BYTES) {
    return { problem: `expected at most ${MAX_RECORD_BYTES} bytes, got ${line.length}` };
  }
  const [, chain] = CHECKSUM_PREFIX.exec(line.toString('latin1', 0, PREFIX_BYTES)) ?? [];
  if (chain === undefined) return { problem: 'expected a line of JSON that begins with its checksum' };
  const body = Buffer.concat([Buffer.from('{'), line.subarray(PREFIX_BYTES)]);
  const expected = checksum(previousChain, body);
  if (chain !== expected) {
    return { problem: `its checksum should be ${expected} after the record before it, it is ${chain}` };
  }
  const record = checkRecord(parseJson(body));
  return 'problem' in record ? record : { record, chain };
}

function headerProblem(index: number, { kind }: LedgerRecord): string | null {
  const isHeader = kind === 'ledger';
  if (index === 0) return isHeader ? null : `expected the format first, got ${kind}`;
  return isHeader ? `expected the format in the first record alone, got ${kind}` : null;
}

/** Recognizes a later format by its number alone, because it may compute checksums differently. */
function assertKnownFormat(path: string, line: Buffer): void {
  const first = line.length > MAX_RECORD_BYTES ? undefined : parseJson(line);
  if (typeof first !== 'object' || first === null) return;
  const { kind, format } = first as Record<string, unknown>;
  if (kind === 'ledger' && typeof format === 'number' && format > LEDGER_FORMAT) {
    throw new LedgerVersionError(path, LEDGER_FORMAT, format);
  }
}

function parseJson(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch {
    return undefined;
  }
}

/** Returns 64 bits of SHA-256, which makes an accidental collision negligible. */
function checksum(previousChain: string, body: Buffer): string {
  return createHash('sha256').update(previousChain).update(body).digest('hex').slice(0, 16);
}
