# yaml-language-server: $schema=../../recipe.schema.json
name: table4-msmt17-mgn-circle
description: Table 4, MGN, Circle loss. MSMT17 in the paper, R-1 / mAP, 76.9 / 52.1.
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
    labelSmoothing: 0.1 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml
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
    P: 4 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml; Circle loss needs few identities in a batch (its issues 41 and 350)
    K: 16 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml
    everyImage: true # borrowed: michuanhaohao/reid-strong-baseline, data/samplers/triplet_sampler.py
batch:
  global: 64 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
optimizer:
  kind: adam # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  learningRate: 3.5e-4 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  weightDecay: 5.0e-4 # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  decayed: [weight, bias, norm-scale, norm-offset, head] # borrowed: michuanhaohao/reid-strong-baseline, solver/build.py
schedule:
  kind: cosine # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml
  warmupEpochs: 10 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml, 2,000 steps on Market-1501
  warmupFrom: 0.1 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml
  holdUntil: 0.5 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml, epoch 30 of 60
  final: 0.002 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml, a rate of 7e-7
freezeBackbone:
  steps: 1000 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml
  except: [b1_head, b2_head, b21_head, b22_head, b3_head, b31_head, b32_head, b33_head] # borrowed: JDAI-CV/fast-reid, configs/Base-MGN.yml
  keepStatistics: true # borrowed: JDAI-CV/fast-reid, fastreid/engine/hooks.py
epochs: 60 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml
precision: auto # ours: of the hardware; the paper does not say
