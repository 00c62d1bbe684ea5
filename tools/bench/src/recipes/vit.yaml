# DINOv2's ViT-S/14, as `circlet train --mode=fine-tune` trains it.
name: vit
model: { backbone: vit, inputShape: [224, 224, 3], embeddingDimension: 384 }
losses: [{ kind: pair-circle, gamma: 80, margin: 0.4 }]
data:
  sampler: { P: 8, K: 4 }
  normalization: { mean: [123.675, 116.28, 103.53], deviation: [58.395, 57.12, 57.375] }
  augmentation: { flip: 0.5, randomResizedCrop: { scale: [0.3, 1] } }
batch: { global: 32 }
optimizer: { kind: adamw, learningRate: 1.0e-5, weightDecay: 0.01 }
epochs: 1
precision: auto
