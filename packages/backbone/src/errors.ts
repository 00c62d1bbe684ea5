import { BackboneError } from '@circlet/common/errors';

export { BackboneError, BackboneOptionsError } from '@circlet/common/errors';

/** The images are not of the size the network was built for. */
export class BackboneInputError extends BackboneError {
  readonly code = 'CIRCLET_BACKBONE_INPUT';

  constructor(network: string, expected: readonly number[], actual: readonly number[]) {
    super(
      `${network} expects images of shape [batch, ${expected.join(', ')}], got [${actual.join(', ')}]; ` +
        `resize the images or build the network with that inputShape`,
    );
  }
}

/** The forward pass needs a parameter, buffer or dropout seed that its caller did not pass in the `context`. */
export class BackboneTensorMissingError extends BackboneError {
  readonly code = 'CIRCLET_BACKBONE_TENSOR_MISSING';
  readonly tensorName: string;

  constructor(kind: 'parameter' | 'buffer' | 'dropout seed', tensorName: string) {
    super(
      `the forward pass needs the ${kind} ${tensorName}, the context has none; pass every entry of the network's table`,
    );
    this.tensorName = tensorName;
  }
}
