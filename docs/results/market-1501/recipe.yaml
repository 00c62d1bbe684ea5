name: table4-market-r50-circle
description: Table 4, ResNet50, Circle loss. Market-1501 in the paper, R-1 / mAP, 94.2 / 84.9.
model:
  backbone: resnet50
  depth: 50
  width: 1
  inputShape:
    - 256
    - 128
    - 3
  embeddingDimension: 2048
  dropout: 0
  firstStageStride: 2
  lastStride: 1
  stemPool: padded
  pooling: gem-learned
  diversityWeight: 0
  batchNorm: synchronised
  recompute: []
  initialWeights: hf://timm/resnet50.tv_in1k@78f3ecfdb38e06d9b8397f662e7ab8fee96026fa
  pretrainedOn: ImageNet
losses:
  - kind: class-circle
    gamma: 128
    margin: 0.25
    optimumPositive: null
    optimumNegative: null
    deltaPositive: null
    deltaNegative: null
    detachWeights: true
    labelSmoothing: 0.1
    weight: 1
    input: embeddings
    parts: null
head:
  sharded: auto
  sampleRate: 1
data:
  source: Market-1501
  kind: auto
  readerVersion: 5
  layout: auto
  classLevel: auto
  unknownLabels: auto
  namePattern: null
  cameraPattern: null
  columns: {}
  imageRoot: null
  outsideLinks: false
  unseenEvery: 2
  unseenBy: class
  quarterTurns: false
  maxBroken: 100
  decoders: null
  resize:
    kernel: pil-bilinear
    fit: fill
    valueRange: auto
  normalization:
    mean:
      - 123.675
      - 116.28
      - 103.53
    deviation:
      - 58.395
      - 57.12
      - 57.375
  augmentation:
    rotation: 0
    scale: 0
    flip: 0.5
    cropPadding: 10
    cropFill: null
    grey: 0
    erase: 0.5
  sampler:
    P: 4
    K: 16
    everyImage: true
batch:
  global: 64
  shardSize: null
  keepActivations: false
  spreadClasses: true
  shuffle: true
  shardAnchors: null
optimizer:
  kind: adam
  learningRate: 0.00035
  rateFactors: []
  weightDecay: 0.0005
  decayed:
    - weight
    - bias
    - norm-scale
    - norm-offset
    - head
  clipNorm: null
  maxRefused: 5
  beta1: 0.9
  beta2: 0.999
  epsilon: 1e-8
schedule:
  kind: cosine
  final: 0.002
  holdUntil: 0.5
  warmupEpochs: 10
  warmupSteps: 0
  warmupFrom: 0.1
epochs: 60
maxSteps: null
precision: bf16
tf32: false
seed: 1
movingAverage: null
freezeBackbone:
  steps: 1000
  except:
    - bottleneck
    - fc
  keepStatistics: true
validation:
  everySteps: 0
  everyEpochs: 0
  bestCheckpoint: true
  earlyStop: null
checkpoints:
  everySteps: 0
  keep: 3
  keepEverySteps: 0
  keepEveryEpochs: 0
collective:
  bucketMegabytes: 4
  firstBucketMegabytes: 1
  wire: fp32
  algorithm: auto
  chunkKilobytes: null
  streams: null
  bf16Buckets:
    megabytes: 25
threads: null
deterministic: false
