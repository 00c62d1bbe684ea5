# yaml-language-server: $schema=../../recipe.schema.json
name: table4-market-pcb-softmax
description: Table 4, PCB (softmax). Market-1501 in the paper, R-1 / mAP, 93.8 / 81.6.
# This recipe will probably fall short of the score above, which needs a second stage that Circlet lacks: refined part pooling.
# Without that stage, PCB's paper reports 92.3 / 77.4.
model:
  backbone: pcb # paper
  depth: 50 # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
  inputShape: [384, 128, 3] # ours: as PCB's paper has it (Sun et al., ECCV 2018, section 4.2)
  embeddingDimension: 1536 # ours: as PCB's paper has it (Sun et al., ECCV 2018, section 4.2): six strips of 256
  dropout: 0.5 # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
  batchNorm: synchronised # ours: statistics of the whole batch, whatever the number of workers
  initialWeights: hf://timm/resnet50.tv_in1k # borrowed: pytorch/vision, IMAGENET1K_V1; timm's a1 weights probably need a higher rate
  pretrainedOn: ImageNet # borrowed: syfafterzy/PCB_RPP_for_reID, reid/models/resnet.py
losses:
  - kind: softmax # paper
    weight: 6 # borrowed: syfafterzy/PCB_RPP_for_reID, reid/trainers_partloss.py: the sum over the strips
    parts: { of: 6 } # borrowed: syfafterzy/PCB_RPP_for_reID, reid/models/resnet.py: a classifier for each strip
data:
  resize:
    kernel: pil-bilinear # borrowed: syfafterzy/PCB_RPP_for_reID, reid/utils/data/transforms.py
    fit: fill # borrowed: syfafterzy/PCB_RPP_for_reID, reid/utils/data/transforms.py
  normalization:
    mean: [123.675, 116.28, 103.53] # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
    deviation: [58.395, 57.12, 57.375] # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
  augmentation:
    flip: 0.5 # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
batch:
  global: 64 # ours: as PCB's paper has it (Sun et al., ECCV 2018, section 4.2)
optimizer:
  kind: sgd # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
  learningRate: 0.01 # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py: that of layers with ImageNet's weights
  rateFactors:
    - { layer: local_conv, factor: 10 } # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py: new layers
    - { layer: feat_bn2d, factor: 10 } # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py: new layers
    - { layer: head, factor: 10 } # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py: new layers
  momentum: 0.9 # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
  nesterov: true # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
  weightDecay: 5.0e-4 # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
  decayed: [weight, bias, norm-scale, norm-offset, head] # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
schedule:
  kind: step # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
  milestones: [0.667] # ours: as PCB's paper has it (Sun et al., ECCV 2018, section 4.2), epoch 40 of 60
  factor: 0.1 # borrowed: syfafterzy/PCB_RPP_for_reID, PCB.py
epochs: 60 # ours: as PCB's paper has it (Sun et al., ECCV 2018, section 4.2)
precision: auto # ours: of the hardware; the paper does not say
