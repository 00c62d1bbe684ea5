# yaml-language-server: $schema=../../recipe.schema.json
name: table3-ijbc-r34-circle
description: Table 3, ResNet34, Circle loss. IJB-C in the paper, TAR at FAR 1e-3 / 1e-4 / 1e-5, 96.04 / 93.44 / 86.78.
model:
  backbone: iresnet # paper: a residual network; that it is the IR kind is inferred from its ArcFace baseline
  depth: 34 # paper
  inputShape: [112, 112, 3] # paper
  embeddingDimension: 512 # paper
  zeroInitResidual: true # ours: the network starts as a shallow one, which learns from the first steps
losses:
  - kind: class-circle # paper
    gamma: 256 # paper
    margin: 0.25 # paper
# The authors' cleaned MS-Celeb-1M was never published, so no run can repeat their figures exactly.
data:
  unseenEvery: 0 # paper: all 79.9K identities are trained, the test sets show others
  resize:
    kernel: pil-bilinear # ours: aligned faces have this size already; others are resized as torchvision does
  normalization:
    mean: [127.5] # paper: pixels scaled to [-1, 1]
    deviation: [127.5] # paper: pixels scaled to [-1, 1]
  augmentation:
    flip: 0.5 # paper: horizontal flip only
  sampler: shuffled # borrowed: deepinsight/insightface, recognition/arcface_torch
batch:
  global: 512 # borrowed: deepinsight/insightface, recognition/arcface_mxnet/README.md (4 GPUs of 128)
# The paper omits most of these values, so they mix insightface's two trainers. As in arcface_torch there is no dropout,
# where arcface_mxnet drops 0.4. Only weights and class weights decay, where arcface_torch decays every parameter.
optimizer:
  kind: sgd # borrowed: deepinsight/insightface, recognition/arcface_mxnet/sample_config.py
  learningRate: 0.1 # paper
  momentum: 0.9 # borrowed: deepinsight/insightface, recognition/arcface_mxnet/sample_config.py
  weightDecay: 5.0e-4 # borrowed: deepinsight/insightface, recognition/arcface_mxnet/sample_config.py
  clipNorm: 5 # borrowed: deepinsight/insightface, recognition/arcface_torch; arcface_mxnet does not clip
  clipHead: true # ours: unclipped, the first gradients make the class weights so long that they hardly turn
  headDecayFloor: 0.005 # ours: it keeps the rows of rare classes from vanishing (tools/bench/README.md, "Rare classes")
schedule:
  kind: step # paper
  milestones: [0.5, 0.7, 0.9] # paper
  factor: 0.1 # paper
  warmupSteps: 200 # ours: the paper names no warm-up (docs/benchmarks.md, "face-r100 in miniature")
# Epochs grow with the data: 26 are 296k steps on MS1MV2, where --epochs=16 gives the paper's 182k.
epochs: 26 # paper: 182k iterations, which of 512 are 25.9 epochs of its 3.6 million images
precision: auto # ours: of the hardware; the paper does not say
