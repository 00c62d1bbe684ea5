# yaml-language-server: $schema=../recipe.schema.json
#
#   circlet launch --recipe=market-r18 --data=Market-1501 --workers=2
#   circlet evaluate --model=runs/latest --protocol=re-identification --flip
#
# This is reid-strong-baseline, cut down to a CPU budget. Its result is in docs/benchmarks.md.
name: market-r18
description: Person re-identification on Market-1501 with ResNet18, sized for two hours on two CPU cores.
model:
  backbone: resnet18
  inputShape: [128, 64, 3] # Market's own size; the usual 256×128 costs four times as much
  embeddingDimension: 512 # the pooled features behind a BNNeck, with no linear layer
  lastStride: 1 # borrowed: reid-strong-baseline; at this size it keeps an 8×4 map instead of 4×2
  initialWeights: hf://microsoft/resnet-18 # torchvision's first weights, for which the borrowed values were chosen
  pretrainedOn: ImageNet
losses:
  - { kind: softmax, labelSmoothing: 0.1 } # borrowed: reid-strong-baseline
  - { kind: pair-circle, gamma: 32, margin: 0.25, weight: 0.25 } # in the place of its triplet loss
head: { init: mean-embeddings }
data:
  resize: { kernel: pil-bicubic, fit: fill } # for other sets; Market's images need no resizing
  normalization: { mean: [123.675, 116.28, 103.53], deviation: [58.395, 57.12, 57.375] } # ImageNet's
  augmentation: { flip: 0.5, cropPadding: 5, erase: 0.5 } # borrowed: reid-strong-baseline, which pads 10 of 256×128
  sampler: { P: 20, K: 3, everyImage: true }
batch:
  global: 60 # about reid-strong-baseline's 16×4
optimizer:
  kind: adam # borrowed: reid-strong-baseline
  learningRate: 5.0e-4 # above its 3.5e-4, because the schedule is a fifth as long
  weightDecay: 5.0e-4 # borrowed: reid-strong-baseline
schedule: { kind: cosine, warmupEpochs: 1 }
epochs: 24
precision: auto
