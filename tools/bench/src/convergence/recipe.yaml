name: emoji-r100
description: A narrow IResNet100, trained with Circle loss on 32×32 emoji
model: { backbone: iresnet, depth: 100, width: 0.125, inputShape: [32, 32, 3], embeddingDimension: 128 }
# The quick start's recipe has gamma 80. This gamma was chosen on a quarter of the training classes.
losses:
  - { kind: pair-circle, gamma: 24, margin: 0.4 }
data:
  source: emoji
  unseenEvery: 2
  augmentation: { cropPadding: 3, cropFill: 255, grey: 0.3 }
  sampler: { P: 32, K: 4 }
# Batch norm sees one micro-batch of 32 images in every run, whatever the number of workers.
batch: { global: 128, microBatchSize: 32, keepActivations: true }
optimizer:
  kind: sgd
  learningRate: 0.1
  momentum: 0.9
  nesterov: true
  weightDecay: 5.0e-4
  clipNorm: 5
  # Circle loss with this margin first pulls all cosines towards 0.5. The last batch norm centres the embeddings, so only
  # its bias can do that. A deep network's large first gradients are clipped, which leaves that bias too slow.
  rateFactors: [{ layer: features, factor: 30 }]
schedule: { kind: cosine, warmupSteps: 10 }
epochs: 16
validation: { everySteps: 64, bestCheckpoint: false }
precision: fp32
