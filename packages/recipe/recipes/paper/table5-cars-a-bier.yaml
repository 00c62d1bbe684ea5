# yaml-language-server: $schema=../../recipe.schema.json
name: table5-cars-a-bier
description: Table 5, A-BIER (512). Cars196 in the paper, R@1 / 2 / 4 / 8, 82.0 / 89.0 / 93.2 / 96.1.
# Pass ImageNet's weights with --pretrained=bn_inception-239d2248.pth
# That file is at http://data.lip6.fr/cadene/pretrainedmodels/bn_inception-239d2248.pth
# This recipe may not reach the score above, because its settings were published for GoogLeNet, and it has another network.
model:
  backbone: bier # ours: on BN-Inception, in the place of GoogLeNet, which is not built here
  inputShape: [224, 224, 3] # borrowed: mop/bier, train_bier.py
  embeddingDimension: 512 # paper
  batchNorm: frozen # ours: GoogLeNet has no norms
  pretrainedOn: ImageNet # borrowed: mop/bier, Readme.md
  diversityWeight: 5.0e-5 # borrowed: mop/bier, run.sh, which is for Stanford Online Products
losses:
  - kind: bier # paper
    learners: [3, 5, 8] # borrowed: mop/bier, train_bier.py: 96, 160 and 256 dimensions
    scale: 2 # borrowed: mop/bier, train_bier.py
    threshold: 0.5 # borrowed: mop/bier, train_bier.py
    negativeCost: 25 # borrowed: mop/bier, train_bier.py
    shrinkage: 0.06 # borrowed: mop/bier, train_bier.py
data:
  resize:
    kernel: pil-bilinear # ours: as for the other rows on BN-Inception
    fit: cover # ours: the shorter side to 224; its program cuts 224 out of 256 × 256
  normalization:
    mean: [128, 117, 104] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py, whose images are BGR
    deviation: [1, 1, 1] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
  augmentation:
    flip: 0.5 # borrowed: mop/bier, dataset.py
    cropPadding: 16 # ours: a shift of the centre square that fills with black, so the image's sides are never seen; the original crops from 256 × 256
  sampler:
    P: 16 # ours: its program has no settings for this set
    K: 8 # ours: as for P
batch:
  global: 128 # borrowed: mop/bier, run.sh, which is for Stanford Online Products
optimizer:
  kind: adam # borrowed: mop/bier, train_bier.py
  learningRate: 1.0e-5 # borrowed: mop/bier, train_bier.py
  rateFactors: [{ layer: fc, factor: 10 }] # borrowed: mop/bier, train_bier.py
  weightDecay: 4.0e-4 # borrowed: mop/bier, train_bier.py: the gradient of its 2e-4 Σ w²
schedule:
  kind: constant # borrowed: mop/bier, train_bier.py
epochs: 318 # borrowed: mop/bier, train_bier.py: 20,000 iterations of 128, of 8,054 images
precision: auto # ours: of the hardware; the paper does not say
