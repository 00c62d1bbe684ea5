import type { DeviceTensor, Engine, HostArray, TensorSpec, Variable } from '@circlet/tensorflow';
import { numValues } from '../plan/model.ts';

interface NamedShape {
  readonly name: string;
  readonly shape: readonly number[];
}

/**
 * One vector on the device that stores many tensors end to end, like FSDP's `FlatParameter`. The optimizer updates the whole vector with
 * a few ops, and everything else uses its `views`, which have the tensors' own names and shapes.
 */
export class FlatVariable {
  readonly storage: Variable;
  readonly views: readonly VariableView[];

  /** Creates the vector, filled with zeros. */
  constructor(engine: Engine, name: string, tensors: readonly NamedShape[]) {
    const length = numValues(tensors);
    this.storage = engine.createVariable(name, { shape: [length], dtype: 'float32' }, new Float32Array(length));
    let end = 0;
    this.views = tensors.map((tensor) => {
      const begin = end;
      end += numValues([tensor]);
      return new VariableView(this, tensor, begin, end);
    });
  }
}

/** A range of a flat variable. A graph may read it like any variable if its engine comes from {@link withViews}. */
class VariableView implements Variable {
  readonly flat: FlatVariable;
  readonly name: string;
  readonly spec: TensorSpec;
  readonly begin: number;
  readonly end: number;

  constructor(flat: FlatVariable, { name, shape }: NamedShape, begin: number, end: number) {
    this.flat = flat;
    this.name = name;
    this.spec = { shape, dtype: 'float32' };
    this.begin = begin;
    this.end = end;
  }

  snapshot(): DeviceTensor {
    return snapshotAll([this])[0] as DeviceTensor;
  }

  readSync(): HostArray {
    return this.flat.storage.readSync().slice(this.begin, this.end);
  }

  write(values: HostArray): void {
    writeAll([[this, values]]);
  }

  /** The memory belongs to the flat variable. */
  [Symbol.dispose](): void {}
}

/** Returns the flat variables that store any of these variables. */
export function flatVariablesOf(variables: readonly Variable[]): FlatVariable[] {
  return [...new Set(variables.flatMap((variable) => (variable instanceof VariableView ? [variable.flat] : [])))];
}

/** Returns an engine whose graphs accept views as variables. A graph reads each flat variable once and splits it. */
export function withViews(engine: Engine): Engine {
  return {
    ...engine,
    compile(definition) {
      const entries = Object.entries(definition.variables);
      const variables = Object.fromEntries(entries.filter(([, variable]) => !(variable instanceof VariableView)));
      const graphNameByVariable = new Map(entries.map(([name, variable]) => [variable, name]));
      // The graph gets each flat vector in place of its views. `parts` splits it, with a null name for an unused view.
      const parts = flatVariablesOf(Object.values(definition.variables)).map(({ storage, views }) => {
        variables[storage.name] = storage;
        const tensors = views.map((view) => ({ name: graphNameByVariable.get(view) ?? null, shape: view.spec.shape }));
        return [storage.name, tensors] as const;
      });
      return engine.compile({ ...definition, variables, parts: Object.fromEntries(parts) });
    },
  };
}

/** Takes a snapshot of each variable. The views of a flat variable share one snapshot and one copy to the host. */
export function snapshotAll(variables: readonly Variable[]): DeviceTensor[] {
  type SharedSnapshot = { tensor: DeviceTensor; users: Set<DeviceTensor>; values?: Promise<HostArray> };
  const shared = new Map<FlatVariable, SharedSnapshot>();
  return variables.map((variable) => {
    if (!(variable instanceof VariableView)) return variable.snapshot();
    const { flat, spec, begin, end } = variable;
    const source = shared.get(flat) ?? { tensor: flat.storage.snapshot(), users: new Set() };
    shared.set(flat, source);
    const snapshot: DeviceTensor = {
      spec,
      async read() {
        source.values ??= source.tensor.read();
        return (await source.values).slice(begin, end);
      },
      [Symbol.dispose]() {
        source.users.delete(snapshot);
        if (source.users.size > 0) return;
        source.tensor[Symbol.dispose]();
        delete source.values;
      },
    };
    source.users.add(snapshot);
    return snapshot;
  });
}

/** Writes each variable's values. The views of a flat variable are assembled on the host and uploaded together. */
export function writeAll(entries: Iterable<readonly [Variable, HostArray]>): void {
  const pending = new Map<Variable, HostArray>();
  for (const [variable, values] of entries) {
    if (variable instanceof VariableView) pending.set(variable, values);
    else variable.write(values);
  }
  for (const { storage, views } of flatVariablesOf([...pending.keys()])) {
    const overwritesAll = views.every((view) => pending.has(view));
    const vector = overwritesAll ? new Float32Array(numValues([storage.spec])) : storage.readSync();
    for (const view of views) {
      const values = pending.get(view);
      if (values === undefined) continue;
      if (values.length !== view.end - view.begin) {
        throw new RangeError(
          `${view.name} has the shape [${view.spec.shape.join(', ')}], but got ${values.length} values`,
        );
      }
      vector.set(values, view.begin);
    }
    storage.write(vector);
  }
}
