import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface MockHub extends AsyncDisposable {
  readonly endpoint: string;
  readonly requests: { readonly server: 'hub' | 'cdn'; readonly request: IncomingMessage }[];
  /** The commit of the branch `main`. */
  commit: string;
  /** Return true from this to answer a request in place of the mock. */
  intercept: (server: 'hub' | 'cdn', request: IncomingMessage, response: ServerResponse) => boolean;
}

export function etagOf(file: string, contents: Buffer): string {
  const hash = file.endsWith('.json') ? createHash('sha1').update(`blob ${contents.length}\0`) : createHash('sha256');
  return hash.update(contents).digest('hex');
}

/** Serves the model `acme/net` on loopback as the hub does: JSON files behind a relative redirect, and weights from a second origin. */
export async function startMockHub(files: Readonly<Record<string, Buffer>>): Promise<MockHub> {
  const serve = (server: 'hub' | 'cdn'): Server =>
    createServer((request, response) => {
      mock.requests.push({ server, request });
      if (mock.intercept(server, request, response)) return;
      const [, owner, name, route, revision = '', ...path] = (request.url ?? '').split('/');
      const file = path.join('/');
      if (`${owner}/${name}` !== 'acme/net') return response.writeHead(401, { 'x-error-code': 'RepoNotFound' }).end();
      const commit = revision === 'main' ? mock.commit : revision;
      if (!/^[0-9a-f]{40}$/.test(commit)) return response.writeHead(404, { 'x-error-code': 'RevisionNotFound' }).end();
      const contents = files[file];
      if (server === 'hub') response.setHeader('x-repo-commit', commit);
      if (contents === undefined) return response.writeHead(404, { 'x-error-code': 'EntryNotFound' }).end();
      const etag = `"${etagOf(file, contents)}"`;
      if (route === 'resolve') {
        const location = `/acme/net/stored/${commit}/${file}`;
        if (file.endsWith('.json')) return response.writeHead(307, { location }).end();
        const linked = { 'x-linked-etag': etag, 'x-linked-size': contents.length };
        return response.writeHead(302, { location: originOf(cdn) + location, ...linked }).end();
      }
      const start = Number(/^bytes=(\d+)-$/.exec(request.headers.range ?? '')?.[1] ?? 0);
      const headers = { etag: server === 'hub' ? `W/${etag}` : '"cdn"', 'content-length': contents.length - start };
      return response.writeHead(start === 0 ? 200 : 206, headers).end(contents.subarray(start));
    }).listen(0, '127.0.0.1');
  const [hub, cdn] = [serve('hub'), serve('cdn')];
  await Promise.all([once(hub, 'listening'), once(cdn, 'listening')]);
  const mock: MockHub = {
    endpoint: originOf(hub),
    requests: [],
    commit: 'a'.repeat(40),
    intercept: () => false,
    [Symbol.asyncDispose]() {
      for (const server of [hub, cdn]) server.close().closeAllConnections();
      return Promise.resolve();
    },
  };
  return mock;
}

export function originOf(server: Server): string {
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
