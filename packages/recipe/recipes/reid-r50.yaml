# yaml-language-server: $schema=../recipe.schema.json
name: reid-r50
description: Person re-identification with ResNet50, trained by the Circle loss of the paper's Table 4 plus a softmax loss.
# paper/table4-market-r50-circle is the table's own row. docs/train/paper.md says why this one has other batches.
model:
  backbone: resnet50 # paper
  depth: 50 # paper
  inputShape: [256, 128, 3] # borrowed: reid-strong-baseline, configs/softmax_triplet_with_center.yml
  embeddingDimension: 2048 # borrowed: reid-strong-baseline
  pooling: gem-learned # borrowed: fast-reid, configs/Base-SBS.yml
  # reid-strong-baseline's one device has the whole batch. Without this, each of eight workers would normalise over two identities.
  batchNorm: synchronised
  initialWeights: hf://timm/resnet50.tv_in1k # borrowed: pytorch/vision, IMAGENET1K_V1; timm's a1 weights probably need a higher rate
  pretrainedOn: ImageNet # borrowed: reid-strong-baseline
losses:
  - { kind: class-circle, gamma: 128, margin: 0.25, labelSmoothing: 0.1 } # paper; the smoothing is fast-reid's
  - { kind: softmax, labelSmoothing: 0.1 } # borrowed: reid-strong-baseline; that both losses share the class weights is ours
data:
  # borrowed: reid-strong-baseline: those of ImageNet, RGB
  normalization: { mean: [123.675, 116.28, 103.53], deviation: [58.395, 57.12, 57.375] }
  augmentation: { flip: 0.5, cropPadding: 10, erase: 0.5 } # borrowed: reid-strong-baseline
  sampler: { P: 16, K: 4, everyImage: true } # borrowed: reid-strong-baseline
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
