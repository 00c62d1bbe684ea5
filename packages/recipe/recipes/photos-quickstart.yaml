# yaml-language-server: $schema=../recipe.schema.json
name: photos-quickstart
description: Retrieval of your own photos with a small network, on classes never seen in training.
# `launch --data=PHOTOS` trains this recipe. It has the network and the training of emoji-quickstart, but keeps the
# colours, which tell many products apart. Flips and shifts did best on validation classes of groceries and of faces.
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
  unseenEvery: 2
  augmentation: { cropPadding: 1, flip: 0.5 }
  sampler: { P: 32, K: 4 }
batch:
  global: 128
  keepActivations: true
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
# The run keeps its last model, because the best one would be chosen on the classes that score it.
validation: { everyEpochs: 5, bestCheckpoint: false }
precision: auto
