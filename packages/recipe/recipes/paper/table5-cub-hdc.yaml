# yaml-language-server: $schema=../../recipe.schema.json
name: table5-cub-hdc
description: Table 5, HDC (384). CUB-200-2011 in the paper, R@1 / 2 / 4 / 8, 53.6 / 65.7 / 77.0 / 85.6.
# Pass ImageNet's weights with --pretrained=bn_inception-239d2248.pth
# That file is at http://data.lip6.fr/cadene/pretrainedmodels/bn_inception-239d2248.pth
# This recipe may fall short of the score above, because its authors chose their rate for GoogLeNet, and not for BN-Inception.
# If it does not learn, try --set=losses.0.negativeWeight=1 --lr=0.001, which a miniature needs (docs/train/paper.md).
model:
  backbone: hdc # ours: on BN-Inception, in the place of GoogLeNet, which is not built here
  inputShape: [224, 224, 3] # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_train_deploy.prototxt
  embeddingDimension: 384 # paper
  batchNorm: frozen # ours: GoogLeNet has no norms
  pretrainedOn: ImageNet # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, README.md
losses:
  - kind: hdc # paper
    hardShares: [1, 0.5, 0.2] # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_train_deploy.prototxt
    margin: 1 # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_train_deploy.prototxt
    negativeWeight: 10 # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, README.md
data:
  resize:
    kernel: pil-bilinear # ours: as for the other rows on BN-Inception
    fit: cover # ours: the shorter side to 224; its program cuts 224 out of 256 × 256
  normalization:
    mean: [128, 117, 104] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py, whose images are BGR
    deviation: [1, 1, 1] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
  augmentation:
    flip: 0 # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_train_deploy.prototxt
    cropPadding: 16 # ours: a shift of the centre square that fills with black, so the image's sides are never seen; the original crops from 256 × 256
  sampler:
    P: 12 # ours: for a batch of 96; its program draws 10 images of 10 classes
    K: 8 # ours: as for P
batch:
  global: 96 # ours: the nearest below its program's 100 that eight workers can share
optimizer:
  kind: sgd # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_solver.prototxt
  learningRate: 1.0e-4 # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_solver.prototxt; its biases have twice that
  rateFactors: [{ layer: fc, factor: 10 }] # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_train_deploy.prototxt
  momentum: 0.9 # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_solver.prototxt
  weightDecay: 2.0e-4 # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_solver.prototxt
schedule:
  kind: constant # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_solver.prototxt, whose first step would come after its end
epochs: 1023 # borrowed: PkuRainBow/Hard-Aware-Deeply-Cascaded-Embedding_release, HDC_solver.prototxt: 60,000 iterations of 100, of 5,864 images
precision: auto # ours: of the hardware; the paper does not say
