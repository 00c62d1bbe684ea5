import { once } from 'node:events';
import { connect } from 'node:net';
import { actionRoutes, livePageRoutes } from '@circlet/coordinator/parsers';
import { textPage } from '@circlet/common/http';
import { servePage } from '@circlet/security';
import type { Random } from '../../random.ts';
import { mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import { joinParts, splitParts } from '../parts.ts';
import { SAMPLE_MEMBERSHIP } from '../sample-membership.ts';
import { mutateTree, printTree, treeOf } from '../value-tree.ts';

const TOKEN = 'a-token-of-this-campaign-0123456789';
const METRICS = 'circlet_steps_total 7';
const HOST = '127.0.0.1:9464';
/** These statuses are documented answers to a bad request. */
const REFUSALS = [400, 401, 403, 404, 405, 408, 409, 413, 415, 417, 421, 431, 503];

/** The server rejected a request with a documented status, which 500 is not. */
class RefusedError extends Error {}

/** Fuzzes the coordinator's HTTP server with raw bytes, both in its local mode and with a token. */
export const httpParser: FuzzedParser = {
  name: 'http',
  reads: 'HTTP requests to a run’s pages, and their buttons',
  sources: [
    '/packages/common/dist/http/server.js',
    ...['guard', 'actions', 'bearer-token'].map((file) => `/packages/cluster/security/dist/http/${file}.js`),
    '/apps/coordinator/dist/cluster/dashboard/actions.js',
  ],
  inputs: 5_000,
  // The dashboard's script is read and compressed on its first request.
  limits: { ...SMALL, arrayBytes: 2 ** 20 },
  async open() {
    let done: string[] = [];
    const actions = actionRoutes({
      token: TOKEN,
      state: () => SAMPLE_MEMBERSHIP,
      dispatch: ({ kind }) => done.push(kind),
      send: (_to, kind) => done.push(kind),
      log: () => undefined,
      nowMs: () => 0,
    });
    const routes = {
      ...livePageRoutes(() => null, actions),
      '/metrics': textPage('text/plain', () => Promise.resolve(METRICS)),
    };
    const limits = { requestsPerSecond: 1e9, burst: 1e9 };
    const pages = await Promise.all(
      [null, TOKEN].map((token) =>
        servePage(routes, { host: '127.0.0.1', port: 0, token, tls: null, limits, onRefused: () => undefined }),
      ),
    );
    return {
      make: (random) => joinParts([Buffer.of(random.below(2)), mutateRequest(random)]),
      isPastHeader: (_input, error) => !(error instanceof Error && /^(400|431)/.test(error.message)),
      async feed(input) {
        const [page = Buffer.of(0), request = Buffer.alloc(0)] = splitParts(input);
        const isForToken = page[0] === 1;
        done = [];
        const answer = await answerTo(pages[isForToken ? 1 : 0]?.origin ?? '', request);
        const hasToken = request.includes(TOKEN);
        assertInvariant(done.length === 0 || hasToken, `somebody without the token had it do ${done.join()}`);
        assertInvariant(
          done.length === 0 || request.includes('POST'),
          `a request that only reads had it do ${done.join()}`,
        );
        assertInvariant(
          !isForToken || hasToken || !answer.includes(METRICS),
          'somebody without the token has read of the run',
        );
        for (const [, code] of answer.matchAll(/^HTTP\/1\.1 ([2-5]\d+)/gm)) {
          const status = Number(code);
          assertInvariant(status === 200 || REFUSALS.includes(status), `it answered ${status}`);
          if (status !== 200) throw new RefusedError(`${status} ${answer.trimEnd().split('\n').at(-1) ?? ''}`);
        }
      },
      isDocumented: (error) => error instanceof RefusedError,
    };
  },
};

/** Sends a request, half-closes the connection, and returns everything that the server sends until it closes. */
async function answerTo(origin: string, request: Buffer): Promise<string> {
  const socket = connect(Number(new URL(origin).port), '127.0.0.1');
  const parts: Buffer[] = [];
  socket.on('data', (part: Buffer) => parts.push(part));
  // The server may reject a request and close before all of it was sent.
  socket.on('error', () => undefined);
  socket.end(request);
  await once(socket, 'close');
  return Buffer.concat(parts).toString('latin1');
}

const PATHS = ['/', '/metrics', '/live', '/gallery.jpg', '/page.js', '/actions/stop', '/actions/checkpoint', '/actions/drain']; // prettier-ignore
const ODD_PATHS = [
  '/__proto__',
  '/constructor',
  '/../etc/passwd',
  '//',
  '*',
  '/metrics?a=b',
  '/%00',
  'http://evil.example/',
  '',
];
const ODD_VALUES = [
  '',
  '*',
  '-1',
  '1e9',
  '0x10',
  '99999999999999999999',
  'null',
  'evil.example',
  '\u0000',
  'a, b',
  'x'.repeat(9_000),
];
const ODD_HEADERS = ['Transfer-Encoding: chunked', 'Content-Length: 2', 'Host: evil.example', 'Expect: 100-continue', 'Upgrade: websocket', 'Connection: upgrade', '__proto__: x', ' folded', 'no colon', ': no name', 'Range: bytes=0-']; // prettier-ignore

/** Mutates parts of a dashboard request, and usually repairs its content length. */
function mutateRequest(random: Random): Buffer {
  const path = random.isTrue(0.9) ? random.pick(PATHS) : random.pick(ODD_PATHS);
  const isAction = path.startsWith('/actions');
  const method = random.isTrue(0.93)
    ? isAction
      ? 'POST'
      : 'GET'
    : random.pick(['GET', 'HEAD', 'POST', 'PUT', 'OPTIONS', 'CONNECT', 'x']);
  const valid = treeOf({ id: 'w1' });
  const body = !isAction ? '' : printTree(random.isTrue(0.4) ? valid : mutateTree(valid, random));
  const text = isAction && random.isTrue(0.05) ? mutateBytes(Buffer.from(body), random).toString('latin1') : body;
  let headers = [
    `Host: ${HOST}`,
    `Authorization: Bearer ${TOKEN}`,
    ...(isAction ? [`Origin: http://${HOST}`, 'Content-Type: application/json', `Content-Length: ${text.length}`] : []),
  ];
  if (random.isTrue(0.4)) {
    const at = random.below(headers.length);
    headers = random.pick([
      () => headers.toSpliced(at, 1),
      () => headers.toSpliced(at, 0, random.pick(headers)),
      () => headers.toSpliced(at, 0, random.pick(ODD_HEADERS)),
      () => headers.with(at, (headers[at] ?? '').replace(/: .*/, `: ${random.pick(ODD_VALUES)}`)),
      () => [...headers, ...Array.from({ length: random.below(300) }, (_, index) => `X-${index}: y`)],
    ])();
  }
  const request = Buffer.from(`${method} ${path} HTTP/1.1\r\n${headers.join('\r\n')}\r\n\r\n${text}`, 'latin1');
  const sent = random.isTrue(0.1) ? mutateBytes(request, random) : request;
  return random.isTrue(0.05) ? Buffer.concat([sent, request]) : sent;
}
