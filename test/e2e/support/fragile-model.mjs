// A linear model and an input pipeline that go wrong while the working directory has one of these files:
//   `black`       Some images are black, for which the model's logarithm is not finite.
//   `grey`        All images are the same.
//   `stuck`       No image arrives.
//   `slow-PID`    This worker's images arrive slowly.
//   `flip-PID`    A bit of this worker's weights flips, as in faulty memory.
import { closeSync, existsSync, openSync, readFileSync, readSync, writeSync } from 'node:fs';
import { defineBackbone, defineTransform, nn } from 'circlet';

/** These weights get no gradient, so they can be found in memory. */
const markerValues = () => Float32Array.from({ length: 16 }, (_, index) => 1234.5 + index);

const model = defineBackbone({
  name: 'fragile',
  build({ inputShape: [height, width, channels], embeddingDimension }) {
    const children = {
      flatten: nn.flatten(),
      fc: nn.linear(height * width * channels, embeddingDimension),
      marker: nn.parameter([16], markerValues()),
    };
    return nn.module(children, (images, { flatten, fc, marker }) =>
      fc(flatten(images.add(images.add(0.99).log().mul(1e-6)))).add(marker.sum().mul(0)),
    );
  },
});

const sleep = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

const transform = defineTransform({
  name: 'fragile',
  apply({ data }, { random }) {
    // The pause keeps a healthy run from using a whole core.
    sleep(existsSync(`slow-${process.ppid}`) ? 100 : 10);
    while (existsSync('stuck')) sleep(100);
    if (existsSync('grey')) data.fill(255);
    if (existsSync('black') && random.unit() < 0.1) data.fill(0);
  },
});

function flipBit() {
  const pattern = Buffer.from(markerValues().buffer);
  const [chunk, check] = [Buffer.alloc(2 ** 20), Buffer.alloc(pattern.length)];
  const memory = openSync('/proc/self/mem', 'r+');
  const regions = readFileSync('/proc/self/maps', 'utf8').matchAll(/^(\w+)-(\w+) rw-p \w+ 00:00 0 +(\[heap\])?$/gm);
  const addresses = [];
  for (const [, from, to] of regions) {
    for (let at = parseInt(from, 16); at < parseInt(to, 16); at += chunk.length - pattern.length) {
      const bytes = chunk.subarray(0, readOrNothing(memory, chunk, at));
      for (let found = bytes.indexOf(pattern); found >= 0; found = bytes.indexOf(pattern, found + 1))
        addresses.push(at + found);
    }
  }
  const [expected, offset] = [pattern.toString('hex'), pattern.length / 2];
  const flipped = Buffer.of(pattern[offset] ^ 1);
  for (const address of addresses) {
    readOrNothing(memory, check, address);
    if (check.toString('hex') === expected) writeSync(memory, flipped, 0, 1, address + offset);
  }
  closeSync(memory);
}

function readOrNothing(memory, buffer, address) {
  try {
    return readSync(memory, buffer, 0, buffer.length, address);
  } catch {
    return 0; // The region has been unmapped.
  }
}

// A step that is under way may overwrite the flipped bit, so it flips again until the run notices.
setInterval(() => existsSync(`flip-${process.pid}`) && flipBit(), 2_000).unref();

export default [model, transform];
