// A backbone that compiles in seconds. Its first two layers fill a gradient bucket each, with a batch norm between them.
import { defineBackbone, nn } from 'circlet';

export default defineBackbone({
  name: 'three-layers',
  build: ({ embeddingDimension }) =>
    nn.sequential(
      nn.flatten(),
      nn.linear(256, 100),
      nn.batchNorm(100),
      nn.linear(100, 180),
      nn.linear(180, embeddingDimension),
    ),
});
