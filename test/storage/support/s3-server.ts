import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { until } from '../../e2e/support/deadline.ts';

export const hasWeed: boolean = spawnSync('weed', ['version']).status === 0;
/** Completes the title of a suite that needs the server. */
export const WITHOUT_WEED: string = hasWeed
  ? ''
  : ' (skipped: SeaweedFS’s `weed` is not on the PATH; conda-forge’s package seaweedfs has it)';

export const BUCKET = 'circlet';
const credentials = { accessKeyId: 'test-key', secretAccessKey: 'test-secret' };

/** SeaweedFS on loopback, behind a proxy that records requests and can drop them. */
export interface S3Server extends AsyncDisposable {
  /** The variables that point a program at it, and at nothing else. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The server's own address. The proxy runs in this thread, so a call that blocks the thread must go here. */
  readonly directEndpoint: string;
  /** The requests so far, such as `GET /circlet/a?x-id=GetObject`. */
  readonly requests: string[];
  /** The connection of a request for which this returns true is cut. */
  isCut: (request: string) => boolean;
  /** Stores an object without going through the proxy. */
  put(key: string, body: Buffer | string): Promise<void>;
}

export async function startS3Server(): Promise<S3Server> {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-s3-'));
  const { accessKeyId: accessKey, secretAccessKey: secretKey } = credentials;
  const identities = [
    { name: 'test', credentials: [{ accessKey, secretKey }], actions: ['Admin', 'Read', 'Write', 'List'] },
  ];
  writeFileSync(join(folder, 's3.json'), JSON.stringify({ identities }));
  const names = ['s3', 'master', 'volume', 'filer'].flatMap((name) => [`${name}.port`, `${name}.port.grpc`]);
  const ports = await freePorts(names.length);
  const flags = [
    ...['-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false', `-dir=${folder}`],
    ...['-master.volumeSizeLimitMB=256', '-volume.max=32', '-volume.minFreeSpace=10MiB'],
    ...['-s3', `-s3.config=${join(folder, 's3.json')}`, '-s3.port.iceberg=0'],
    ...['s3', 'filer'].map((name) => `-${name}.localSocket=${join(folder, `${name}.sock`)}`),
    ...names.map((name, index) => `-${name}=${ports[index]}`),
  ];
  const weed = spawn('weed', ['server', ...flags], { cwd: folder, stdio: 'ignore' });
  const exited = once(weed, 'exit');
  const [port] = ports;
  const client = new S3Client({
    endpoint: `http://127.0.0.1:${port}`,
    region: 'us-east-1',
    credentials,
    maxAttempts: 8,
  });
  const proxy = createServer((incoming, outgoing) => {
    const line = `${incoming.method} ${incoming.url}`;
    server.requests.push(line);
    if (server.isCut(line)) return void incoming.socket.destroy();
    const { method, url: path, headers } = incoming;
    const forwarded = request({ host: '127.0.0.1', port, method, path, headers }, (answer) => {
      answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    incoming.pipe(forwarded.on('error', () => outgoing.destroy()));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const server: S3Server = {
    env: {
      // A host name, unlike an address, shows whether the client puts the bucket into the path.
      AWS_ENDPOINT_URL: `http://localhost:${(proxy.address() as AddressInfo).port}`,
      AWS_ENDPOINT_URL_S3: undefined,
      AWS_ACCESS_KEY_ID: accessKey,
      AWS_SECRET_ACCESS_KEY: secretKey,
      AWS_SESSION_TOKEN: undefined,
      AWS_PROFILE: undefined,
      AWS_CONFIG_FILE: join(folder, 'no-config'),
      AWS_SHARED_CREDENTIALS_FILE: join(folder, 'no-credentials'),
      AWS_CONTAINER_CREDENTIALS_FULL_URI: undefined,
      AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: undefined,
      AWS_WEB_IDENTITY_TOKEN_FILE: undefined,
      AWS_EC2_METADATA_DISABLED: 'true',
    },
    directEndpoint: `http://127.0.0.1:${port}`,
    requests: [],
    isCut: () => false,
    put: (Key, Body) => untilDone(Key, () => client.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body }))),
    async [Symbol.asyncDispose]() {
      client.destroy();
      proxy.close().closeAllConnections();
      weed.kill('SIGKILL');
      await exited;
      rmSync(folder, { recursive: true, force: true });
    },
  };
  try {
    await untilDone('a bucket', () => client.send(new CreateBucketCommand({ Bucket: BUCKET })));
    await server.put('ready', Buffer.alloc(4096));
    // The first write below a prefix can take 20 s too, which is longer than a lock waits.
    await server.put('warm/up', 'x');
  } catch (error) {
    await server[Symbol.asyncDispose]();
    throw error;
  }
  return server;
}

/** SeaweedFS answers with errors while it starts and creates its volumes, which takes long on a busy machine. */
async function untilDone(what: string, attempt: () => Promise<unknown>): Promise<void> {
  const failure = (): Promise<string | null> => attempt().then(() => null, String);
  await until(what, failure, (error) => error === null, 250);
}

async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createTcpServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports;
}
