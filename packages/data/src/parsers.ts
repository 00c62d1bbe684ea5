// These parsers of untrusted input are exported for the fuzzers in tools/campaign. The public API is index.ts.
export { decodeImage } from './image/decode.ts';
export { imageReader } from './image/read-image.ts';
export { encodeEntry } from './formats/prepared/index-entry.ts';
export { encodeRecord, maybeRecordHeader } from './formats/prepared/record.ts';
export { maskedCrc32c } from './formats/tfrecord/crc32c.ts';
