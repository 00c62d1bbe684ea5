# yaml-language-server: $schema=../../recipe.schema.json
name: table4-msmt17-r50-am-softmax
description: Table 4, ResNet50, AM-Softmax. MSMT17 in the paper, R-1 / mAP, 75.6 / 49.3.
model:
  backbone: resnet50 # paper: ResNet50; last stride 1 and BNNeck are those of michuanhaohao/reid-strong-baseline
  depth: 50 # paper
  inputShape: [256, 128, 3] # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
  embeddingDimension: 2048 # borrowed: michuanhaohao/reid-strong-baseline, modeling/baseline.py
  pooling: gem-learned # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml
  batchNorm: synchronised # borrowed: michuanhaohao/reid-strong-baseline, engine/trainer.py: one device, and so statistics of the whole batch
  initialWeights: hf://timm/resnet50.tv_in1k # borrowed: pytorch/vision, IMAGENET1K_V1; timm's a1 weights probably need a higher rate
  pretrainedOn: ImageNet # borrowed: michuanhaohao/reid-strong-baseline, configs/softmax_triplet_with_center.yml
losses:
  - kind: am-softmax # paper
    scale: 64 # ours: that of the paper's AM-Softmax for faces; for re-ID it names none
    margin: 0.35 # ours: that of the paper's AM-Softmax for faces; for re-ID it names none
    labelSmoothing: 0.1 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml
data:
  resize:
    kernel: pil-bilinear # borrowed: michuanhaohao/reid-strong-baseline, data/transforms/build.py
    fit: fill # borrowed: michuanhaohao/reid-strong-baseline, data/transforms/build.py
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
  except: [bottleneck, fc] # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml, which trains the power of GeM too; other dimensions end in fc
  keepStatistics: true # borrowed: JDAI-CV/fast-reid, fastreid/engine/hooks.py
epochs: 60 # borrowed: JDAI-CV/fast-reid, configs/Base-SBS.yml
precision: auto # ours: of the hardware; the paper does not say
