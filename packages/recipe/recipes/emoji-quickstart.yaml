# yaml-language-server: $schema=../recipe.schema.json
name: emoji-quickstart
description: Retrieval of emoji drawn by seven vendors, on classes never seen in training; a few minutes on two cores.
# Pair-level Circle loss with the paper's gamma and margin for retrieval (section 4.1). The network, the batch and the
# rest were chosen on a quarter of the training classes, so that two cores reach a good score within minutes.
model:
  backbone: iresnet
  depth: 10
  width: 0.25
  inputShape: [32, 32, 3]
  embeddingDimension: 512
  embeddingBias: 1
losses:
  - { kind: pair-circle, gamma: 80, margin: 0.4 }
data:
  source: emoji
  unseenEvery: 2
  augmentation: { cropPadding: 1, flip: 0.5, grey: 0.5 }
  sampler: { P: 32, K: 4 }
batch:
  global: 128
  keepActivations: true # whoever trains on alone has memory for both shards
optimizer:
  kind: sgd
  learningRate: 0.1
  momentum: 0.9
  nesterov: true
  weightDecay: 5.0e-4
  clipNorm: 5
schedule:
  kind: polynomial
  power: 1
  warmupEpochs: 1
epochs: 15
# So that one sees it learn. The model is that of the last step: the best of some would be chosen by the classes that score it.
validation: { everyEpochs: 5, bestCheckpoint: false }
precision: auto
