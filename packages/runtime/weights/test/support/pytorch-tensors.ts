import type { Network } from '@circlet/backbone';
import type { NamedTensor, TensorMap } from '@circlet/checkpoint';
import { goldenValue } from '@circlet/testing/golden-values';
import { nameMapOf, type WeightNames } from '../../src/name-maps.ts';

/** The tensors of a network in PyTorch's layouts and with names of another program, with the values that golden/networks.py gives them. */
export function pytorchTensors(network: Network, names: WeightNames): TensorMap {
  // torchvision's ResNet50 has no neck.
  const specs = [...network.parameters, ...network.buffers].filter(
    ({ name }) => names !== 'torchvision' || !name.startsWith('bottleneck.'),
  );
  return new Map<string, NamedTensor>(
    specs.map(({ name, shape }, index) => {
      const [a = 0, b = 0, c = 0, d = 0] = shape;
      const theirs = shape.length === 4 ? [d, c, a, b] : shape.toReversed();
      return [
        nameMapOf(network, names).toLibrary(name),
        { shape: theirs, values: goldenValue(name, index, theirs.toReversed()) },
      ];
    }),
  );
}
