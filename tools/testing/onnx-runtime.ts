import * as ort from 'onnxruntime-web';

/** Runs an exported model in ONNX Runtime on images [B, H, W, C], and returns its embeddings [B, D]. */
export async function embedWithOnnxRuntime(
  model: Uint8Array,
  images: Float32Array,
  [h, w, c]: readonly [number, number, number],
  output?: 'first',
): Promise<{ readonly shape: readonly number[]; readonly values: Float32Array }> {
  ort.env.wasm.numThreads = 1;
  ort.env.logLevel = 'error';
  const channelsFirst = Float32Array.from(images, (_, i) => {
    const [x, y, channel, image] = [i % w, Math.floor(i / w) % h, Math.floor(i / (w * h)) % c, Math.floor(i / (w * h * c))]; // prettier-ignore
    return images[((image * h + y) * w + x) * c + channel] as number;
  });
  const session = await ort.InferenceSession.create(model);
  try {
    const given = new ort.Tensor('float32', channelsFirst, [images.length / (h * w * c), c, h, w]);
    const { dims, data } = (await session.run({ images: given }))[
      output === 'first' ? (session.outputNames[0] ?? '') : 'embeddings'
    ] as ort.Tensor;
    return { shape: dims, values: data as Float32Array };
  } finally {
    await session.release();
  }
}
