// A backbone of your own: a small residual network. Select it with `model: { backbone: small-resnet }`.
import { defineBackbone, nn, z } from 'circlet';

const convNorm = (inChannels, outChannels, stride = 1) =>
  nn.sequential(nn.conv2d({ inChannels, outChannels, kernelSize: 3, stride, bias: false }), nn.batchNorm(outChannels));

const stage = (inChannels, channels) =>
  nn.sequential(
    convNorm(inChannels, channels, 2),
    nn.relu(),
    nn.residual(nn.sequential(convNorm(channels, channels), nn.relu(), convNorm(channels, channels))),
    nn.relu(),
  );

export default defineBackbone({
  name: 'small-resnet',
  options: {
    channels: z.int().positive().default(16),
    dropout: z.number().min(0).lt(1).default(0.1),
  },
  build({ inputShape, embeddingDimension, options: { channels, dropout } }) {
    const children = {
      trunk: nn.sequential(stage(inputShape[2], channels), stage(channels, 2 * channels)),
      pool: nn.globalPool(),
      drop: nn.dropout(dropout),
      fc: nn.linear(2 * channels, embeddingDimension),
    };
    return nn.module(children, (images, { trunk, pool, drop, fc }) => fc(drop(pool(trunk(images)))));
  },
});
