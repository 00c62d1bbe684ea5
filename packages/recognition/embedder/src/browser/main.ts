import { formatErrorRates } from '@circlet/common/threshold';
import '@tensorflow/tfjs-backend-cpu';
import '@tensorflow/tfjs-backend-webgl';
import { env, type io, setBackend } from '@tensorflow/tfjs-core';
import { loadEmbedder } from '../load-embedder.ts';
import { similarity } from '../similarity.ts';
import { element } from '@circlet/api-page/element';
import { imageSide } from './image-side.ts';

const status = element('status', HTMLParagraphElement);

/** Starts the page that compares two images. Embeddings are queued, because two at once would only be slower. */
async function start(): Promise<void> {
  const backend = await chooseBackend();
  const embedder = await loadEmbedder(embeddedModel());
  const [height, width] = embedder.inputShape;
  let waiting: Promise<unknown> = Promise.resolve();
  const embed = (image: Parameters<typeof embedder.seen>[0]) => {
    const work = waiting.then(async () => {
      const seen = await embedder.seen(image);
      const [embedding] = await embedder.embed([image]);
      return { seen, embedding: embedding as Float32Array };
    });
    waiting = work.catch(() => undefined);
    return work;
  };
  const imagePanels = ['first', 'second'].map((name) =>
    imageSide(name, { aspect: width / height, embed, changed: compare }),
  );

  function compare(): void {
    const [one, other] = imagePanels.map(({ embedding }) => embedding());
    const isKnown = one != null && other != null;
    element('result', HTMLElement).hidden = !isKnown;
    element('hint', HTMLElement).hidden = isKnown;
    if (!isKnown) return;
    const cosine = similarity(one, other);
    const shown = element('cosine', HTMLDataElement);
    shown.value = String(cosine);
    shown.textContent = cosine.toFixed(3).replace('-', '−');
    element('scale', HTMLMeterElement).value = cosine;
    const { threshold } = embedder;
    if (threshold === null) return;
    element('verdict', HTMLElement).textContent =
      `${cosine >= threshold.value ? 'Same' : 'Different'}: the threshold is ${threshold.value} ` +
      `(${formatErrorRates(threshold)}). ${threshold.warnings.join(' ')}`;
  }

  element('about-input', HTMLElement).textContent = embedder.inputShape.join(' × ');
  element('about-dimension', HTMLElement).textContent = String(embedder.dimension);
  element('about-backend', HTMLElement).textContent = backend;
  element('about-recipe', HTMLElement).textContent = embedder.recipe;
  status.textContent = embedder.expectsAlignedFaces
    ? 'Ready. The model expects aligned faces, and this page does not find or align them.'
    : 'Ready.';
  document.body.dataset['state'] = 'ready';
}

start().catch((error: unknown) => {
  status.textContent = `This page does not work here: ${(error as Error).message}`;
  document.body.dataset['state'] = 'failed';
});

/** Selects tfjs's WebGL backend, or its CPU backend if that fails. Returns a description for the page. */
async function chooseBackend(): Promise<string> {
  env().set('PROD', true); // This silences tfjs's advice in the console.
  const isWebgl = await setBackend('webgl').catch(() => false);
  if (!isWebgl) {
    await setBackend('cpu');
    return 'the CPU, slowly: this browser has no WebGL';
  }
  const isFloat32 = env().getBool('WEBGL_RENDER_FLOAT32_ENABLED');
  return isFloat32 ? 'the graphics card (WebGL)' : 'the graphics card (WebGL), in half precision: less exact';
}

/** Returns a tfjs IO handler for the model inlined in the page. Loading frees the base64 weights from the DOM. */
function embeddedModel(): io.IOHandler {
  return {
    load() {
      const { textContent } = document.getElementById('model') as HTMLElement;
      const model = JSON.parse(textContent) as Omit<io.ModelArtifacts, 'weightData'>;
      const parts = [...document.querySelectorAll('script.weights')].map((part) => {
        const bytes = Uint8Array.from(atob(part.textContent), (character) => character.charCodeAt(0));
        part.remove();
        return bytes;
      });
      const weights = new Uint8Array(parts.reduce((total, { length }) => total + length, 0));
      let offset = 0;
      for (const part of parts) {
        weights.set(part, offset);
        offset += part.length;
      }
      return Promise.resolve({ ...model, weightData: weights.buffer });
    },
  };
}
