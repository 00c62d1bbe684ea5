import { createConnection } from 'node:net';
import { beforeDeadline } from '@circlet/testing/waits';
import { describe, expect, it } from 'vitest';
import { Pull, Push } from 'zeromq';
import {
  allowList,
  type Admit,
  type KeyPair,
  newKeyPair,
  passwordList,
  passwordOptions,
  type StrangerReason,
  watchConnections,
} from '../src/index.ts';

const server = newKeyPair();

async function guarded(admit: Admit, options: { readonly handshakeInterval?: number } = {}) {
  const list = await allowList(admit);
  const socket = new Pull({ linger: 0, curveSecretKey: server.secretKey, ...list.socketOptions, ...options });
  const strangers: StrangerReason[] = [];
  const waiting = new Set<() => void>();
  const watch = watchConnections(socket, (reason) => {
    strangers.push(reason);
    waiting.forEach((look) => look());
  });
  await socket.bind('tcp://127.0.0.1:*');
  const address = socket.lastEndpoint ?? '';
  return {
    socket,
    address,
    watch,
    strangers,
    dropList: () => list[Symbol.dispose](),
    counted: (num: number) =>
      beforeDeadline(
        new Promise<void>((resolve) => {
          const look = (): void => (strangers.length >= num ? resolve() : undefined);
          waiting.add(look);
          look();
        }),
        () => `${num} unauthorized peers, and saw [${strangers.join(', ')}]`,
      ),
    [Symbol.dispose]() {
      socket.close();
      list[Symbol.dispose]();
    },
  };
}

function client(address: string, keys: KeyPair | null = newKeyPair(), curveServerKey = server.publicKey) {
  const curve = keys === null ? {} : { curveServerKey, curvePublicKey: keys.publicKey, curveSecretKey: keys.secretKey };
  const socket = new Push({ linger: 0, immediate: true, reconnectInterval: -1, ...curve });
  // Its monitor is made when first asked for, and would miss a handshake that is over by then.
  void socket.events;
  socket.connect(address);
  return { socket, [Symbol.dispose]: () => socket.close() };
}

describe('an allow-list', () => {
  it('accepts listed keys and delivers their messages', async () => {
    const keys = newKeyPair();
    using guard = await guarded((publicKey) => publicKey === keys.publicKey);
    using member = client(guard.address, keys);
    await member.socket.send('hello');
    expect(String((await guard.socket.receive())[0])).toBe('hello');
  });

  it('rejects unlisted keys', async () => {
    using guard = await guarded(() => false);
    using stranger = client(guard.address);
    expect(await refusal(stranger.socket)).toBe('handshake:error:auth');
  });

  it('keeps connections waiting until it has decided', async () => {
    const { promise: question, resolve: asked } = Promise.withResolvers<(isAdmitted: boolean) => void>();
    using guard = await guarded(() => new Promise(asked));
    using member = client(guard.address);
    const sent = member.socket.send('hello');
    (await beforeDeadline(question, 'the allow-list to be asked'))(true);
    await sent;
    expect(String((await guard.socket.receive())[0])).toBe('hello');
  });

  it('counts peers that have no keys, have those of another job, or do not speak ZeroMQ', async () => {
    using guard = await guarded(() => true);
    using _withoutKeys = client(guard.address, null);
    await guard.counted(1);
    using _ofAnotherJob = client(guard.address, newKeyPair(), newKeyPair().publicKey);
    await guard.counted(2);
    const [, port = ''] = /:(\d+)$/.exec(guard.address) ?? [];
    const connection = createConnection(Number(port), '127.0.0.1');
    connection.on('error', () => undefined);
    connection.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
    await guard.counted(3);
    connection.destroy();
    expect(guard.strangers).toEqual(['no-keys', 'no-keys', 'no-keys']);
  });

  it('does not mistake the disconnect of an unauthorized peer for that of a member', async () => {
    const keys = newKeyPair();
    using guard = await guarded((publicKey) => publicKey === keys.publicKey);
    let hasEnded = false;
    const ended = new Promise<void>((resolve) =>
      guard.watch.onLast(() => {
        hasEnded = true;
        resolve();
      }),
    );
    const member = client(guard.address, keys);
    await member.socket.send('one');
    await guard.socket.receive();
    {
      using stranger = client(guard.address);
      expect(await refusal(stranger.socket)).toBe('handshake:error:auth');
    }
    using _withoutKeys = client(guard.address, null);
    await guard.counted(1);
    await member.socket.send('two');
    expect(String((await guard.socket.receive())[0])).toBe('two');
    expect(hasEnded).toBe(false);
    member.socket.close();
    await beforeDeadline(ended, 'the end of the last connection');
  });

  it('rejects all peers after it is disposed, whether or not other lists exist', async () => {
    for (const others of [0, 1]) {
      // Where nobody answers, it is this that ends the wait.
      using guard = await guarded(() => true, { handshakeInterval: 200 });
      const list = others === 0 ? null : await allowList(() => true);
      guard.dropList();
      using stranger = client(guard.address);
      expect(await refusal(stranger.socket)).not.toBe('handshake');
      list?.[Symbol.dispose]();
    }
  });

  it('works beside other lists, and can be created again right after disposal', async () => {
    for (let round = 0; round < 20; round++) {
      const [ann, bob] = [newKeyPair(), newKeyPair()];
      using first = await guarded((publicKey) => publicKey === ann.publicKey);
      using second = await guarded((publicKey) => publicKey === bob.publicKey);
      using ofAnn = client(first.address, ann);
      using ofBob = client(second.address, bob);
      await Promise.all([ofAnn.socket.send('a'), ofBob.socket.send('b')]);
      expect(String((await first.socket.receive())[0])).toBe('a');
      expect(String((await second.socket.receive())[0])).toBe('b');
    }
  });
});

describe('a password list', () => {
  it('accepts listed keys, with a password that is valid for one client and one server', async () => {
    const [ann, bob] = [newKeyPair(), newKeyPair()];
    let numUnproven = 0;
    using list = await passwordList({
      keys: server,
      admit: (publicKey) => publicKey === ann.publicKey,
      onUnproven: () => numUnproven++,
    });
    const socket = new Pull({ linger: 0, ...list.socketOptions });
    await socket.bind('tcp://127.0.0.1:*');
    const comes = (says: object): Push => {
      const push = new Push({ linger: 0, immediate: true, reconnectInterval: -1, ...says });
      setImmediate(() => push.connect(socket.lastEndpoint ?? ''));
      return push;
    };
    const ofServer = passwordOptions(server, ann.publicKey);
    const refused: readonly (readonly [object, number])[] = [
      [passwordOptions(bob, server.publicKey), 0],
      [passwordOptions(ann, bob.publicKey), 1],
      [{ ...passwordOptions(bob, server.publicKey), plainUsername: ann.publicKey }, 2],
      // What the server itself says elsewhere, sent back to it.
      [{ ...ofServer, plainUsername: ann.publicKey }, 3],
    ];
    for (const [says, unproven] of refused) {
      const stranger = comes(says);
      expect(await refusal(stranger)).toBe('handshake:error:auth');
      expect(numUnproven).toBe(unproven);
      stranger.close();
    }
    const member = comes(passwordOptions(ann, server.publicKey));
    await member.send('hello');
    expect(String((await socket.receive())[0])).toBe('hello');
    [member, socket].forEach((one) => one.close());
  });
});

/** How a connection was refused, as its own end sees it. */
function refusal(socket: Push): Promise<string> {
  const event = new Promise<string>((resolve) => {
    socket.events.on('handshake:error:auth', ({ type }) => resolve(type));
    socket.events.on('disconnect', ({ type }) => resolve(type));
    socket.events.on('handshake', ({ type }) => resolve(type));
  });
  return beforeDeadline(event, 'the handshake to succeed or fail');
}
