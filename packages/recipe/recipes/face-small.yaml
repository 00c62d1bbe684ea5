# yaml-language-server: $schema=../recipe.schema.json
#
#   circlet prepare --data=FIW --class-level=last --faces --pixels=40,40,3 --out=aligned
#   circlet launch --recipe=face-small --data=aligned
#
# This compares losses on a CPU (docs/train/paper.md). To recognise people, start from published weights (docs/use/faces.md).
name: face-small
description: A small IResNet for Families in the Wild, sized for twenty minutes on one CPU core.
model:
  backbone: iresnet
  depth: 10
  width: 0.25
  inputShape: [40, 40, 3] # the time goes with the pixels, and at 112×112 it would allow three epochs
  embeddingDimension: 128
  dropout: 0.2
losses:
  - { kind: class-circle, gamma: 64, margin: 0.25 }
data:
  unseenEvery: 10
  unseenBy: folder # relatives look alike and share photos, so whole families are held out
  # With five photos of each person, the network would otherwise tell people apart by the colours of their photos.
  augmentation:
    colorJitter: { brightness: 0.3, contrast: 0.3, saturation: 0.3, probability: 0.8 }
    cropPadding: 1
    flip: 0.5
    grey: 0.2
batch:
  global: 64
optimizer:
  kind: adamw # its steps do not depend on the scale of the loss, so all losses can try the same rates
  learningRate: 4.0e-3
  weightDecay: 0.1
schedule: { kind: cosine, warmupEpochs: 0.5 }
epochs: 20
