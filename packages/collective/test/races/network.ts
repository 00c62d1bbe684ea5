import type { FrameHeader } from '@circlet/protocol';
import type { SecurityMode } from '@circlet/security';
import { Pull, Push } from 'zeromq';
import * as aead from '../../src/zeromq/aead.ts';
import { PendingSends } from '../../src/zeromq/pending-sends.ts';
import type { PushLane } from '../../src/zeromq/push-lane.ts';
import { spoil, watchForChange } from './memory.ts';
import { overriding } from './overriding.ts';
import type { Schedule } from './schedule.ts';

interface Receiver {
  readonly messages: Buffer[][];
  wake?: () => void;
}

/**
 * Puts ZeroMQ's sockets and the cipher's threads under a schedule. Like the real ones, they read the sender's memory
 * late. All of the collective's own code between them runs as it is.
 */
export function scheduledNetwork(schedule: Schedule, mode: SecurityMode) {
  const addresses = new Map<Pull, string>();
  const receivers = new Map<string, Receiver>();
  const senders = new Map<Push, (parts: Uint8Array[]) => Promise<void>>();
  /** The memory of received payloads that no rank has forwarded. It is empty once it is freed. */
  const received = new Set<ArrayBufferLike>();
  /** The frames that an op has given to a connection which has not yet queued them. */
  const unsent = new Set<FrameHeader>();

  const block = new ArrayBuffer(65_536);
  let [blockEnd, isDown] = [0, false];

  function arrivalOf(payload: Uint8Array): Buffer {
    // ZeroMQ gives small messages as parts of a block that they share, at any offset.
    const isShared = schedule.random() < 0.1 && blockEnd + payload.length + 4 < 65_536;
    const copy = isShared
      ? Buffer.from(block, blockEnd + schedule.below(4), payload.length)
      : Buffer.from(new ArrayBuffer(payload.length));
    copy.set(payload);
    if (isShared) blockEnd += payload.length + 4;
    else received.add(copy.buffer);
    return copy;
  }

  function connection(socket: Push, receiver: Receiver) {
    const [queue, wire] = [schedule.actor(), schedule.actor()];
    // ZeroMQ holds its queue and the message that it is writing.
    const capacity = socket.sendHighWaterMark + 1;
    const chanceOfDelay = schedule.pick([0, 0.3, 1]);
    let [numQueued, isBusy] = [0, false];
    return (parts: Uint8Array[]): Promise<void> => {
      schedule.check(!isBusy, 'a socket was given a second message while it was sending');
      const changes = parts.map(watchForChange);
      received.delete(parts.at(-1)!.buffer);
      const deliver = () => {
        numQueued--;
        const hasChanged = changes.some((hasPartChanged) => hasPartChanged());
        // The test also overwrites the buffer of a rejected op. The frame's tag reveals that to the receiver. The mode `plain`
        // has none and forbids it (see `Group`), so there the frame is dropped.
        const isExcused = schedule.hasFailed && mode !== 'encrypted';
        schedule.check(!hasChanged || isExcused, 'a frame was overwritten or freed before it had left');
        if (hasChanged && mode === 'plain') return;
        receiver.messages.push(parts.map((part, index) => (index === 0 ? Buffer.from(part) : arrivalOf(part))));
        receiver.wake?.();
      };
      return new Promise((resolve) => {
        const hasRoom = () => numQueued < capacity && !isDown;
        const enqueue = () => {
          [numQueued, isBusy] = [numQueued + 1, false];
          wire({ run: deliver, isReady: () => !isDown });
          resolve();
        };
        isBusy = true;
        if (hasRoom() && schedule.random() >= chanceOfDelay) enqueue();
        else queue({ run: enqueue, isReady: hasRoom });
      });
    };
  }

  const events = { on() {} };
  const { runAead } = aead;
  const { send } = PendingSends.prototype;
  const overrides = [
    overriding(Pull.prototype, {
      events,
      bind(this: Pull, address: string) {
        addresses.set(this, address.replace('*', String(1 + addresses.size)));
        receivers.set(addresses.get(this)!, { messages: [] });
        return Promise.resolve();
      },
      get lastEndpoint() {
        return addresses.get(this as Pull);
      },
      async receive(this: Pull) {
        const receiver = receivers.get(addresses.get(this)!)!;
        if (receiver.messages.length === 0) await new Promise<void>((resolve) => (receiver.wake = resolve));
        return receiver.messages.shift();
      },
    }),
    overriding(Push.prototype, {
      events,
      connect(this: Push, address: string) {
        senders.set(this, connection(this, receivers.get(address)!));
      },
      send(this: Push, message: string | Uint8Array[]) {
        return senders.get(this)!(typeof message === 'string' ? [Buffer.from(message)] : message);
      },
    }),
    overriding(PendingSends.prototype, {
      send(this: PendingSends, push: PushLane, header: FrameHeader, payload: Uint8Array) {
        unsent.add(header);
        return send.call(this, push, header, payload).finally(() => unsent.delete(header));
      },
    }),
    overriding(aead, {
      runAead(message: aead.AeadMessage, output: () => Buffer) {
        if (message.payload.length === 0 || schedule.random() < 0.3) return runAead(message, output);
        const payload = output();
        if (message.tag === null) spoil(payload);
        const hasChanged = watchForChange(message.payload);
        return new Promise((resolve) => {
          const run = () => {
            schedule.check(!hasChanged() || schedule.hasFailed, 'a payload changed before the cipher had read it');
            const result = aead.nodeAead(message);
            if (result !== null) payload.set(result.payload);
            resolve(result && { ...result, payload });
          };
          schedule.actor()({ run });
        });
      },
    }),
  ];
  return {
    received,
    unsent,
    /** From now on no frame is queued or arrives, as when the peers have died. */
    goDown: () => void (isDown = true),
    [Symbol.dispose]: () => overrides.forEach((each) => each[Symbol.dispose]()),
  };
}
