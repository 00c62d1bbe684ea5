# yaml-language-server: $schema=../../recipe.schema.json
name: table5-cub-lifted-structure
description: Table 5, LiftedStruct (64). CUB-200-2011 in the paper, R@1 / 2 / 4 / 8, 43.6 / 56.6 / 68.6 / 79.6.
# This recipe may not reach the score above, because its settings were published for GoogLeNet, and it has another network.
model:
  backbone: resnet50 # ours: in place of GoogLeNet, which is not built here
  depth: 50 # ours: that of resnet50
  inputShape: [227, 227, 3] # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, network for 64 dimensions
  embeddingDimension: 64 # paper
  batchNorm: frozen # ours: GoogLeNet has no batch norm; frozen ones are nearest to none
  lastStride: 2 # borrowed: pytorch/vision, torchvision/models/resnet.py
  initialWeights: hf://timm/resnet50.tv_in1k # borrowed: pytorch/vision, IMAGENET1K_V1; timm's a1 weights probably need a higher rate
  pretrainedOn: ImageNet # ours: as Song et al. begin with ImageNet's GoogLeNet
losses:
  - kind: lifted-structure # paper
    margin: 1 # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, network for 64 dimensions
    normalize: false # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, network for 64 dimensions
data:
  resize:
    kernel: pil-bicubic # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, code/load_cropped_images.m
    fit: cover # ours: keeps the ratio as they do, who fill up to a square with white
  normalization:
    mean: [123.675, 116.28, 103.53] # borrowed: pytorch/vision, the transforms of its ResNet50 weights
    deviation: [58.395, 57.12, 57.375] # borrowed: pytorch/vision, the transforms of its ResNet50 weights
  augmentation:
    flip: 0.5 # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, network for 64 dimensions
    cropPadding: 15 # ours: a shift of the centre square that fills with black, so the image's sides are never seen; the original crops from 256 × 256
  sampler:
    P: 64 # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, whose batches are 64 pairs
    K: 2 # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, whose batches are 64 pairs
batch:
  global: 128 # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, whose batches are 64 pairs
optimizer:
  kind: sgd # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, solver for 64 dimensions
  learningRate: 1.0e-4 # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, solver for 64 dimensions; its biases have twice that
  rateFactors: [{ layer: fc, factor: 10 }] # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, network for 64 dimensions
  momentum: 0.9 # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, solver for 64 dimensions
  weightDecay: 2.0e-4 # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, solver for 64 dimensions
schedule:
  kind: constant # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, solver for 64 dimensions, whose first step would be at 32,000 of 20,000 iterations
epochs: 437 # borrowed: rksltnl/Deep-Metric-Learning-CVPR16, solver for 64 dimensions: 20,000 iterations of 128 are 436.6 epochs of 5,864 images
precision: auto # ours: of the hardware; the paper does not say
