# This recipe uses three plugins. Train it with: npx circlet launch --recipe=examples/recipe.yaml
name: stripes
plugins: [own-model.mjs, own-loss.mjs, own-dataset.mjs]
model: { backbone: small-resnet, options: { channels: 8 }, inputShape: [16, 16, 1], embeddingDimension: 16 }
losses: [{ kind: sup-con, temperature: 0.2 }]
data:
  kind: stripes
  transforms: [{ kind: noise, amplitude: 10 }]
  sampler: { P: 4, K: 4 }
batch: { global: 16 }
optimizer: { kind: adam, learningRate: 0.01 }
epochs: 8
