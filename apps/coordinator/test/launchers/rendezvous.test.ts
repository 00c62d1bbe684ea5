import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { failure, usageError } from '../../../../vitest.matchers.ts';
import { follow } from '../../src/cluster/launchers/follower.ts';
import { acceptFollowers, type Followers, redirectLatecomers } from '../../src/cluster/launchers/leader.ts';
import type { Offer } from '../../src/cluster/job/offer.ts';
import { fixedSecret, sharedSecret, takeSecret } from '../../src/cluster/launchers/secret.ts';
import { announceSetup } from '../../src/cluster/launchers/slow-setup.ts';
import { watchForStop } from '../../src/cluster/launchers/task-stop.ts';
import { eventReporter } from '../../src/cluster/output/json-reporter.ts';
import { offerOf } from '../support/offer.ts';

const SECRET = 'the secret of this job';
/** It only ends a test that hangs. */
const PATIENCE_MS = 120_000;
const END = { kind: 'end', code: 0, error: null, report: null } as const;

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

async function leader(port: number, size = 2, own: Partial<Offer> = {}, minSize = size): Promise<Followers> {
  const stop = watchForStop({ signal: new AbortController().signal, handlesSignals: false, emit: () => undefined });
  const task = { launcher: 'test', rank: 0, size, minSize, host: '127.0.0.1', port };
  const followers = await acceptFollowers(task, offerOf({ size, ...own }), SECRET, stop, 1);
  onTestFinished(() => followers.close(END));
  return followers;
}

function follower(
  port: number,
  offer: Partial<Offer>,
  more: Partial<Parameters<typeof follow>[1]> = {},
): Promise<unknown> {
  const options = {
    ...{ port, offer: offerOf({ rank: 1, ...offer }), secret: fixedSecret(SECRET), timeoutMs: PATIENCE_MS },
    ...{
      stop: new AbortController().signal,
      reporter: eventReporter(() => undefined, Date.now),
      onReport: () => undefined,
    },
  };
  return follow({ rank: 0, host: '127.0.0.1' }, { ...options, ...more }).catch((error: unknown) => error);
}

describe('the rendezvous', () => {
  it('gathers tasks that start in any order, and gives all the exit code', async () => {
    const port = await freePort();
    const early = follower(port, { rank: 2, size: 3 });
    const followers = await leader(port, 3);
    const late = follower(port, { rank: 1, size: 3 });
    expect((await followers.gather(PATIENCE_MS))?.map(({ rank }) => rank)).toEqual([0, 1, 2]);
    await followers.close({ ...END, code: 75 });
    expect([await early, await late]).toEqual([75, 75]);
  });

  it.each([0, 1])('waits beyond its timeout while task %i sets up', async (rank) => {
    const [port, host, timeoutMs] = [await freePort(), '127.0.0.1', 3_000];
    const task = { launcher: 'test', rank, size: 2, host, port };
    const setup = announceSetup(sleep(timeoutMs + 1_000), task, { rank: 0, host }, fixedSecret(SECRET), 100);
    const following = (rank === 1 ? setup : Promise.resolve()).then(() => follower(port, {}, { timeoutMs }));
    if (rank === 0) await setup;
    const followers = await leader(port);
    expect(await followers.gather(timeoutMs)).toHaveLength(2);
    await followers.close(END);
    expect(await following).toBe(0);
  });

  it('redirects a restarted task to the leader', async () => {
    const port = await freePort();
    const task = { launcher: 'test', rank: 0, size: 3, host: '127.0.0.1', port };
    using _redirect = await redirectLatecomers(task, { rank: 2, host: 'other' }, SECRET);
    expect(await follower(port, { size: 3 })).toEqual({ rank: 2, host: 'other' });
  });

  it('admits no task with another secret, and names the tasks that are missing', async () => {
    const port = await freePort();
    const followers = await leader(port);
    expect(await follower(port, {}, { secret: fixedSecret('the secret of another job') })).toEqual(
      usageError('CIRCLET_SECRET'),
    );
    await expect(followers.gather(1)).rejects.toEqual(failure('CIRCLET_COORDINATOR_RENDEZVOUS', ': 1.'));
  });

  it.each([
    [{ version: '2.0.0' }, '2.0.0'],
    [{ size: 4 }, '--nodes'],
  ])('ends the job for a task with %j', async (offer, named) => {
    const port = await freePort();
    const followers = await leader(port);
    void follower(port, offer);
    await expect(followers.gather(PATIENCE_MS)).rejects.toEqual(usageError('Task 1', named));
  });

  it.each([
    [{}, { problem: 'no GPU' }, 'NODE_FAULT'],
    [{ problem: 'no GPU' }, { problem: 'no GPU' }, 'USAGE'],
    [{ problem: 'no index', isNodeFault: true }, { problem: 'no index', isNodeFault: true }, 'NODE_FAULT'],
    [{ hasData: true }, { hasData: false }, 'NODE_FAULT'],
  ])('tells a fault of a node from a wrong command, for %j and %j', async (own, other, kind) => {
    const port = await freePort();
    const followers = await leader(port, 2, own);
    void follower(port, other);
    await expect(followers.gather(PATIENCE_MS)).rejects.toMatchObject({ code: `CIRCLET_COORDINATOR_${kind}` });
  });

  it('starts an elastic job with its fewest tasks when the others are late', async () => {
    const port = await freePort();
    const followers = await leader(port, 4, {}, 2);
    void follower(port, { rank: 3, size: 4 });
    expect((await followers.gather(PATIENCE_MS))?.map(({ rank }) => rank)).toEqual([0, 3]);
    expect(followers.group(undefined)).toMatchObject({ numTasks: 2, numWorkers: 2 });
  });

  it('ends when a task is stopped before all have connected', async () => {
    const port = await freePort();
    const followers = await leader(port, 3);
    const stop = new AbortController();
    // The task has read the secret, so it is about to connect.
    const secret = {
      ...fixedSecret(SECRET),
      read: () => (setTimeout(() => stop.abort('received SIGTERM'), 200), SECRET),
    };
    const stopped = follower(port, { size: 3 }, { stop: stop.signal, secret });
    await Promise.race([followers.gather(PATIENCE_MS), stopped]);
    await followers.close({ ...END, code: 75 });
    expect(await stopped).toBe(75);
  });

  it('suggests CIRCLET_SECRET when no shared folder holds the secret', async () => {
    const secret = sharedSecret('/no/such/folder/.job-secret', false);
    expect(await follower(await freePort(), {}, { secret, timeoutMs: 0 })).toEqual(
      failure('CIRCLET_COORDINATOR_RENDEZVOUS', 'CIRCLET_SECRET'),
    );
  });
});

describe('the secret', () => {
  it('is removed from the environment, and must be long enough', () => {
    const environment = { CIRCLET_SECRET: SECRET };
    expect(takeSecret(environment)?.read()).toBe(SECRET);
    expect(environment).toEqual({});
    expect(takeSecret(environment)?.read(), 'in a second run of the process').toBe(SECRET);
    expect(() => takeSecret({ CIRCLET_SECRET: 'CHANGE-ME' })).toThrow(usageError('CIRCLET_SECRET', '16'));
  });

  it('passes through a private file, which outlasts a killed job but not one that ends', () => {
    const root = mkdtempSync(join(tmpdir(), 'circlet-secret-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const file = join(root, 'run/.job-secret');
    const reader = sharedSecret(file, false);
    expect(reader.read()).toBe(null);
    const killed = sharedSecret(file, true).read();
    expect([reader.read(), statSync(file).mode & 0o777]).toEqual([killed, 0o600]);
    const writer = sharedSecret(file, true);
    writer[Symbol.dispose]();
    expect([writer.read(), existsSync(file)]).toEqual([killed, false]);
  });
});
