// A linear model and a loss that fail on the numbers of images in the variable BAD_SIZES.
import { defineBackbone, defineLoss, nn, tf } from 'circlet';

const model = defineBackbone({
  name: 'linear',
  build: ({ inputShape: [height, width, channels], embeddingDimension }) =>
    nn.module(
      { flatten: nn.flatten(), fc: nn.linear(height * width * channels, embeddingDimension) },
      (images, { flatten, fc }) => fc(flatten(checked(images))),
    ),
});

const loss = defineLoss({
  name: 'picky',
  level: 'class',
  build:
    () =>
    ({ cosines, targets }) =>
      tf.logSoftmax(checked(cosines)).mul(targets).sum(1).neg(),
});

function checked(rows) {
  const [count] = rows.shape;
  if (process.env.BAD_SIZES?.split(',').includes(String(count))) throw new Error(`it cannot take ${count} images`);
  return rows;
}

export default [model, loss];
