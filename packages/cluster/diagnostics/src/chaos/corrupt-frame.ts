import { Push } from 'zeromq';

/**
 * Flips one bit of the next message with a payload that this process sends to another rank, like a bad cable.
 * The flip comes after the checksum and encryption.
 * Only the collective ops use PUSH sockets, so patching those affects nothing else.
 *
 * @param draw - A random number that selects the bit.
 * @returns A description of the flipped bit.
 */
export function corruptNextFrame(draw: number): Promise<string> {
  return new Promise((resolve) => {
    const send = Reflect.get(Push.prototype, 'send') as (this: Push, message: Uint8Array[]) => Promise<void>;
    // The inherited method is read-only, so it is shadowed on the prototype until a frame is corrupted.
    Object.defineProperty(Push.prototype, 'send', { value: sendCorrupted, configurable: true });

    function sendCorrupted(this: Push, message: Uint8Array | readonly Uint8Array[]): Promise<void> {
      // An empty frame may be the probe of a connection that is never used again, whose loss would have no effect.
      if ([message].flat().at(-1)?.length === 0) return send.call(this, message as Uint8Array[]);
      Reflect.deleteProperty(Push.prototype, 'send');
      // The parts are copied, because the sender still owns them.
      const parts = [message].flat().map((part) => Buffer.from(part as Uint8Array));
      const what = flipBit(parts, draw);
      resolve(what);
      return this.send(parts);
    }
  });
}

function flipBit(parts: readonly Buffer[], draw: number): string {
  const numBits = 8 * parts.reduce((sum, { length }) => sum + length, 0);
  let bit = draw % numBits;
  let at = 0;
  for (; bit >= 8 * (parts[at] as Buffer).length; at++) bit -= 8 * (parts[at] as Buffer).length;
  const part = parts[at] as Buffer;
  part[bit >> 3] = (part[bit >> 3] as number) ^ (1 << (bit & 7));
  return `bit ${bit} of a ${at === 0 ? 'header' : 'payload'}, in a frame of ${numBits} bits`;
}
