// These are the loops of simd-loops.ts in WebAssembly's text format. Resizing rests on `i32x4.dot_i16x8_s`, which multiplies
// two neighbouring pixels by their weights and adds the products, for four values at once. A kernel may read and
// write up to three rows or 16 bytes beyond its image.

/** Repeats code for the four vectors that a kernel computes together. */
const fourTimes = (code: (k: number) => string): string => [0, 1, 2, 3].map(code).join('\n');
const get = (local: string): string => `(local.get $${local})`;
const advance = (local: string, step: string): string => `(local.tee $${local} (i32.add ${get(local)} ${step}))`;
const int32Parameters = (names: string): string => names.replace(/\w+/g, '(param $$$& i32)');

/** A swizzle yields zero for this index. */
const ZERO = -1;
const swizzle = (vector: string, indices: readonly number[]): string =>
  `(i8x16.swizzle ${vector} (v128.const i8x16 ${Array.from({ length: 16 }, (_, i) => indices[i] ?? ZERO).join(' ')}))`;

/** Loads a pixel and the next one as the int16 values R₀ R₁ G₀ G₁ B₀ B₁. */
function loadPair(address: string, channels: number): string {
  const indices = Array.from({ length: channels }, (_, channel) => [channel, ZERO, channel + channels, ZERO]);
  return swizzle(`(v128.load64_zero ${address})`, indices.flat());
}

/** Packs four vectors of int32 values into bytes, and clamps them. */
const pack = (sign: 's' | 'u', value: (k: number) => string): string =>
  `(i8x16.narrow_i16x8_${sign} (i16x8.narrow_i32x4_s ${value(0)} ${value(1)}) (i16x8.narrow_i32x4_s ${value(2)} ${value(3)}))`;

/** A wide weight has up to 24 bits, so it is split into two int16 values, of which the lower has this many bits. */
export const LOW_BITS = 12;

interface FilterAxis {
  /** The bytes from one input position to the next, and from one output position to the next. */
  readonly steps: readonly [source: string, target: string];
  /** The same for the blocks of 4 rows or 16 bytes that are filtered together. */
  readonly blockSteps: readonly [source: string, target: string];
  /** Returns a quarter of the block's values at `$from`, each beside that of the next position. */
  readonly load: (k: number) => string;
  /** Stores the block's `$bytes` at `$to`. */
  readonly store: string;
}

/** `$first` points to the first input of each output position, and `$weights` to the int16 values low₀ low₁ high₀ high₁ of each pair of taps. */
function filter({ steps, blockSteps, load, store }: FilterAxis, isWide: boolean): string {
  const addProducts = (half: string, k: number): string =>
    `(local.set $${half}${k} (i32x4.add ${get(half + k)} (i32x4.dot_i16x8_s ${get('pair')} ${get(half)})))`;
  const sum = (k: number): string =>
    isWide ? `(i32x4.add (i32x4.shl ${get(`high${k}`)} (i32.const ${LOW_BITS})) ${get(`low${k}`)})` : get(`low${k}`);
  return `(func (export "run")
    ${int32Parameters('source sourceStride target targetStride numBlocks first weights numOutputs weightBytes initial shift')}
    (local $block i32) (local $blockSource i32) (local $from i32) (local $to i32) (local $weight i32) (local $end i32)
    (local $high v128) (local $low v128) (local $pair v128) (local $bytes v128)
    ${fourTimes((k) => `(local $high${k} v128) (local $low${k} v128)`)}
    (loop $outputs
      (local.set $blockSource (i32.add ${get('source')} (i32.mul (i32.load ${get('first')}) ${steps[0]})))
      (local.set $to ${get('target')})
      (local.set $end (i32.add ${get('weights')} ${get('weightBytes')}))
      (local.set $block ${get('numBlocks')})
      (loop $blocks
        ${fourTimes((k) => `(local.set $high${k} (v128.const i32x4 0 0 0 0)) (local.set $low${k} (i32x4.splat ${get('initial')}))`)}
        (local.set $from ${get('blockSource')})
        (local.set $weight ${get('weights')})
        (loop $pairs
          (local.set $low (v128.load32_splat ${get('weight')}))
          (local.set $high (v128.load32_splat offset=4 ${get('weight')}))
          ${fourTimes((k) => `(local.set $pair ${load(k)}) ${addProducts('low', k)} ${isWide ? addProducts('high', k) : ''}`)}
          (drop ${advance('from', `(i32.shl ${steps[0]} (i32.const 1))`)})
          (br_if $pairs (i32.lt_u ${advance('weight', '(i32.const 8)')} ${get('end')})))
        ${fourTimes((k) => `(local.set $low${k} (i32x4.shr_s ${sum(k)} ${get('shift')}))`)}
        ;; The sums are 128 too low, which flipping each byte's highest bit undoes.
        (local.set $bytes (v128.xor ${pack('s', (k) => get(`low${k}`))} (i8x16.splat (i32.const 128))))
        ${store}
        (drop ${advance('blockSource', blockSteps[0])})
        (drop ${advance('to', blockSteps[1])})
        (br_if $blocks ${advance('block', '(i32.const -1)')}))
      (local.set $weights ${get('end')})
      (drop ${advance('first', '(i32.const 4)')})
      (drop ${advance('target', steps[1])})
      (br_if $outputs ${advance('numOutputs', '(i32.const -1)')})))`;
}

const rowsBelow = (address: string, stride: string, numRows: number): string =>
  `(i32.add ${get(address)} (i32.mul ${get(stride)} (i32.const ${numRows})))`;

const HEIGHT: FilterAxis = {
  steps: [get('sourceStride'), get('targetStride')],
  blockSteps: ['(i32.const 16)', '(i32.const 16)'],
  load(k) {
    const half = k < 2 ? 0 : 8;
    const interleaved = Array.from({ length: 8 }, (_, i) => `${half + i} ${half + i + 16}`).join(' ');
    const rows = `(v128.load ${get('from')}) (v128.load ${rowsBelow('from', 'sourceStride', 1)})`;
    return `(i16x8.extend_${k % 2 === 0 ? 'low' : 'high'}_i8x16_u (i8x16.shuffle ${interleaved} ${rows}))`;
  },
  store: `(v128.store ${get('to')} ${get('bytes')})`,
};

const width = (channels: number): FilterAxis => ({
  steps: [`(i32.const ${channels})`, `(i32.const ${channels})`],
  blockSteps: [`(i32.shl ${get('sourceStride')} (i32.const 2))`, `(i32.shl ${get('targetStride')} (i32.const 2))`],
  load: (k) => loadPair(rowsBelow('from', 'sourceStride', k), channels),
  store: fourTimes((k) => {
    const operands = `${rowsBelow('to', 'targetStride', k)} ${get('bytes')}`;
    return channels === 1
      ? `(v128.store8_lane ${4 * k} ${operands})`
      : `(v128.store16_lane ${2 * k} ${operands}) (v128.store8_lane offset=2 ${4 * k + 2} ${operands})`;
  }),
});

/** Computes one row from the rows `$upper` and `$lower`. `$offsets` and `$fractions` point to one int32 for each column. */
function bilinear(channels: number): string {
  // Each lane holds the int16 weights of one column's left and right pixel.
  const weights = (row: string): string => `
    (local.set $row (i32x4.splat ${get(`${row}Weight`)}))
    (local.set $right (i32x4.shr_u (i32x4.dot_i16x8_s ${get('row')} (v128.load ${get('fractions')})) (i32.const 12)))
    (local.set $${row}Weights (v128.or (i32x4.sub ${get('row')} ${get('right')}) (i32x4.shl ${get('right')} (i32.const 16))))`;
  const across = (row: string, k: number): string => {
    const lane = Array.from({ length: 16 }, (_, i) => 4 * k + (i % 4));
    const pair = loadPair(`(i32.add ${get(row)} (i32.load offset=${4 * k} ${get('offsets')}))`, channels);
    return `(i32x4.dot_i16x8_s ${pair} ${swizzle(get(`${row}Weights`), lane)})`;
  };
  const pixel = (k: number): string =>
    `(i32x4.shr_u (i32x4.add (i32x4.add ${across('upper', k)} ${across('lower', k)}) (i32x4.splat (i32.const 2048))) (i32.const 12))`;
  const withoutGaps = Array.from({ length: 4 * channels }, (_, i) => 4 * Math.floor(i / channels) + (i % channels));
  return `(func (export "run")
    ${int32Parameters('upper upperWeight lower lowerWeight offsets fractions to end')}
    (local $row v128) (local $right v128) (local $upperWeights v128) (local $lowerWeights v128)
    (loop $columns
      ${weights('upper')} ${weights('lower')}
      (v128.store ${get('to')} ${swizzle(pack('u', pixel), withoutGaps)})
      (drop ${advance('offsets', '(i32.const 16)')})
      (drop ${advance('fractions', '(i32.const 16)')})
      (br_if $columns (i32.lt_u ${advance('to', `(i32.const ${4 * channels})`)} ${get('end')}))))`;
}

/** Writes the pixels before `$from` to `$to` in reverse order. It may read 16 bytes before the row. */
function mirror(channels: number): string {
  const numBytes = channels * Math.floor(16 / channels);
  const reversed = Array.from(
    { length: numBytes },
    (_, i) => 16 - channels * (Math.floor(i / channels) + 1) + (i % channels),
  );
  return `(func (export "run") ${int32Parameters('from to end')}
    (loop $blocks
      (v128.store ${get('to')} ${swizzle(`(v128.load (i32.sub ${get('from')} (i32.const 16)))`, reversed)})
      (drop ${advance('from', `(i32.const -${numBytes})`)})
      (br_if $blocks (i32.lt_u ${advance('to', `(i32.const ${numBytes})`)} ${get('end')}))))`;
}

export type KernelName = 'height' | 'wideHeight' | 'width' | 'wideWidth' | 'bilinear' | 'mirror';

const KERNELS: Readonly<Record<KernelName, (channels: number) => string>> = {
  height: () => filter(HEIGHT, /* isWide */ false),
  wideHeight: () => filter(HEIGHT, /* isWide */ true),
  width: (channels) => filter(width(channels), /* isWide */ false),
  wideWidth: (channels) => filter(width(channels), /* isWide */ true),
  bilinear,
  mirror,
};

/** Returns a module that imports `env.memory` and exports the kernel as `run`. */
export function kernelText(name: KernelName, channels: 1 | 3): string {
  return `(module (import "env" "memory" (memory 1)) ${KERNELS[name](channels)})`;
}
