# yaml-language-server: $schema=../../recipe.schema.json
name: table5-cub-abe
description: Table 5, ABE (512). CUB-200-2011 in the paper, R@1 / 2 / 4 / 8, 60.6 / 71.5 / 79.8 / 87.4.
# Pass ImageNet's weights with --pretrained=bn_inception-239d2248.pth
# That file is at http://data.lip6.fr/cadene/pretrainedmodels/bn_inception-239d2248.pth
# This recipe may fall short of the score above, because it has another network than its authors' GoogLeNet, and its rate and its
# length have not been tuned at full size.
model:
  backbone: abe # ours: on BN-Inception, in the place of GoogLeNet, which is not built here
  inputShape: [224, 224, 3] # borrowed: arXiv:1804.00382, section 4
  embeddingDimension: 512 # paper
  batchNorm: frozen # ours: GoogLeNet has no norms
  pretrainedOn: ImageNet # borrowed: arXiv:1804.00382, section 4
losses:
  - kind: abe # paper
    learners: 8 # borrowed: arXiv:1804.00382, ABE-8, whose scores these are
    margin: 1 # borrowed: arXiv:1804.00382, section 4
    divergenceMargin: 1 # borrowed: arXiv:1804.00382, section 4
    divergenceWeight: 1 # borrowed: arXiv:1804.00382, section 6.3
data:
  resize:
    kernel: pil-bilinear # ours: as for the other rows on BN-Inception
    fit: cover # ours: the shorter side to 224; ABE's paper pads images to 256 × 256 and cuts 224 out
  normalization:
    mean: [128, 117, 104] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py, whose images are BGR
    deviation: [1, 1, 1] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
  augmentation:
    flip: 0.5 # borrowed: arXiv:1804.00382, section 4
    cropPadding: 16 # ours: a shift of the centre square that fills with black, so the image's sides are never seen; the original crops from 256 × 256
  sampler:
    P: 32 # ours: two images of each class; ABE's paper draws 16 positive and 16 negative pairs
    K: 2 # ours: as for P
batch:
  global: 64 # borrowed: arXiv:1804.00382, section 4
optimizer:
  kind: sgd # borrowed: arXiv:1804.00382, section 4
  learningRate: 1.0e-3 # ours: chosen in a miniature, not tuned on this set
  clipNorm: 5 # ours: without it, the divergence loss's first gradients collapse each learner of that miniature to one point
  rateFactors: [{ layer: fc, factor: 10 }, { layer: masks, factor: 10 }] # ours: the new layers learn faster, as in HDC and A-BIER
  momentum: 0.9 # borrowed: arXiv:1804.00382, section 4
  weightDecay: 5.0e-4 # ours: as for the other rows on BN-Inception
schedule:
  kind: cosine # ours: not tuned on this set
epochs: 60 # ours: not tuned on this set
precision: auto # ours: of the hardware; the paper does not say
