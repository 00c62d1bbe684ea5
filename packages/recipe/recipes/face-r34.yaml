# yaml-language-server: $schema=../recipe.schema.json
name: face-r34
description: Faces with IResNet34 and class-level Circle loss, as in Tables 1 to 3 of the paper.
model:
  backbone: iresnet # paper: ResNet34; the IR variant is inferred from its ArcFace baseline
  depth: 34 # paper
  inputShape: [112, 112, 3] # paper
  embeddingDimension: 512 # paper
  zeroInitResidual: true # ours: the network starts as a shallow one, which learns from the first steps
losses:
  - { kind: class-circle, gamma: 256, margin: 0.25 } # paper
# The authors' cleaned MS-Celeb-1M was never published, so no run can repeat their figures exactly.
data:
  unseenEvery: 0 # all identities are trained: the sets to score with (LFW, IJB, MegaFace) show others
  normalization: { mean: [127.5], deviation: [127.5] } # paper: pixels scaled to [-1, 1]
  augmentation: { flip: 0.5 } # paper: horizontal flip only
batch:
  global: 512 # borrowed: insightface, recognition/arcface_mxnet (4 x 128); the paper does not say
# The paper omits most of these values, so they mix insightface's two trainers. As in arcface_torch there is no dropout,
# where arcface_mxnet drops 0.4. Only weights and class weights decay, where arcface_torch decays every parameter.
optimizer:
  kind: sgd # borrowed: insightface, recognition/arcface_mxnet/sample_config.py
  learningRate: 0.1 # paper
  momentum: 0.9 # borrowed: insightface
  weightDecay: 5.0e-4 # borrowed: insightface
  clipNorm: 5 # borrowed: insightface, recognition/arcface_torch; arcface_mxnet does not clip
  clipHead: true # ours: unclipped, the first gradients make the class weights so long that they hardly turn
  headDecayFloor: 0.005 # ours: it keeps the rows of rare classes from vanishing (tools/bench/README.md, "Rare classes")
schedule:
  kind: step
  milestones: [0.5, 0.7, 0.9] # paper
  factor: 0.1 # paper
  warmupSteps: 200 # ours: the paper names no warm-up (docs/benchmarks.md, "face-r100 in miniature")
# Epochs grow with the data: 26 are 296k steps on MS1MV2, where --epochs=16 gives the paper's 182k.
epochs: 26 # the paper's 182k iterations of 512 are 25.9 epochs of its 3.6 million images
precision: auto
