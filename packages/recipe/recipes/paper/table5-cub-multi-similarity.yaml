# yaml-language-server: $schema=../../recipe.schema.json
name: table5-cub-multi-similarity
description: Table 5, Multi-Similarity (512). CUB-200-2011 in the paper, R@1 / 2 / 4 / 8, 65.7 / 77.0 / 86.3 / 91.2.
# research-ms-loss reports the best of its tests every 200 steps. This recipe reports the last model; --validate-every=200 shows those tests.
# Pass ImageNet's weights with --pretrained=bn_inception-239d2248.pth
# That file is at http://data.lip6.fr/cadene/pretrainedmodels/bn_inception-239d2248.pth
model:
  backbone: bn-inception # borrowed: msight-tech/research-ms-loss, configs/example.yaml
  inputShape: [227, 227, 3] # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
  embeddingDimension: 512 # paper
  batchNorm: frozen # borrowed: msight-tech/research-ms-loss, ret_benchmark/utils/freeze_bn.py
  pretrainedOn: ImageNet # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
losses:
  - kind: multi-similarity # paper
    alpha: 2 # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
    beta: 40 # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
    base: 0.5 # borrowed: msight-tech/research-ms-loss, ret_benchmark/losses/multi_similarity_loss.py
    epsilon: 0.1 # borrowed: msight-tech/research-ms-loss, ret_benchmark/losses/multi_similarity_loss.py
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
    P: 16 # borrowed: msight-tech/research-ms-loss, configs/example.yaml
    K: 5 # borrowed: msight-tech/research-ms-loss, configs/example.yaml
batch:
  global: 80 # borrowed: msight-tech/research-ms-loss, configs/example.yaml
optimizer:
  kind: adam # borrowed: msight-tech/research-ms-loss, configs/example.yaml
  learningRate: 3.0e-5 # borrowed: msight-tech/research-ms-loss, configs/example.yaml
  weightDecay: 5.0e-4 # borrowed: msight-tech/research-ms-loss, configs/example.yaml
  decayed: [weight, bias, norm-scale, norm-offset] # borrowed: msight-tech/research-ms-loss, ret_benchmark/solver/build.py
schedule:
  kind: step # borrowed: msight-tech/research-ms-loss, configs/example.yaml
  milestones: [0.4, 0.8] # borrowed: msight-tech/research-ms-loss, configs/example.yaml, iterations 1200 and 2400 of 3000
  factor: 0.1 # borrowed: msight-tech/research-ms-loss, ret_benchmark/config/defaults.py
epochs: 41 # borrowed: msight-tech/research-ms-loss, configs/example.yaml: 3000 iterations of 80 are 40.9 epochs of 5,864 images
precision: auto # ours: of the hardware; the paper does not say
