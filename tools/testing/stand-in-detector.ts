import { FACE_TEMPLATE } from '@circlet/data';
import { FLOAT, floatTensor, int64Tensor, integers, onnx } from '@circlet/onnx/format';

interface StandInOptions {
  /** The side that the input declares. Default: any. */
  readonly side?: number;
  /** Whether the graph's shapes are constants, so that it fails at any other side. */
  readonly isFixed?: boolean;
}

/** Returns an ONNX file with YuNet's inputs and outputs, for which a face is a red cell of the 32-pixel grid. */
export function standInDetector({ side, isFixed = false }: StandInOptions = {}): Uint8Array {
  const graph = { node: [] as onnx.NodeProto.$Properties[], initializer: [] as onnx.TensorProto.$Properties[] };
  const heads = { cls: [-36], obj: [-36], bbox: [0.5, 0.5, 0, 0], kps: FACE_TEMPLATE.map((at) => at / 112) };
  const output = [8, 16, 32].flatMap((stride) =>
    Object.entries(heads).map(([head, bias]) => {
      const name = `${head}_${stride}`;
      const isScore = bias.length === 1;
      // The channels are blue, green and red.
      const redness = isScore && stride === 32 ? [-40 / 255, 0, 40 / 255] : [0, 0, 0];
      const numCells = isFixed ? ((side as number) / stride) ** 2 : -1;
      graph.initializer.push(
        floatTensor(`${name}.weight`, [bias.length, 3, 1, 1], Float32Array.from(bias.flatMap(() => redness))),
        floatTensor(`${name}.bias`, [bias.length], Float32Array.from(bias)),
        int64Tensor(`${name}.shape`, [1, numCells, bias.length]),
      );
      const window = [integers('kernel_shape', [stride, stride]), integers('strides', [stride, stride])];
      const nodes = [
        { opType: 'AveragePool', operands: [], attribute: window },
        { opType: 'Conv', operands: [`${name}.weight`, `${name}.bias`], attribute: [] },
        { opType: isScore ? 'Sigmoid' : 'Identity', operands: [], attribute: [] },
        { opType: 'Transpose', operands: [], attribute: [integers('perm', [0, 2, 3, 1])] },
        { opType: 'Reshape', operands: [`${name}.shape`], attribute: [] },
      ];
      const nameAt = (at: number): string => (at < 0 ? 'input' : at === nodes.length - 1 ? name : `${name}.${at}`);
      graph.node.push(
        ...nodes.map(({ operands, ...node }, at) => ({
          ...node,
          input: [nameAt(at - 1), ...operands],
          output: [nameAt(at)],
        })),
      );
      return { name };
    }),
  );
  const dim = [1, 3, side, side].map((size) => (size === undefined ? { dimParam: 'side' } : { dimValue: size }));
  const input = [{ name: 'input', type: { tensorType: { elemType: FLOAT, shape: { dim } } } }];
  const opsetImport = [{ domain: '', version: 11 }];
  return onnx.ModelProto.encode({ irVersion: 6, opsetImport, graph: { ...graph, input, output } }).finish();
}

/** Returns a PPM photo of 128×192 pixels, with the face of a person in each of the given cells. */
export function standInPhoto(
  faces: readonly { person: number; row: number; column: number }[],
  background = 0,
): Buffer {
  const values = Buffer.alloc(128 * 192 * 3, background);
  for (const { person, row, column } of faces) {
    for (let pixel = 0; pixel < 32 * 32; pixel++) {
      const [x, y] = [pixel % 32, pixel >> 5];
      const green = 128 + 100 * Math.sin((x * (person + 1)) / 10) * Math.cos((y * (person + 2)) / 14);
      values.set([255, green, 0], 3 * ((32 * row + y) * 192 + 32 * column + x));
    }
  }
  return Buffer.concat([Buffer.from('P6 192 128 255\n'), values]);
}
