import { appendFileSync, cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { decodeControl } from '@circlet/protocol';
import { describe, expect, it } from 'vitest';
import { Dealer, Router } from 'zeromq';
import { DEADLINE_MS, getText } from './support/deadline.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { entries, start, worker, workspace } from './support/program.ts';
import { coordinatorFlagOf, originOf, serve, succeeded } from './support/runs.ts';

/** An envelope of protocol version 99 (protobuf: field 1, a varint) whose body this release cannot know. */
const FROM_THE_FUTURE = Buffer.from([0x08, 99]);

/** The worker program of another release: this one's, with another number. */
function otherRelease(place: Place): string {
  const app = join(place.path, 'other');
  cpSync(dirname(entries.worker), join(app, 'dist'), { recursive: true });
  writeFileSync(join(app, 'package.json'), '{ "type": "module" }');
  // The number is that of @circlet/common. All other dependencies are this workspace's, one folder further up.
  const [common, copy] = [join(workspace, 'packages/common'), join(app, 'node_modules/@circlet/common')];
  cpSync(join(common, 'dist'), join(copy, 'dist'), { recursive: true });
  const manifest = JSON.parse(readFileSync(join(common, 'package.json'), 'utf8')) as object;
  writeFileSync(join(copy, 'package.json'), JSON.stringify({ ...manifest, version: '9.9.9' }));
  symlinkSync(join(workspace, 'node_modules'), join(place.path, 'node_modules'));
  return join(app, 'dist/main.js');
}

/** A worker program of this version that was edited after its build. */
function editedWorker(place: Place): string {
  const scope = join(place.path, 'edited/node_modules/@circlet');
  for (const [name, folder] of Object.entries({ worker: 'apps/worker', common: 'packages/common' }))
    for (const entry of ['dist', 'package.json'])
      cpSync(join(workspace, folder, entry), join(scope, name, entry), { recursive: true });
  const folder = join(scope, 'worker/dist/program');
  appendFileSync(join(folder, readdirSync(folder)[0] as string), '\nglobalThis.isEdited = true;\n');
  return join(scope, 'worker/dist/main.js');
}

describe('programs of different releases', () => {
  it('a coordinator refuses a worker of another release, one with other code and a message of another protocol, and trains with one that fits', async () => {
    using place = temporaryPlace();
    await using coordinator = serve(place, [
      '--security=plain',
      '--workers=1',
      '--run-dir=job',
      `--recipe=${place.recipe({ steps: 3 })}`,
    ]);
    const flag = await coordinatorFlagOf(coordinator);

    await using stranger = start(process.execPath, [otherRelease(place), 'join', flag], { cwd: place.path });
    const { code, stderr } = await stranger.ended;
    expect(stderr).toContain('9.9.9');
    expect(stderr).not.toContain('    at ');
    expect(code).toBe(2);

    await using edited = start(process.execPath, [editedWorker(place), 'join', flag], { cwd: place.path });
    const { codeHash } = JSON.parse(readFileSync(join(place.path, 'job/run.json'), 'utf8')) as { codeHash: string };
    expect(codeHash).toMatch(/^[\da-f]{16}$/);
    expect(await edited.ended).toMatchObject({ code: 2, stderr: expect.stringContaining(codeHash) as string });

    const socket = new Dealer({ sendTimeout: DEADLINE_MS, receiveTimeout: DEADLINE_MS });
    try {
      socket.connect(flag.replace('--coordinator=', ''));
      await socket.send(FROM_THE_FUTURE);
      const [answer] = await socket.receive();
      expect(decodeControl(answer as Buffer)).toMatchObject({
        kind: 'refused',
        body: { code: 'CIRCLET_PROTOCOL_VERSION', message: expect.stringContaining('99') as string },
      });
    } finally {
      socket.close();
    }
    await coordinator.logged(({ event, text = '' }) => event === 'warning' && /\b99\b/.test(text));

    const metrics = await getText(`${await originOf(coordinator)}/metrics`);
    expect(metrics).toMatch(/circlet_errors_total\{code="CIRCLET_COORDINATOR_VERSION".*\} 2$/m);
    expect(metrics).toMatch(/circlet_errors_total\{code="CIRCLET_PROTOCOL_VERSION".*\} 1$/m);
    await using fitting = worker(['join', flag], { cwd: place.path });
    await Promise.all([succeeded(fitting), succeeded(coordinator)]);
  });

  it('a worker that meets a coordinator of another protocol says so and ends', async () => {
    using place = temporaryPlace();
    const router = new Router({ sendTimeout: DEADLINE_MS, receiveTimeout: DEADLINE_MS });
    try {
      await router.bind('tcp://127.0.0.1:*');
      await using joining = worker(['join', `--coordinator=${router.lastEndpoint}`], { cwd: place.path });
      const [identity] = await router.receive();
      await router.send([identity as Buffer, FROM_THE_FUTURE]);
      const { code, stderr } = await joining.ended;
      expect(stderr).toMatch(/\b99\b/);
      expect(stderr).not.toContain('    at ');
      expect(code).toBe(2);
    } finally {
      router.close();
    }
  });
});
