// A data set and an augmentation of your own. Select them with `data: { kind: stripes, transforms: [{ kind: noise }] }`.
import { defineDataset, defineTransform } from 'circlet';

const SIZE = 32;

// These images are drawn on demand. For image files, yield { path, label } and leave `read` out.
export const stripes = defineDataset({
  name: 'stripes',
  options: { classes: 16, imagesPerClass: 16 },
  *open({ options }) {
    for (let label = 0; label < options.classes; label++) {
      for (let index = 0; index < options.imagesPerClass; index++) yield { id: `${label}/${index}`, label };
    }
  },
  // The class decides the direction of the stripes, and the index their phase.
  read(id, { options }) {
    const [label, index] = id.split('/').map(Number);
    const angle = (Math.PI * label) / options.classes;
    const data = Uint8Array.from({ length: SIZE * SIZE }, (_, at) => {
      const position = (at % SIZE) * Math.cos(angle) + Math.floor(at / SIZE) * Math.sin(angle);
      return 128 + 100 * Math.sin(0.7 * position + 2.4 * index);
    });
    return { data, height: SIZE, width: SIZE, channels: 1 };
  },
});

export const noise = defineTransform({
  name: 'noise',
  options: { amplitude: 20 },
  apply: ({ data }, { options: { amplitude }, random }) =>
    Uint8ClampedArray.from(data, (value) => value + random.between(-amplitude, amplitude)),
});
