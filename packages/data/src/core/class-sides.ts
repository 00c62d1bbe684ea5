import { createHash } from 'node:crypto';

/** The reported metrics are measured on `test` classes, and `validation` classes choose among models. */
export type HeldOutSide = 'validation' | 'test';

/** These classes are on the given side, whatever the hash of their name says. */
export type ClassSides = Readonly<Record<'train' | HeldOutSide, readonly string[]>>;

/** These are the steps of two independent low-discrepancy sequences: their multiples modulo 1 spread evenly. */
const STEPS: Readonly<Record<HeldOutSide, number>> = { test: (Math.sqrt(5) - 1) / 2, validation: Math.SQRT2 - 1 };

/**
 * Returns a number from 0 to 1 that depends only on a class's name. The classes of the lowest numbers are held out.
 * Names that differ only in their last number are spread evenly, so that even a dozen numbered classes divide in the
 * requested proportion. Stored recipes depend on these values.
 */
export function nameRank(name: string, side: HeldOutSide): number {
  const [, before = name, number = '0', after = ''] = /^(.*\D|)(\d{1,9})(\D*)$/s.exec(name) ?? [];
  const hash = createHash('sha256').update(`${side}\0${before}\0${after}`.normalize('NFC')).digest();
  return (hash.readUInt32BE(0) / 2 ** 32 + Number(number) * STEPS[side]) % 1;
}

/** Returns a test that is true of about one name in `every`. */
export function isHeldOutByName(side: HeldOutSide, every: number, sides?: ClassSides): (name: string) => boolean {
  const { train = [], validation = [], test = [] } = sides ?? {};
  const [fixed, heldOut] = [new Set([...train, ...validation, ...test]), new Set(sides?.[side])];
  return (name) => (fixed.has(name) ? heldOut.has(name) : nameRank(name, side) < 1 / every);
}
