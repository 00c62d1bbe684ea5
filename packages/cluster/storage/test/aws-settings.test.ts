import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { originOf } from '@circlet/testing/mock-hub';
import { type MockS3, startMockS3 } from '@circlet/testing/mock-s3';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { awsSettings } from '../src/aws-settings.ts';
import { s3Folder } from '../src/index.ts';

let store: MockS3;
beforeEach(async () => void (store = await startMockS3()));
afterEach(() => store[Symbol.dispose]());

const SERVER = 'http://store.localhost';
const [PATH_STYLE, VIRTUAL] = [`${SERVER}/bucket/run/a`, 'http://bucket.store.localhost/run/a'];

function stubEnv(variables: NodeJS.ProcessEnv): void {
  Object.entries(variables).forEach(([name, value]) => vi.stubEnv(name, value));
}

/** Uploads a file, reads it back, and returns the upload's request. */
async function roundTrip(): Promise<MockS3['requests'][number] | undefined> {
  const [folder, path] = [s3Folder('s3://bucket/run'), join(store.folder, 'a')];
  writeFileSync(path, 'contents');
  await folder.upload(path, 'a');
  expect(String(await folder.read('a'))).toBe('contents');
  return store.requests.at(-2);
}

// botocore, the library of the AWS CLI, sends its requests to the same addresses.
it.each([
  [{ AWS_ENDPOINT_URL: SERVER }, '', PATH_STYLE],
  [{ AWS_ENDPOINT_URL: SERVER }, '[default]\ns3 =\n  addressing_style = virtual', VIRTUAL],
  [{ AWS_ENDPOINT_URL_S3: SERVER }, '[default]\nendpoint_url = http://other.localhost', PATH_STYLE],
  [{}, `[default]\r\nendpoint_url = ${SERVER}\r\n`, PATH_STYLE],
  [{ AWS_PROFILE: 'lab' }, `[profile lab]\nendpoint_url = ${SERVER}\ns3 =\n  addressing_style = virtual`, VIRTUAL],
  [
    { AWS_DEFAULT_PROFILE: 'lab' },
    `[profile lab]\nservices = s\n[services s]\ns3 =\n  endpoint_url = ${SERVER}`,
    PATH_STYLE,
  ],
])('with %j and the config %j, reaches %s through HTTP_PROXY', async (variables, config, url) => {
  stubEnv({ AWS_ENDPOINT_URL: undefined, HTTP_PROXY: store.endpoint, ...variables });
  store.configure(config);
  expect((await roundTrip())?.url).toBe(url);
});

it.each([
  [400, 'PathStyleRequestNotAllowed'],
  [403, 'SecondLevelDomainForbidden'],
])('puts the bucket into the host name after HTTP %i %s, unless the user chose the path', async (status, code) => {
  stubEnv({ AWS_ENDPOINT_URL: SERVER, HTTP_PROXY: store.endpoint });
  store.refuse = (url) => (url === PATH_STYLE ? [status, code] : undefined);
  await roundTrip();
  expect(store.requests.map(({ url }) => url)).toEqual([PATH_STYLE, VIRTUAL, VIRTUAL]);
  store.configure('[default]\ns3 =\n  addressing_style = path');
  await expect(roundTrip()).rejects.toEqual(failure('CIRCLET_STORAGE_REFUSED', code));
});

it('bypasses the proxy for the hosts of NO_PROXY', async () => {
  stubEnv({ HTTP_PROXY: store.endpoint, NO_PROXY: 'example.org, 127.0.0.1' });
  expect((await roundTrip())?.url).toBe('/bucket/run/a');
});

it('sends checksum headers only to Amazon, or when the user asks for them', async () => {
  const names = async (): Promise<string[]> =>
    Object.keys((await roundTrip())?.headers ?? {}).filter((name) => name.includes('checksum'));
  expect(await names()).toEqual([]);
  store.configure('[default]\nrequest_checksum_calculation = when_supported');
  expect(await names()).toContain('x-amz-checksum-crc32');
  for (const env of [{}, { AWS_ENDPOINT_URL: 'https://s3.eu-west-1.amazonaws.com' }]) {
    expect(awsSettings(env, { configFile: {}, credentialsFile: {} }).requestChecksumCalculation).toBe('WHEN_SUPPORTED');
  }
});

it('signs with the keys and region of the named profile', async () => {
  stubEnv({ AWS_DEFAULT_PROFILE: 'lab', AWS_ACCESS_KEY_ID: undefined });
  store.configure('[profile lab]\naws_access_key_id = lab-key\naws_secret_access_key = secret\nregion = auto');
  expect((await roundTrip())?.headers.authorization).toMatch(/Credential=lab-key\/\d+\/auto\//);
});

it.each(['lab', undefined])(
  "prefers the environment's keys to those of the profile %s, as the AWS CLI does",
  async (name) => {
    stubEnv({ AWS_PROFILE: name, AWS_ACCESS_KEY_ID: 'own-key', AWS_SECRET_ACCESS_KEY: 'own-secret' });
    const keys = 'aws_access_key_id = lab-key\naws_secret_access_key = secret';
    store.configure(`[default]\n${keys}\n[profile lab]\n${keys}`);
    expect((await roundTrip())?.headers.authorization).toContain('Credential=own-key/');
  },
);

it.each([
  [{ AWS_PROFILE: 'typo' }, '', 'typo'],
  [{}, '[default]\nservices = typo', 'typo'],
  [{}, '[default]\ns3 =\n  addressing_style = typo', 'addressing_style'],
  [{ AWS_ENDPOINT_URL: 'store.localhost:9000' }, '', 'AWS_ENDPOINT_URL'],
  [{ AWS_CA_BUNDLE: join(import.meta.dirname, 'absent.pem') }, '', 'absent.pem'],
])('refuses %j with the config %j before any request', async (variables, config, named) => {
  stubEnv(variables);
  store.configure(config);
  await expect(roundTrip()).rejects.toEqual(failure('CIRCLET_STORAGE_USAGE', named));
  expect(store.requests).toEqual([]);
});

it('trusts the certificates of ca_bundle, also through HTTPS_PROXY', async ({ skip }) => {
  const [key, cert] = [join(store.folder, 'key.pem'), join(store.folder, 'cert.pem')];
  const flags =
    'req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=s3 -addext subjectAltName=DNS:localhost';
  skip(spawnSync('openssl', [...flags.split(' '), '-keyout', key, '-out', cert]).status !== 0, 'openssl is missing');
  const server = createTlsServer({ key: readFileSync(key), cert: readFileSync(cert) }, store.listener);
  const proxy = createServer();
  await Promise.all([server, proxy].map((each) => once(each.listen(0, '127.0.0.1'), 'listening')));
  using _servers = { [Symbol.dispose]: () => [server, proxy].forEach((each) => each.close().closeAllConnections()) };
  const { port } = server.address() as AddressInfo;
  const tunnels: unknown[] = [];
  proxy.on('connect', (request, client) => {
    tunnels.push(request.url);
    const upstream = connect(port, '127.0.0.1', () => client.write('HTTP/1.1 200 OK\r\n\r\n'));
    upstream.pipe(client).pipe(upstream);
    for (const socket of [upstream, client]) socket.on('error', () => undefined).on('close', () => upstream.destroy());
  });

  stubEnv({ AWS_ENDPOINT_URL: `https://localhost:${port}` });
  await expect(roundTrip()).rejects.toEqual(failure('CIRCLET_STORAGE_UNAVAILABLE', 'certificate', 'AWS_CA_BUNDLE'));
  store.configure(`[default]\nca_bundle = ${cert}`);
  await roundTrip();
  stubEnv({ HTTP_PROXY: originOf(proxy) });
  await roundTrip();
  expect(tunnels).toEqual([]);
  stubEnv({ HTTPS_PROXY: originOf(proxy) });
  await roundTrip();
  expect(tunnels).toContain(`localhost:${port}`);
});
