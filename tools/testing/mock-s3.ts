import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, type RequestListener } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { vi } from 'vitest';
import { originOf } from './mock-hub.ts';

/** A store on loopback without conditional writes. It also answers as a proxy would, so any host name reaches it without DNS. */
export interface MockS3 extends Disposable {
  readonly endpoint: string;
  /** A temporary folder. */
  readonly folder: string;
  readonly listener: RequestListener;
  /** The objects by their paths. */
  readonly objects: Map<string, string>;
  readonly requests: { readonly url: string; readonly headers: IncomingHttpHeaders }[];
  /** Returns the status and error code with which to refuse a request. */
  refuse: (url: string, method?: string) => readonly [number, string] | undefined;
  /** Replaces the user's `~/.aws/config`. */
  configure(text: string): void;
}

/** Starts the store, and points the environment at it and at nothing else. */
export async function startMockS3(): Promise<MockS3> {
  const listener: RequestListener = (request, response) => {
    const { method, url = '', headers } = request;
    const [path = ''] = url.split('?');
    const fail = (status: number, code: string): unknown =>
      response.writeHead(status).end(`<Error><Code>${code}</Code><Message>Refused</Message></Error>`);
    mock.requests.push({ url: path, headers });
    void buffer(request).then((body) => {
      const refusal = mock.refuse(path, method);
      if (refusal !== undefined) return fail(...refusal);
      if (method === 'GET')
        return mock.objects.has(path) ? response.end(mock.objects.get(path)) : fail(404, 'NoSuchKey');
      if (method === 'PUT') mock.objects.set(path, body.toString());
      else mock.objects.delete(path);
      return response.end();
    }, response.destroy.bind(response));
  };
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const folder = mkdtempSync(join(tmpdir(), 'circlet-aws-'));
  let numConfigs = 0;
  const mock: MockS3 = {
    ...{ endpoint: originOf(server), folder, listener, objects: new Map(), requests: [], refuse: () => undefined },
    configure(text) {
      // The SDK reads each path only once.
      const path = join(folder, `config-${numConfigs++}`);
      writeFileSync(path, text);
      vi.stubEnv('AWS_CONFIG_FILE', path);
    },
    [Symbol.dispose]() {
      vi.unstubAllEnvs();
      server.close().closeAllConnections();
      rmSync(folder, { recursive: true });
    },
  };
  for (const name of Object.keys(process.env)) if (/^AWS_|_proxy$/i.test(name)) vi.stubEnv(name, undefined);
  Object.entries({
    ...{ AWS_ENDPOINT_URL: mock.endpoint, AWS_ACCESS_KEY_ID: 'env-key', AWS_SECRET_ACCESS_KEY: 'secret' },
    ...{ AWS_SHARED_CREDENTIALS_FILE: join(folder, 'none'), AWS_EC2_METADATA_DISABLED: 'true', AWS_MAX_ATTEMPTS: '1' },
  }).forEach(([name, value]) => vi.stubEnv(name, value));
  mock.configure('');
  return mock;
}
