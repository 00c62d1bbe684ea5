/** This finds byte-identical images by the first 64 bits of their SHA-256. */
export interface Duplicates {
  /** Adds an image. Returns the index of the first image with the same hash, or null if this is the first. */
  add(contentHash: Buffer, imageIndex: number): number | null;
}

/** The table doubles when this fraction of its slots is used. */
const MAX_LOAD_FACTOR = 0.75;

/**
 * Creates an open-addressing hash table with 12 bytes for each slot, so 10 million images take 200 MB. The probability
 * of a false match among n images is n² ∕ 2⁶⁵, which is 3·10⁻⁶ for 10 million.
 */
export function findDuplicates(): Duplicates {
  // A slot is the hash's low word, its high word, and the image's index plus 1, so that 0 marks an empty slot.
  let slots = new Uint32Array(3 * 1024);
  let numUsed = 0;
  const put = (table: Uint32Array, low: number, high: number, imageIndex: number): number | null => {
    const numSlots = table.length / 3;
    for (let slot = low % numSlots; ; slot = (slot + 1) % numSlots) {
      const stored = table[3 * slot + 2] as number;
      if (stored === 0) {
        table.set([low, high, imageIndex + 1], 3 * slot);
        return null;
      }
      if (table[3 * slot] === low && table[3 * slot + 1] === high) return stored - 1;
    }
  };
  return {
    add(contentHash, imageIndex) {
      if (numUsed > (MAX_LOAD_FACTOR * slots.length) / 3) {
        const larger = new Uint32Array(2 * slots.length);
        for (let offset = 0; offset < slots.length; offset += 3) {
          const stored = slots[offset + 2] as number;
          if (stored > 0) put(larger, slots[offset] as number, slots[offset + 1] as number, stored - 1);
        }
        slots = larger;
      }
      const first = put(slots, contentHash.readUInt32LE(0), contentHash.readUInt32LE(4), imageIndex);
      if (first === null) numUsed++;
      return first;
    },
  };
}
