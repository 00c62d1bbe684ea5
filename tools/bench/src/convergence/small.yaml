name: emoji-small
description: A small IResNet10, trained with Circle loss on 32×32 emoji
# A run takes about two minutes, so many seeds can be compared.
model:
  { backbone: iresnet, depth: 10, width: 0.125, inputShape: [32, 32, 3], embeddingDimension: 128, embeddingBias: 1 }
losses:
  - { kind: pair-circle, gamma: 80, margin: 0.4 }
data:
  source: emoji
  unseenEvery: 2
  augmentation: { cropPadding: 1, cropFill: 255, flip: 0.5, grey: 0.3 }
  sampler: { P: 32, K: 4 }
batch: { global: 128, microBatchSize: 64, keepActivations: true, spreadClasses: true }
optimizer: { kind: sgd, learningRate: 0.1, momentum: 0.9, nesterov: true, weightDecay: 5.0e-4, clipNorm: 5 }
schedule: { kind: cosine, warmupSteps: 30 }
epochs: 9
validation: { everySteps: 100, bestCheckpoint: false }
precision: fp32
