import { isDeepStrictEqual } from 'node:util';
import { decodeJoinToken, encodeJoinToken, SecurityError } from '@circlet/security';
import { mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import type { Random } from '../../random.ts';

const PREFIX = 'circlet1-';

/** These keys are the examples in zmq_curve(7). They are fixed, so that the inputs are repeatable. */
const KEYS = [
  'rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7',
  'Yne@$w-vo<fVvi]a<NY6T1ed:M$fCG*[IaLV{hID',
  'D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs',
] as const;

export const joinTokenParser: FuzzedParser = {
  name: 'join-token',
  reads: 'join token, from a file or a variable',
  sources: ['/packages/cluster/security/dist/join-token.js', '/packages/cluster/security/dist/z85.js'],
  inputs: 10_000,
  limits: SMALL,
  open() {
    const joinKeys = { publicKey: KEYS[1], secretKey: KEYS[2] };
    const token = { mode: 'encrypted', expiresAtMs: 2e12, coordinatorKey: KEYS[0], joinKeys } as const;
    const text = encodeJoinToken(token);
    return {
      make: (random) => Buffer.from(random.isTrue(0.1) ? text : mutateToken(text, random)),
      isPastHeader: (input) => Buffer.from(input).toString().trim().startsWith(PREFIX),
      feed(input) {
        assertInvariant(
          isDeepStrictEqual(decodeJoinToken(Buffer.from(input).toString()), token),
          'a token became another one',
        );
      },
      isDocumented: (error) => error instanceof SecurityError && !error.message.includes(text.slice(PREFIX.length, 40)),
    };
  },
};

function mutateToken(text: string, random: Random): string {
  const body = Buffer.from(text.slice(PREFIX.length), 'base64url');
  return random.pick([
    () => mutateBytes(Buffer.from(text), random).toString(),
    () => PREFIX + mutateBytes(body, random).toString('base64url'),
    () => PREFIX + 'A'.repeat(random.below(5_000)),
    () => ` \n${text}\t${random.isTrue(0.5) ? '' : text}`,
  ])();
}
