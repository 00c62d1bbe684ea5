# yaml-language-server: $schema=../../recipe.schema.json
name: table5-cars-circle
description: Table 5, Circle loss (512). Cars196 in the paper, R@1 / 2 / 4 / 8, 83.4 / 89.8 / 94.1 / 96.5.
# research-ms-loss reports the best of its tests every 200 steps. This recipe reports the last model; --validate-every=200 shows those tests.
# These are CUB's settings. With them a user of research-ms-loss got R@1 78.4 for its paper's 84.1 on Cars, and was advised a batch above 450.
# Pass ImageNet's weights with --pretrained=bn_inception-239d2248.pth
# That file is at http://data.lip6.fr/cadene/pretrainedmodels/bn_inception-239d2248.pth
model:
  backbone: bn-inception # paper
  inputShape: [227, 227, 3] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
  embeddingDimension: 512 # paper
  batchNorm: frozen # borrowed: msight-tech/research-ms-loss, ret_benchmark/utils/freeze_bn.py
  pretrainedOn: ImageNet # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
losses:
  - kind: pair-circle # paper
    gamma: 80 # paper
    margin: 0.4 # paper
data:
  resize:
    kernel: pil-bilinear # borrowed: msight-tech/research-ms-loss, ret_benchmark/data/transforms/build.py
    fit: cover # borrowed: msight-tech/research-ms-loss, ret_benchmark/data/transforms/build.py
    cropFraction: 0.886 # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py: 227 out of 256
  normalization:
    mean: [128, 117, 104] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py, whose images are BGR
    deviation: [1, 1, 1] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
  augmentation:
    flip: 0.5 # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
    randomResizedCrop:
      scale: [0.16, 1] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py, there of the image resized to 256
  sampler:
    P: 16 # paper
    K: 5 # paper
batch:
  global: 80 # paper
optimizer:
  kind: adam # borrowed: msight-tech/research-ms-loss, configs/example.yaml
  learningRate: 3.0e-5 # borrowed: msight-tech/research-ms-loss, configs/example.yaml
  weightDecay: 5.0e-4 # borrowed: msight-tech/research-ms-loss, configs/example.yaml
  decayed: [weight, bias, norm-scale, norm-offset] # borrowed: msight-tech/research-ms-loss, ret_benchmark/solver/build.py
schedule:
  kind: step # borrowed: msight-tech/research-ms-loss, configs/example.yaml
  milestones: [0.4, 0.8] # borrowed: msight-tech/research-ms-loss, configs/example.yaml, iterations 1200 and 2400 of 3000
  factor: 0.1 # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
epochs: 30 # borrowed: msight-tech/research-ms-loss, configs/example.yaml: 3000 iterations of 80 are 29.8 epochs of 8,054 images
precision: auto # ours: of the hardware; the paper does not say
