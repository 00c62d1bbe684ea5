import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { locateTensorflow } from '@circlet/tensorflow';
import { startMockHub } from '@circlet/testing/mock-hub';
import { startMockS3 } from '@circlet/testing/mock-s3';
import { describe, expect, it } from 'vitest';
import { expectFinding, findingsIn } from './support/findings.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { entries, start, workspace } from './support/program.ts';

// These tests walk the places and the limits that docs/scale/shared-clusters.md lists.

const canMount = spawnSync('unshare', ['--mount', 'setpriv', '--bounding-set=-all', 'true']).status === 0;

/** Only the test's folder and a private /var/tmp can be written, and `runs/latest` is another user's. */
const HOST = `mount --bind "$PWD" "$PWD"; mount --rbind /tmp /tmp; mount -o remount,bind,ro /tmp; cd "$PWD"
  mount -t tmpfs none /var/tmp; mount -t tmpfs -o ro none /dev/shm
  mkdir -p home runs; ln -sfn earlier runs/latest; chown -h 54321 runs runs/latest; chmod 1777 runs
  export HOME="$PWD/home"; unset XDG_CACHE_HOME HF_HOME HF_HUB_CACHE`;

const HOMES = {
  missing: 'HOME=/proc/nobody',
  'read-only': 'mount -t tmpfs -o ro none home',
  full: 'mount -t tmpfs -o size=4k none home; echo >home/filler',
  "another user's": 'chown 54321 home; chmod 700 home',
};

/** Without its capabilities, root obeys permissions like any user, and can still read this clone. */
function unprivileged(setUp: string): string[] {
  const script = `${HOST}\n${setUp}\nexec setpriv --bounding-set=-all --inh-caps=-all "$@"`;
  return ['unshare', '--mount', 'bash', '-ec', script, 'bash'];
}

function limited(limit: string): string[] {
  return ['bash', '-ec', `ulimit ${limit}; exec "$@"`, 'bash'];
}

async function run(place: Place, [command = '', ...words]: string[], args: string[], variables = {}) {
  const env = { CIRCLET_TENSORFLOW_DIR: locateTensorflow().directory, CUDA_VISIBLE_DEVICES: '', ...variables };
  await using program = start(command, [...words, process.execPath, ...args], { cwd: place.path, env });
  return { ...(await program.ended), output: program.output };
}

function training(place: Place, ...flags: string[]): string[] {
  return [
    entries.circlet,
    'launch',
    `--recipe=${place.recipe({ steps: 6 })}`,
    '--threads=1',
    '--skip-embeddings',
    ...flags,
  ];
}

function expectSuccess({ code, output }: Awaited<ReturnType<typeof run>>, ...saidOnce: RegExp[]): void {
  expect(code, output).toBe(0);
  for (const warning of saidOnce) {
    expect(
      output.split('\n').filter((line) => warning.test(line)),
      `${warning.source} in ${output}`,
    ).toHaveLength(1);
  }
}

describe.skipIf(!canMount)('a user without privileges', () => {
  it.each(Object.entries(HOMES))('trains with home and temporary folders that are %s', async (_name, fault) => {
    using place = temporaryPlace();
    const user = unprivileged(`${fault}; export TMPDIR="$HOME"`);
    execFileSync('tar', ['-czf', 'images.tgz', 'images'], { cwd: place.path });
    const trained = await run(place, user, training(place, '--workers=2', '--data=images.tgz'));
    expectSuccess(trained, /XDG_CACHE_HOME/, /TMPDIR/, /latest cannot be written/);

    await using hub = await startMockHub({ 'model.safetensors': Buffer.from('weights') });
    using s3 = await startMockS3();
    const listed = '<Contents><Key>set/a</Key><Size>6</Size><ETag>"1"</ETag></Contents>';
    s3.objects.set('/bucket/', `<ListBucketResult>${listed}</ListBucketResult>`).set('/bucket/set/a', 'object');
    const others = [join(import.meta.dirname, 'support/use-caches.mjs'), workspace];
    const used = await run(place, user, others, { HF_ENDPOINT: hub.endpoint, HF_HUB_ETAG_TIMEOUT: '120' });
    expectSuccess(used, /XDG_CACHE_HOME/, /HF_HUB_CACHE/, /TMPDIR/);
  });

  it('trains on when a quota runs out while XLA stores its kernels', async () => {
    using place = temporaryPlace();
    // The folders and the dashboard's token leave room for two files.
    const user = unprivileged('mount -t tmpfs -o size=1g,nr_inodes=10 none home');
    const trained = await run(place, user, training(place, '--workers=1', '--image-size=64'));
    expectSuccess(trained, /must start again/, /XDG_CACHE_HOME/);
  });
});

describe.skipIf(process.platform !== 'linux')("a scheduler's limit", () => {
  it('of 8 GB of addresses lets a run train, and lets a command use WebAssembly itself', async () => {
    using place = temporaryPlace();
    expectSuccess(await run(place, limited('-v 7812500'), training(place, '--workers=2')));
    const inspect = [entries.circlet, 'inspect', join(workspace, 'packages/data/test/golden/hub-parquet')];
    expectSuccess(await run(place, limited('-v 7812500'), inspect, { XDG_CACHE_HOME: place.path }));
  });

  it('that ends a run is named in the error and by doctor', async () => {
    using place = temporaryPlace();
    // The limit leaves room for Node, whose versions reserve different amounts, but not for TensorFlow.
    const status = execFileSync(process.execPath, ['-p', "fs.readFileSync('/proc/self/status', 'utf8')"]).toString();
    const kibibytes = Number(/VmSize:\s*(\d+)/.exec(status)![1]) + 400_000;
    const { stderr } = await run(place, limited(`-v ${kibibytes}`), training(place, '--workers=1'));
    expect(stderr).toMatch(new RegExp(`^error .*ulimit -v .* ${((1024 * kibibytes) / 1e9).toFixed(1)} GB`, 'ms'));
    const { stdout } = await run(place, limited(`-v ${kibibytes}`), [entries.circlet, 'doctor', '--json']);
    expectFinding(
      findingsIn(stdout).filter(({ severity }) => severity === 'error'),
      'limits',
      'error',
      'ulimit -v',
    );
    expect(stdout).not.toContain('seccomp');
  });
});
