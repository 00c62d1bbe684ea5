name: emoji-r100
description: A narrow IResNet100, trained with Circle loss on 32×32 emoji
model:
  backbone: iresnet
  depth: 100
  width: 0.25
  inputShape: [32, 32, 3]
  embeddingDimension: 512
  zeroInitResidual: true
  embeddingBias: 1
losses:
  - { kind: pair-circle, gamma: 80, margin: 0.4 }
data:
  source: emoji
  unseenEvery: 2
  augmentation: { cropPadding: 1, cropFill: 255, flip: 0.5, grey: 0.3 }
  sampler: { P: 32, K: 4 }
# Batch norm sees one micro-batch of 64 images in every run, whatever the number of workers.
batch: { global: 128, microBatchSize: 64, keepActivations: true, spreadClasses: true }
optimizer: { kind: sgd, learningRate: 0.1, momentum: 0.9, nesterov: true, weightDecay: 5.0e-4, clipNorm: 5 }
schedule: { kind: cosine, warmupSteps: 30 }
epochs: 20
validation: { everySteps: 64, bestCheckpoint: false }
precision: fp32
