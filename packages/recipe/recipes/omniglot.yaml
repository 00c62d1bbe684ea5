# yaml-language-server: $schema=../recipe.schema.json
name: omniglot
description: Retrieval of handwritten characters of alphabets never seen in training; --data=images_background.zip as Omniglot comes.
# Both forms of Circle loss, with the paper's gamma and margin for retrieval and its margin for class weights (section 4.1); batch and
# optimiser are the quick start's. The class weights beside the pair-level loss, the rotation and the scaling were
# chosen in short runs.
model:
  backbone: iresnet
  depth: 18
  width: 0.25
  inputShape: [32, 32, 1]
  embeddingDimension: 128
losses:
  - { kind: pair-circle, gamma: 80, margin: 0.4 }
  - { kind: class-circle, gamma: 64, margin: 0.25 }
data:
  unseenEvery: 5 # every fifth of the 30 alphabets: 6 with 233 characters
  unseenBy: folder
  quarterTurns: true # a character on its side is another one: 2,924 classes to train for 731
  augmentation: { rotation: 15, scale: 0.15, cropPadding: 3, cropFill: 255 } # on white; its mirror image is another character
  sampler: { P: 32, K: 4 }
batch:
  global: 128
optimizer:
  kind: sgd
  learningRate: 0.1
  momentum: 0.9
  nesterov: true
  weightDecay: 5.0e-4
  clipNorm: 5
schedule:
  kind: cosine
  warmupEpochs: 1
epochs: 4
precision: fp32 # in which the scores of docs/train/paper.md were measured
