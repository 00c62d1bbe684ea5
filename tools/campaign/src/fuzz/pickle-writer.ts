// These functions write single pickle opcodes, which Python's pickletools module documents.

/** Writes `GLOBAL`, which names a function or a class. */
export function named(module: string, name: string): Buffer {
  return Buffer.from(`c${module}\n${name}\n`);
}

/** Writes `BINUNICODE`, a UTF-8 string with its length. */
export function text(bytes: Buffer): Buffer {
  return Buffer.concat([hex('58'), u32(bytes.length), bytes]);
}

export function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

export function hex(...parts: string[]): Buffer {
  return Buffer.from(parts.join(''), 'hex');
}
