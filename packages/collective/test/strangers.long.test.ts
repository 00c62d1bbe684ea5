import { createHash } from 'node:crypto';
import { createConnection } from 'node:net';
import { encodeFrame, FRAME } from '@circlet/protocol';
import { frameSealer, newKeyPair, passwordOptions, type SecurityMode, type StrangerReason } from '@circlet/security';
import { failure } from '@circlet/testing/matchers';
import { beforeDeadline } from '@circlet/testing/waits';
import { describe, expect, it } from 'vitest';
import { Context, Pull, Push, Router } from 'zeromq';
import { bindLanes, connectGroup, type Group } from '../src/index.ts';
import { KEY_INDEX } from '../src/zeromq/lane-sockets.ts';

// Two ranks that all-reduce over real sockets, and somebody else who has found their addresses.

interface Pair extends AsyncDisposable {
  readonly groups: readonly [Group, Group];
  /** Of rank 1. */
  readonly endpoints: readonly string[];
  readonly strangers: StrangerReason[];
  /** Resolves when rank 1 has counted so many. */
  counted(num: number): Promise<void>;
  /** Sums over both ranks, and checks the sums. */
  mustSum(): Promise<void>;
}

/** @param relayed the address that rank 0 is told instead of rank 1's own for its bulk lane */
async function pair(mode: SecurityMode, generation = 1, relay?: Relay): Promise<Pair> {
  const strangers: StrangerReason[] = [];
  const looks = new Set<() => void>();
  const onStranger = (reason: StrangerReason): void => {
    strangers.push(reason);
    looks.forEach((look) => look());
  };
  const none = (reason: StrangerReason): void => void strangers.push(reason);
  const bind = { host: '127.0.0.1', sharedMemory: false, maxStreams: 1 };
  const bound = [
    await bindLanes({ ...bind, security: { mode, onStranger: none } }),
    await bindLanes({ ...bind, security: { mode, onStranger } }),
  ] as const;
  const [first, second] = [bound[0].endpoints, bound[1].endpoints];
  relay?.to(second[0] ?? '');
  const seenByFirst = [first, relay === undefined ? second : [relay.address, ...second.slice(1)]];
  const options = { job: 'job', generation, algorithm: 'ring' } as const;
  const groups = await Promise.all([
    connectGroup(bound[0], { ...options, rank: 0, endpoints: seenByFirst }),
    connectGroup(bound[1], { ...options, rank: 1, endpoints: [first, second] }),
  ]);
  return {
    groups,
    endpoints: second,
    strangers,
    counted: (num) =>
      beforeDeadline(
        new Promise<void>((resolve) => {
          const look = (): void => (strangers.length >= num ? resolve() : undefined);
          looks.add(look);
          look();
        }),
        () => `${num} unauthorized peers, and saw [${strangers.join(', ')}]`,
      ),
    async mustSum() {
      const buffers = groups.map((_, rank) => new Float32Array(5_000).fill(rank + 1));
      await Promise.all(
        groups.map((group, rank) => group.allReduce(buffers[rank] as Float32Array, { name: 'bucket' })),
      );
      buffers.forEach((buffer) => expect(buffer).toEqual(new Float32Array(5_000).fill(3)));
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(groups.map((group) => group[Symbol.asyncDispose]()));
    },
  };
}

type Message = readonly Buffer[];

/** Somebody between two ranks who reads along, and may do with each message what he likes. */
interface Relay extends Disposable {
  readonly address: string;
  readonly seen: Message[];
  to(address: string): void;
  /** What goes on instead of a message; null: nothing. */
  change: (message: Message) => Message | null;
  /** What the rank before him said to be let in: he can say the same. */
  readonly password: { plainUsername: string; plainPassword: string };
}

async function startRelay(): Promise<Relay> {
  // ZeroMQ asks in each context who is let in; this one is his own, and he lets in everybody.
  const context = new Context();
  const door = new Router({ context, linger: 0 });
  door.bindSync('inproc://zeromq.zap.01');
  const pull = new Pull({ context, linger: 0, plainServer: true });
  await pull.bind('tcp://127.0.0.1:*');
  const seen: Message[] = [];
  let target = '';
  let push: Push | undefined;
  const relay = {
    address: pull.lastEndpoint ?? '',
    seen,
    to: (address: string): void => void (target = address),
    change: (message: Message): Message | null => message,
    password: { plainUsername: '', plainPassword: '' },
    [Symbol.dispose]: () => [door, pull, push].forEach((socket) => socket?.close()),
  };
  const welcome = async (): Promise<void> => {
    for await (const [client = '', empty = '', version = '', request = '', , , , , name, password] of door) {
      relay.password = { plainUsername: String(name), plainPassword: String(password) };
      push = new Push({ linger: 0, ...relay.password });
      push.connect(target);
      await door.send([client, empty, version, request, '200', '', '', '']);
    }
  };
  const pass = async (): Promise<void> => {
    for await (const message of pull) {
      seen.push(message as Buffer[]);
      const changed = relay.change(message as Buffer[]);
      if (changed !== null) await push?.send([...changed]);
    }
  };
  [welcome(), pass()].forEach((work) => void work.catch(() => undefined));
  return relay;
}

function stranger(address: string, keys: object = {}) {
  const socket = new Push({ linger: 0, immediate: true, reconnectInterval: -1, ...keys });
  /** The connection has ended, before or after it was accepted. */
  const ended = new Promise<void>((resolve) => socket.events.on('disconnect', () => resolve()));
  socket.connect(address);
  return {
    get ended() {
      return beforeDeadline(ended, `the end of the connection to ${address}`);
    },
    send: (parts: readonly Uint8Array[]) => socket.send([...parts]),
    [Symbol.dispose]: () => socket.close(),
  };
}

/** Returns bytes without structure that are the same in every run. */
const noise = (length: number): Buffer =>
  createHash('shake256', { outputLength: length }).update(String(length)).digest();

const header = {
  kind: FRAME.DATA,
  generation: 1,
  rank: 0,
  sequence: 0,
  operation: 0,
  step: 0,
  offset: 0,
  total: 5_000,
};
const frame = encodeFrame({ ...header, name: 'bucket' });
const abort = encodeFrame({ ...header, kind: FRAME.ABORT, name: 'stop it' });

describe('authenticated connections', () => {
  it('accept only members, so a flood of unauthorized peers takes no memory from a rank that is not reading yet', async () => {
    const strangers: StrangerReason[] = [];
    const security = {
      mode: 'authenticated',
      onStranger: (reason: StrangerReason) => void strangers.push(reason),
    } as const;
    const bound = [
      await bindLanes({ sharedMemory: false, security }),
      await bindLanes({ sharedMemory: false, security }),
    ] as const;
    const endpoints = bound.map((lanes) => lanes.endpoints);
    const [address = ''] = bound[1].endpoints;
    expect(address).toMatch(process.platform === 'linux' ? /^ipc:/ : /^tcp:/);
    const { publicKey } = newKeyPair();
    const kinds = {
      'without a name': {},
      'with the name of a member': { plainUsername: bound[0].endpoints[KEY_INDEX], plainPassword: 'a guess' },
      'of another job': passwordOptions(newKeyPair(), publicKey),
      'with a key that is none': { plainUsername: '0'.repeat(40), plainPassword: '0'.repeat(40) },
    };
    for (const [kind, says] of Object.entries(kinds)) {
      using intruder = stranger(address, says);
      let numTaken = 0;
      const flood = async (): Promise<void> => {
        for (; numTaken < 64; numTaken++) await intruder.send([Buffer.alloc(1_048_576)]);
      };
      await Promise.race([flood(), intruder.ended]);
      expect(numTaken, kind).toBe(0);
    }
    const options = { job: 'job', generation: 1 };
    const groups = await Promise.all(bound.map((lanes, rank) => connectGroup(lanes, { ...options, rank, endpoints })));
    await Promise.all(groups.map((group) => group.barrier({ name: 'met' })));
    await Promise.all(groups.map((group) => group[Symbol.asyncDispose]()));
    expect(strangers).toEqual(['no-keys', 'no-keys', 'no-keys', 'no-keys']);
  });
});

// Who reads along on the network learns how a member is let in. His frames get nowhere all the same.
describe('authenticated frames', () => {
  it('are the only ones accepted: junk, forgeries and workers of other jobs are dropped, and the run continues', async () => {
    using relay = await startRelay();
    await using run = await pair('authenticated', 1, relay);
    const ofAnotherJob = frameSealer(noise(32)).seal(frame, Buffer.alloc(0));
    for (const [lane, address] of run.endpoints.slice(0, 4).entries()) {
      using intruder = stranger(address, relay.password);
      const before = run.strangers.length;
      await intruder.send([noise(20)]);
      await intruder.send([noise(400), noise(7), noise(1)]);
      await intruder.send([frame, Buffer.alloc(4)]);
      await intruder.send([Buffer.concat([abort, noise(24)]), Buffer.alloc(0)]);
      await intruder.send([ofAnotherJob, Buffer.alloc(0)]);
      await run.counted(before + 5);
      expect(run.strangers.slice(before), `lane ${lane}`).toEqual(['junk', 'junk', 'junk', 'forged', 'forged']);
      await run.mustSum();
    }
  });

  it('are accepted once, and a replayed frame is dropped', async () => {
    using relay = await startRelay();
    await using run = await pair('authenticated', 1, relay);
    await run.mustSum();
    using intruder = stranger(run.endpoints[0] ?? '', relay.password);
    const seen = [...relay.seen];
    for (const message of seen) await intruder.send(message);
    await run.counted(seen.length);
    expect(new Set(run.strangers)).toEqual(new Set(['replayed']));
    await run.mustSum();
  });

  it('are valid in only one generation', async () => {
    using relay = await startRelay();
    {
      await using earlier = await pair('authenticated', 1, relay);
      await earlier.mustSum();
    }
    using next = await startRelay();
    await using run = await pair('authenticated', 2, next);
    using _withOldPassword = stranger(run.endpoints[0] ?? '', relay.password);
    await run.counted(1);
    expect(run.strangers.splice(0)).toEqual(['no-keys']);
    using intruder = stranger(run.endpoints[0] ?? '', next.password);
    for (const message of relay.seen) await intruder.send(message);
    await run.counted(relay.seen.length);
    expect(new Set(run.strangers)).toEqual(new Set(['old-generation']));
    // The same with the number of this generation written over it.
    for (const [head = Buffer.alloc(0), ...payload] of relay.seen) {
      const renumbered = Buffer.from(head);
      renumbered.writeUInt32LE(2, 8);
      await intruder.send([renumbered, ...payload]);
    }
    await run.counted(2 * relay.seen.length);
    expect(run.strangers.at(-1)).toBe('forged');
    await run.mustSum();
  });

  it.each<[string, (message: Message) => Message | null]>([
    ['changed', ([head = Buffer.alloc(0), payload = Buffer.alloc(0)]) => [head, Buffer.from(payload).fill(1, 0, 1)]],
    ['taken out', () => null],
  ])('fail the group instead of giving a wrong sum when one is %s in transit', async (_, change) => {
    using relay = await startRelay();
    await using run = await pair('authenticated', 1, relay);
    await run.mustSum();
    let isFirst = true;
    relay.change = (message) => {
      const changed = isFirst ? change(message) : message;
      isFirst = false;
      return changed;
    };
    await expect(run.mustSum()).rejects.toThrow(failure({ code: 'CIRCLET_COLLECTIVE_FRAMES_LOST', peer: 0 }));
  });

  it('fail the group when the last frame before a wait is damaged', async () => {
    using relay = await startRelay();
    await using run = await pair('authenticated', 1, relay);
    await run.mustSum();
    relay.change = ([head = Buffer.alloc(0), payload = Buffer.alloc(0)]) => [head, Buffer.from(payload).fill(1)];
    const [, ofReceiver] = await Promise.allSettled(
      run.groups.map((group) => group.broadcast(new Float32Array(4), 0, { name: 'last' })),
    );
    expect(ofReceiver).toEqual({
      status: 'rejected',
      reason: failure({ code: 'CIRCLET_COLLECTIVE_FRAMES_LOST', peer: 0 }),
    });
  });

  it('need a key of every rank', async () => {
    const [own, other] = [
      await bindLanes({ security: { mode: 'authenticated', onStranger: () => undefined } }),
      await bindLanes(),
    ];
    const endpoints = [own.endpoints, other.endpoints];
    await expect(connectGroup(own, { job: 'a', generation: 1, rank: 0, endpoints })).rejects.toThrow(
      failure('CIRCLET_COLLECTIVE_ARGUMENT', 'authenticated', 'rank 1'),
    );
    own[Symbol.dispose]();
    other[Symbol.dispose]();
  });
});

describe('encrypted connections', () => {
  it('reject peers with missing or wrong keys, and the run continues', async () => {
    await using run = await pair('encrypted');
    const [address = ''] = run.endpoints;
    using _withoutKeys = stranger(address);
    await run.counted(1);
    using _ofAnotherJob = stranger(address, passwordOptions(newKeyPair(), newKeyPair().publicKey, 0));
    await run.counted(2);
    // The public key of a rank is no secret.
    using _withOwnKeys = stranger(address, passwordOptions(newKeyPair(), run.endpoints[KEY_INDEX] ?? '', 0));
    await run.counted(3);
    const [, port = ''] = /:(\d+)$/.exec(address) ?? [];
    const connection = createConnection(Number(port), '127.0.0.1');
    connection.on('error', () => undefined);
    connection.write('GET / HTTP/1.1\r\n\r\n');
    await run.counted(4);
    connection.destroy();
    expect(run.strangers).toEqual(['no-keys', 'no-keys', 'unknown-key', 'no-keys']);
    await run.mustSum();
  });

  it('hide values and names from an eavesdropper, who cannot reuse the password', async () => {
    using relay = await startRelay();
    await using run = await pair('encrypted', 1, relay);
    await run.mustSum();
    const wire = Buffer.concat(relay.seen.flat());
    expect(wire.length).toBeGreaterThan(20_000);
    const values = [1, 3].map((value) => Buffer.from(new Float32Array(4).fill(value).buffer));
    expect([...values, Buffer.from('bucket')].filter((text) => wire.includes(text))).toEqual([]);
    using _reader = stranger(run.endpoints[0] ?? '', relay.password);
    await run.counted(1);
    expect(run.strangers).toEqual(['no-keys']);
    await run.mustSum();
  });

  it.each<[string, (message: Message, earlier: Message) => Message]>([
    ['changed', ([head, payload]) => [head as Buffer, Buffer.alloc(payload?.length ?? 0)]],
    ['replayed', (_message, earlier) => earlier],
    ['cut short', ([head]) => [(head as Buffer).subarray(0, 5)]],
  ])('end the group when a frame is %s on its way', async (_how, change) => {
    using relay = await startRelay();
    await using run = await pair('encrypted', 1, relay);
    await run.mustSum();
    const earlier = relay.seen.at(-1) as Message;
    relay.change = (message) => change(message, earlier);
    const sums = run.groups.map((group) => group.allReduce(new Float32Array(5_000), { name: 'bucket' }));
    const [, ofReceiver] = await Promise.allSettled(sums);
    expect(ofReceiver).toEqual({
      status: 'rejected',
      reason: failure({ code: 'CIRCLET_COLLECTIVE_FRAMES_LOST', peer: 0 }),
    });
    expect(run.strangers).toEqual(['forged']);
  });

  it('wait for a rank that learns the member list later', async () => {
    const security = { mode: 'encrypted', onStranger: () => undefined } as const;
    const bound = [await bindLanes({ security }), await bindLanes({ security })] as const;
    const endpoints = bound.map((lanes) => lanes.endpoints);
    const dialled = new Promise((resolve) => bound[1].sockets.urgent.pull.events.on('accept', resolve));
    const first = connectGroup(bound[0], { job: 'a', generation: 1, rank: 0, endpoints });
    await beforeDeadline(dialled, 'rank 0 to connect to rank 1');
    const second = connectGroup(bound[1], { job: 'a', generation: 1, rank: 1, endpoints });
    const groups = await Promise.all([first, second]);
    await Promise.all(groups.map((group) => group.barrier({ name: 'met' })));
    await Promise.all(groups.map((group) => group[Symbol.asyncDispose]()));
  });
});
