import type { Pixels } from '@circlet/pixels';
import { EmbedderImageError } from '../errors.ts';
import { type EmbedderImage, imagePixels } from '../image-pixels.ts';
import { type ShownPixels, shownPixels } from '../shown-pixels.ts';
import { camera } from '@circlet/api-page/camera';
import { type Crop, cropPixels, centerCrop, NO_CROP } from './crop.ts';
import { element } from '@circlet/api-page/element';

export interface ImageSideOptions {
  /** The width of the network's input divided by its height. */
  readonly aspect: number;
  /** Returns the image's embedding, and as `seen` the resized pixels that the network received. */
  embed(image: EmbedderImage): Promise<{ readonly seen: ShownPixels; readonly embedding: Float32Array }>;
  /** Is called whenever the embedding has changed. */
  changed(): void;
}

export interface ImageSide {
  embedding(): Float32Array | null;
}

/** Controls one image panel of a page that compares two images. `side` is the prefix of its elements' ids. */
export function imageSide(side: string, { aspect, embed, changed }: ImageSideOptions): ImageSide {
  const cropControls = element(`${side}-cut`, HTMLFieldSetElement);
  const sliders = (['zoom', 'x', 'y'] as const).map(
    (name) => [name, element(`${side}-${name}`, HTMLInputElement)] as const,
  );
  const problem = element(`${side}-problem`, HTMLParagraphElement);
  let pixels: Pixels | null = null;
  let crop: Crop = NO_CROP;
  let embedding: Float32Array | null = null;
  /** Numbers the embedding requests, so that the result of an outdated one is dropped. */
  let latestRequest = 0;

  async function embedAndDraw(): Promise<void> {
    if (pixels === null) return;
    const request = ++latestRequest;
    const { width, height, values: data } = cropPixels(pixels, crop);
    const result = await embed({ width, height, data });
    if (request !== latestRequest) return;
    draw(element(`${side}-seen`, HTMLCanvasElement), result.seen);
    draw(element(`${side}-picture`, HTMLCanvasElement), shownPixels({ width, height, channels: 3, values: data }));
    embedding = result.embedding;
    changed();
  }

  function loadImage(image: EmbedderImage, name: string, prepare: (decoded: Pixels) => Pixels): void {
    problem.textContent = '';
    imagePixels(image, /* index for error messages */ 0)
      .then(async (decoded) => {
        pixels = prepare(decoded);
        crop = NO_CROP;
        for (const [key, slider] of sliders) slider.value = String(NO_CROP[key]);
        element(`${side}-picture`, HTMLCanvasElement).setAttribute('aria-label', name);
        element(`${side}-shown`, HTMLElement).hidden = false;
        cropControls.hidden = false;
        await embedAndDraw();
      })
      .catch((error: Error) => failed(error instanceof EmbedderImageError ? error.problem : error.message));
  }

  function failed(reason: string): void {
    problem.textContent = reason;
  }

  function updateCrop(next: Partial<Crop>): void {
    crop = { ...crop, ...next };
    embedAndDraw().catch((error: unknown) => failed((error as Error).message));
  }

  const file = element(`${side}-file`, HTMLInputElement);
  file.addEventListener('change', () => {
    const chosen = file.files?.[0];
    if (chosen !== undefined) loadImage(chosen, chosen.name, (decoded) => decoded);
  });
  const card = element(side, HTMLElement);
  card.addEventListener('dragover', (event) => event.preventDefault());
  card.addEventListener('drop', (event) => {
    event.preventDefault();
    const dropped = event.dataTransfer?.files[0];
    if (dropped !== undefined) loadImage(dropped, dropped.name, (decoded) => decoded);
  });
  camera(side, {
    taken: (frame) => loadImage(frame, 'picture of the camera', (decoded) => centerCrop(decoded, aspect)),
    failed,
  });
  element(`${side}-video`, HTMLVideoElement).style.setProperty('aspect-ratio', String(aspect));
  for (const [key, slider] of sliders)
    slider.addEventListener('input', () => updateCrop({ [key]: Number(slider.value) }));
  element(`${side}-turn`, HTMLButtonElement).addEventListener('click', () =>
    updateCrop({ turns: (crop.turns + 1) % 4 }),
  );
  return { embedding: () => embedding };
}

function draw(canvas: HTMLCanvasElement, { width, height, data }: ShownPixels): void {
  Object.assign(canvas, { width, height });
  canvas.getContext('2d')?.putImageData(new ImageData(data, width, height), 0, 0);
}
