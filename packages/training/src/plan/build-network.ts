import { abe, bier, bnInception, hdc, iresnet, mgn, type Network, pcb, resnet50 } from '@circlet/backbone';
import type { ModelRecipe } from '@circlet/recipe';

/** The network that a recipe describes. @throws BackboneOptionsError */
export function buildNetwork(model: ModelRecipe): Network {
  const { backbone, depth, width, embeddingDimension, dropout, firstStageStride, recompute } = model;
  const inputShape = model.inputShape as [number, number, number];
  const shared = { inputShape, widthMultiplier: width, recompute };
  const pooling = model.pooling === null ? {} : { pooling: model.pooling };
  switch (backbone) {
    case 'iresnet':
      return iresnet({ ...shared, depth, embeddingDimension, dropout, firstStageStride });
    case 'resnet50':
      return resnet50({
        ...shared,
        ...pooling,
        lastStride: model.lastStride,
        stemPool: model.stemPool,
        ...(embeddingDimension === 2048 * width ? {} : { embeddingDimension, bnNeck: false }),
      });
    case 'bn-inception':
      return bnInception({ ...shared, ...pooling, embeddingDimension });
    case 'abe':
      return abe({ ...shared, embeddingDimension });
    case 'hdc':
      return hdc({ ...shared, embeddingDimension });
    case 'bier':
      return bier({ ...shared, embeddingDimension, diversityWeight: model.diversityWeight });
    case 'mgn':
      return mgn({ ...shared, embeddingDimension });
    case 'pcb':
      return pcb({ ...shared, embeddingDimension, dropout });
  }
}
