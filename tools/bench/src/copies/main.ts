import { keyedRandom } from '@circlet/data';
import { FINGERPRINT_BYTES, findCopies, matchFingerprints } from '@circlet/data/copies';
import { readFlags, runBench } from '../command-line.ts';

const USAGE = `Measures the search for copies among made-up pictures that all look alike, of which every tenth is a noisy copy.

  npx nx run bench:copies --images=500000

  --images=N      pictures (default 50000)
  --decode        decode them as 16×16 PGM files, instead of starting from their fingerprints
  --help          this text`;

function parseOptions(args: readonly string[]): { readonly images: number; readonly decode: boolean } | null {
  const flags = readFlags(args, { texts: ['images'], switches: ['decode'], usage: USAGE });
  if (flags === null) return null;
  const options = { images: flags.count('images', 50_000), decode: flags.isSet('decode') };
  flags.mustBeRight();
  return options;
}

/** Returns rows of bytes that share four fifths of their variance, as aligned faces do. */
function makeRows(count: number): Buffer {
  const random = keyedRandom(0);
  const mean = Array.from({ length: FINGERPRINT_BYTES }, () => 20 + random.below(140));
  const rows = Buffer.alloc(count * FINGERPRINT_BYTES);
  for (let at = 0; at < rows.length; at++) {
    const isCopy = Math.floor(at / FINGERPRINT_BYTES) % 10 === 9;
    rows[at] = isCopy
      ? (rows[at - 9 * FINGERPRINT_BYTES] as number) + (at % FINGERPRINT_BYTES < 256 ? random.below(5) - 2 : 0)
      : (mean[at % FINGERPRINT_BYTES] as number) + random.below(70);
  }
  return rows;
}

await runBench(parseOptions, USAGE, async ({ images, decode }) => {
  const rows = makeRows(images);
  const items = Array.from({ length: decode ? images : 0 }, (_, index) => ({ id: String(index), classIndex: 0 }));
  const locate = (index: number) => {
    const pixels = rows.subarray(index * FINGERPRINT_BYTES).subarray(0, 256);
    const contents = Buffer.concat([Buffer.from('P5 16 16 255\n'), pixels]);
    return { kind: 'memory', path: String(index), contents } as const;
  };
  const [startMs, startUsage] = [performance.now(), process.cpuUsage()];
  const originals = await (decode ? findCopies({ items, locate }) : matchFingerprints(rows));
  const { user, system } = process.cpuUsage(startUsage);
  const found = originals.filter((original, index) => index % 10 === 9 && original === index - 9).length;
  const wrong = originals.filter((original, index) => original !== index).length - found;
  console.log(`${found} of ${Math.floor(images / 10)} copies were found, and ${wrong} other pictures were merged`);
  console.log(
    `${((performance.now() - startMs) / 1000).toFixed(1)} s, ${((user + system) / 1e6).toFixed(1)} CPU-seconds without the decoder, ` +
      `at most ${Math.round(process.resourceUsage().maxRSS / 1024)} MiB`,
  );
});
