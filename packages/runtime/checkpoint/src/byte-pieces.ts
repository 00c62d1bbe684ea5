const MAX_PIECE_BYTES = 2 ** 22;

/** Yields views of an array's bytes, in order. One view would not do: Node hashes, reads and writes at most 2 GiB at once. */
export function* bytePieces({ buffer, byteOffset, byteLength }: Float32Array): Generator<Uint8Array> {
  for (let begin = 0; begin < byteLength; begin += MAX_PIECE_BYTES)
    yield new Uint8Array(buffer, byteOffset + begin, Math.min(MAX_PIECE_BYTES, byteLength - begin));
}
