# yaml-language-server: $schema=../../recipe.schema.json
name: table4-market-mgn-circle
description: Table 4, MGN, Circle loss. Market-1501 in the paper, R-1 / mAP, 96.1 / 87.4.
# This recipe may fall short of the score above. To reach the paper's ResNet50 on Market-1501, the maintainer of JDAI-CV/fast-reid
# needed batches of 4 × 4 images and a frozen start (its issue 41). For those, pass
# --batch-size=16 --set=freezeBackbone.steps=2000
model:
  backbone: mgn # paper: MGN, its parts side by side in one vector for one loss; necks are those of JDAI-CV/fast-reid
  depth: 50 # borrowed: seathiefwang/MGN-pytorch, model/mgn.py
  inputShape: [384, 128, 3] # borrowed: seathiefwang/MGN-pytorch, option.py
  embeddingDimension: 2048 # borrowed: seathiefwang/MGN-pytorch, option.py: eight parts of 256
  batchNorm: synchronised # borrowed: michuanhaohao/reid-strong-baseline, engine/trainer.py: one device, and so statistics of the whole batch
  initialWeights: hf://timm/resnet50.tv_in1k # borrowed: pytorch/vision, IMAGENET1K_V1; timm's a1 weights probably need a higher rate
  pretrainedOn: ImageNet # borrowed: seathiefwang/MGN-pytorch, model/mgn.py
losses:
  - kind: class-circle # paper
    gamma: 128 # paper
    margin: 0.25 # paper
data:
  resize:
    kernel: pil-bicubic # borrowed: seathiefwang/MGN-pytorch, data/__init__.py
    fit: fill # borrowed: seathiefwang/MGN-pytorch, data/__init__.py
  normalization:
    mean: [123.675, 116.28, 103.53] # borrowed: michuanhaohao/reid-strong-baseline, config/defaults.py
    deviation: [58.395, 57.12, 57.375] # borrowed: michuanhaohao/reid-strong-baseline, config/defaults.py
  augmentation:
    flip: 0.5 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
    cropPadding: 10 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
    erase: 0.5 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  sampler:
    P: 16 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
    K: 4 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
    everyImage: true # borrowed: michuanhaohao/reid-strong-baseline, data/samplers/triplet_sampler.py
batch:
  global: 64 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
optimizer:
  kind: adam # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  learningRate: 3.5e-4 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  weightDecay: 5.0e-4 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  decayed: [weight, bias, norm-scale, norm-offset, head] # borrowed: michuanhaohao/reid-strong-baseline, solver/build.py
schedule:
  kind: step # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  milestones: [0.333, 0.583] # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml, epochs 40 and 70 of 120
  factor: 0.1 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  warmupEpochs: 10 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  warmupFrom: 0.01 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
epochs: 120 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
precision: auto # ours: of the hardware; the paper does not say
