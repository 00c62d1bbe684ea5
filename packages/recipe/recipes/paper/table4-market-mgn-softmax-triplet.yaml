# yaml-language-server: $schema=../../recipe.schema.json
name: table4-market-mgn-softmax-triplet
description: Table 4, MGN (softmax + triplet). Market-1501 in the paper, R-1 / mAP, 95.7 / 86.9.
model:
  backbone: mgn # paper: MGN; necks are those of JDAI-CV/fast-reid
  depth: 50 # borrowed: seathiefwang/MGN-pytorch, model/mgn.py
  inputShape: [384, 128, 3] # borrowed: seathiefwang/MGN-pytorch, option.py
  embeddingDimension: 2048 # borrowed: seathiefwang/MGN-pytorch, option.py: eight parts of 256
  batchNorm: synchronised # ours: statistics of the whole batch, whatever the number of workers
  initialWeights: hf://timm/resnet50.tv_in1k # borrowed: pytorch/vision, IMAGENET1K_V1; timm's a1 weights probably need a higher rate
  pretrainedOn: ImageNet # borrowed: seathiefwang/MGN-pytorch, model/mgn.py
losses:
  - kind: softmax # paper
    parts: { of: 8 } # borrowed: seathiefwang/MGN-pytorch, loss/__init__.py: a classifier for each part, and the mean of their losses
  - kind: triplet # paper
    weight: 2 # borrowed: seathiefwang/MGN-pytorch, demo.sh
    margin: 1.2 # borrowed: seathiefwang/MGN-pytorch, demo.sh
    normalize: false # borrowed: seathiefwang/MGN-pytorch, loss/triplet.py
    parts: { of: 8, first: 3 } # borrowed: seathiefwang/MGN-pytorch, loss/__init__.py: the whole body, of each branch
data:
  resize:
    kernel: pil-bicubic # borrowed: seathiefwang/MGN-pytorch, data/__init__.py
    fit: fill # borrowed: seathiefwang/MGN-pytorch, data/__init__.py
  normalization:
    mean: [123.675, 116.28, 103.53] # borrowed: seathiefwang/MGN-pytorch, data/__init__.py
    deviation: [58.395, 57.12, 57.375] # borrowed: seathiefwang/MGN-pytorch, data/__init__.py
  augmentation:
    flip: 0.5 # borrowed: seathiefwang/MGN-pytorch, data/__init__.py
    erase: 0.5 # borrowed: seathiefwang/MGN-pytorch, option.py
  sampler:
    P: 16 # borrowed: seathiefwang/MGN-pytorch, option.py
    K: 4 # borrowed: seathiefwang/MGN-pytorch, option.py
batch:
  global: 64 # borrowed: seathiefwang/MGN-pytorch, option.py
optimizer:
  kind: adam # borrowed: seathiefwang/MGN-pytorch, demo.sh
  learningRate: 2.0e-4 # borrowed: seathiefwang/MGN-pytorch, demo.sh
  weightDecay: 5.0e-4 # borrowed: seathiefwang/MGN-pytorch, option.py
  decayed: [weight, bias, norm-scale, norm-offset, head] # borrowed: seathiefwang/MGN-pytorch, utils/utility.py
schedule:
  kind: step # borrowed: seathiefwang/MGN-pytorch, demo.sh
  milestones: [0.833, 0.967] # borrowed: seathiefwang/MGN-pytorch, demo.sh, epochs 250 and 290 of 300
  factor: 0.1 # borrowed: seathiefwang/MGN-pytorch, option.py
epochs: 300 # borrowed: seathiefwang/MGN-pytorch, demo.sh
precision: auto # ours: of the hardware; the paper does not say
