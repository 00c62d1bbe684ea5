# yaml-language-server: $schema=../recipe.schema.json
name: retrieval
description: Fine-grained retrieval with pair-level Circle loss, as in Table 5 of the paper.
model:
  backbone: resnet50 # the paper has BN-Inception
  depth: 50
  inputShape: [224, 224, 3] # borrowed: 227 in research-ms-loss, configs/example.yaml
  embeddingDimension: 512 # paper
  lastStride: 2 # borrowed: research-ms-loss, whose ResNet50 is torchvision's
  batchNorm: frozen # borrowed: research-ms-loss
  initialWeights: hf://timm/resnet50.tv_in1k # borrowed: pytorch/vision, IMAGENET1K_V1; timm's a1 weights probably need a higher rate
  pretrainedOn: ImageNet # borrowed: research-ms-loss
losses:
  - { kind: pair-circle, gamma: 80, margin: 0.4 } # paper
data:
  # borrowed: research-ms-loss for ResNet50: those of ImageNet, RGB
  normalization: { mean: [123.675, 116.28, 103.53], deviation: [58.395, 57.12, 57.375] }
  resize: { fit: cover, cropFraction: 0.875 } # borrowed: research-ms-loss resizes to 256 and crops the centre
  augmentation: { flip: 0.5, randomResizedCrop: { scale: [0.16, 1] } } # borrowed: research-ms-loss
  sampler: { P: 16, K: 5 } # paper
batch:
  global: 80 # paper
optimizer:
  kind: adam # borrowed: research-ms-loss
  learningRate: 3.0e-5 # borrowed: research-ms-loss
  weightDecay: 5.0e-4 # borrowed: research-ms-loss
  decayed: [weight, bias, norm-scale, norm-offset] # borrowed: research-ms-loss
schedule:
  kind: step
  milestones: [0.4, 0.8] # borrowed: research-ms-loss, iterations 1200 and 2400 of 3000
epochs: 40 # borrowed: 3000 iterations of 80 are 41 epochs of CUB's 5,864 training images
precision: auto
