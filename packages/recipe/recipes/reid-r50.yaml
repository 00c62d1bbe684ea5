# yaml-language-server: $schema=../recipe.schema.json
#
# This is paper/table4-market-r50-circle without its frozen start, whose 1,000 steps would outlast a run on a small data set.
name: reid-r50
description: Person re-identification on your own data, with the ResNet50 and the Circle loss of the paper's Table 4.
model:
  backbone: resnet50 # paper
  depth: 50 # paper
  inputShape: [256, 128, 3] # borrowed: reid-strong-baseline, configs/softmax_triplet_with_center.yml
  embeddingDimension: 2048 # borrowed: reid-strong-baseline
  pooling: gem-learned # borrowed: fast-reid, configs/Base-SBS.yml
  # reid-strong-baseline's one device has the whole batch. Without this, each of four workers would normalise over one identity.
  batchNorm: synchronised
  initialWeights: hf://timm/resnet50.tv_in1k # borrowed: pytorch/vision, IMAGENET1K_V1; timm's a1 weights probably need a higher rate
  pretrainedOn: ImageNet # borrowed: reid-strong-baseline
losses:
  - { kind: class-circle, gamma: 128, margin: 0.25, labelSmoothing: 0.1 } # paper; the smoothing is fast-reid's
data:
  resize: { kernel: pil-bilinear } # borrowed: reid-strong-baseline
  # borrowed: reid-strong-baseline: those of ImageNet, RGB
  normalization: { mean: [123.675, 116.28, 103.53], deviation: [58.395, 57.12, 57.375] }
  augmentation: { flip: 0.5, cropPadding: 10, erase: 0.5 } # borrowed: reid-strong-baseline
  sampler: { P: 4, K: 16, everyImage: true } # borrowed: fast-reid; set K to 4 if people have few images, or the data set is large
batch:
  global: 64 # borrowed: reid-strong-baseline
optimizer:
  kind: adam # borrowed: reid-strong-baseline
  learningRate: 3.5e-4 # borrowed: reid-strong-baseline
  weightDecay: 5.0e-4 # borrowed: reid-strong-baseline
  decayed: [weight, bias, norm-scale, norm-offset, head] # borrowed: reid-strong-baseline
schedule: { kind: cosine, warmupEpochs: 10, warmupFrom: 0.1, holdUntil: 0.5, final: 0.002 } # borrowed: fast-reid
epochs: 60 # borrowed: fast-reid
precision: auto
