import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type DurableState, encodeState, KEYS_FILE, readPredecessor, writeKeys } from '@circlet/coordinator/parsers';
import { mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import { joinParts, splitParts } from '../parts.ts';
import type { Random } from '../../random.ts';
import { SAMPLE_MEMBERSHIP } from '../sample-membership.ts';
import { mutateTree, printTree, treeOf } from '../value-tree.ts';

const RELEASE = '0.1.0';

/** This key pair is the example in zmq_curve(7). It is fixed, so that the inputs are repeatable. */
const PAIR = {
  publicKey: 'Yne@$w-vo<fVvi]a<NY6T1ed:M$fCG*[IaLV{hID',
  secretKey: 'D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs',
};

const STATE: DurableState = {
  job: {
    ...{ address: 'tcp://127.0.0.1:7000', runsRoot: null, resumedRun: null, local: null, pagePort: 9464 },
    access: { mode: 'authenticated', tokenFile: undefined, tokenMs: 1 },
  },
  processes: [{ slot: 0, pid: 7, began: '123' }],
  membership: SAMPLE_MEMBERSHIP,
  observed: {
    ...{ shape: null, first: null, last: null, lastMs: 0, evaluations: {}, replicaDifferences: [] },
    checkpoints: { saved: 1, leftOut: 0, failed: [] },
  },
};

/**
 * Fuzzes the files that a killed coordinator leaves for its successor. The state has a checksum, so it must be read
 * back exactly or rejected. The keys have none and are validated.
 */
export const coordinatorStateParser: FuzzedParser = {
  name: 'coordinator-state',
  reads: 'state and keys of a coordinator that was killed',
  sources: ['state-file', 'state-format', 'keys-file', 'predecessor'].map(
    (file) => `/apps/coordinator/dist/cluster/failover/${file}.js`,
  ),
  inputs: 2_000,
  limits: SMALL,
  open(place) {
    const [state, keys] = [join(place, 'coordinator-1.state'), join(place, KEYS_FILE)];
    writeFileSync(state, encodeState(STATE, RELEASE));
    writeKeys(place, {
      keys: { coordinator: PAIR, member: PAIR },
      minted: [{ publicKey: PAIR.publicKey, expiresAtMs: 1 }],
    });
    const valid = [readFileSync(state), readFileSync(keys)] as const;
    const written = readPredecessor(place, RELEASE).state;
    return {
      make: (random) =>
        random.pick([
          () => joinParts([mutateState(valid[0], random), valid[1]]),
          () => joinParts([valid[0], mutateKeys(valid[1], random)]),
        ])(),
      isPastHeader: (_input, error) =>
        !(error instanceof Error && /first line|was written by|bytes of state/.test(error.message)),
      feed(input) {
        const [stored = Buffer.alloc(0), kept = Buffer.alloc(0)] = splitParts(input);
        writeFileSync(state, stored);
        writeFileSync(keys, kept);
        const found = readPredecessor(place, RELEASE);
        assertInvariant(isDeepStrictEqual(found.state, written), 'a state became another one');
        assertInvariant(found.kept?.keys.member.publicKey.length === 40, 'its keys are none');
      },
      isDocumented: (error) =>
        /^CIRCLET_COORDINATOR_STATE_/.test(String((error as { code?: unknown }).code)) &&
        // Error messages go into logs, so they must not contain a secret key.
        !(error as Error).message.includes(PAIR.secretKey.slice(0, 8)),
    };
  },
};

/** Mutates the JSON header and the bytes after it, and repairs the length. */
function mutateState(valid: Buffer, random: Random): Buffer {
  const end = valid.indexOf('\n');
  const head = JSON.parse(valid.toString('utf8', 0, end)) as object;
  if (random.isTrue(0.3)) {
    return Buffer.concat([Buffer.from(printTree(mutateTree(treeOf(head), random))), valid.subarray(end)]);
  }
  const body = mutateBytes(valid.subarray(end + 1), random);
  return Buffer.concat([Buffer.from(`${JSON.stringify({ ...head, bytes: body.length - 1 })}\n`), body]);
}

function mutateKeys(valid: Buffer, random: Random): Buffer {
  if (random.isTrue(0.2)) return mutateBytes(valid, random);
  return Buffer.from(printTree(mutateTree(treeOf(JSON.parse(valid.toString())), random)));
}
