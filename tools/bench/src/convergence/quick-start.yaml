name: emoji-quickstart
description: The quick start's IResNet10, trained with Circle loss on 32×32 emoji
# This is the quick start in fp32, with its defaults and its steps spelled out for the DDP program.
model: { backbone: iresnet, depth: 10, width: 0.25, inputShape: [32, 32, 3], embeddingDimension: 512, embeddingBias: 1 }
losses:
  - { kind: pair-circle, gamma: 80, margin: 0.4 }
data:
  source: emoji
  unseenEvery: 2
  augmentation: { cropPadding: 1, cropFill: 255, flip: 0.5, grey: 0.5 }
  sampler: { P: 32, K: 4 }
batch: { global: 128, microBatchSize: 64, keepActivations: true, spreadClasses: true }
optimizer: { kind: sgd, learningRate: 0.1, momentum: 0.9, nesterov: true, weightDecay: 5.0e-4, clipNorm: 5 }
schedule: { kind: polynomial, power: 1, warmupSteps: 31 }
epochs: 15
validation: { everySteps: 155, bestCheckpoint: false }
precision: fp32
