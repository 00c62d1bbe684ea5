import koffi from 'koffi';

/** The type of a C parameter or result, in koffi's notation. */
export type TypeSpec = Parameters<typeof koffi.sizeof>[0];

/** A C function bound by koffi. */
export type NativeFunction = ReturnType<ReturnType<typeof koffi.load>['func']>;

/** An opaque C pointer. */
export type Pointer = bigint & { readonly __pointer?: never };

/** One output of a graph operation (`TF_Output`). */
export interface GraphOutput {
  readonly oper: Pointer;
  readonly index: number;
}

type Call<A extends readonly unknown[], R> = ((...args: A) => R) & {
  /** Makes the call on a libuv pool thread, and then calls `done` on the JavaScript thread. */
  async(...args: [...A, (error: Error | null, result: R) => void]): void;
};

/** An output parameter. The C function replaces the array's elements. */
type OutPointers = (Pointer | null)[];
type Dims = BigInt64Array | readonly bigint[];
type Bytes = Uint8Array | string;

/**
 * The part of TensorFlow's C API that Circlet calls (tensorflow/c/c_api.h, c/eager/c_api.h,
 * c/eager/c_api_experimental.h). As in those headers, the caller deletes the results of `New…`, `Allocate…`, `Resolve`
 * and `Execute`.
 */
export interface CApi {
  TF_Version: Call<[], string>;

  TF_NewStatus: Call<[], Pointer>;
  TF_DeleteStatus: Call<[status: Pointer], void>;
  TF_GetCode: Call<[status: Pointer], number>;
  TF_Message: Call<[status: Pointer], string>;

  TF_NewBuffer: Call<[], Pointer>;
  TF_DeleteBuffer: Call<[buffer: Pointer], void>;

  TF_AllocateTensor: Call<[dtype: number, dims: Dims, numDims: number, bytes: number], Pointer>;
  TF_NewTensor: Call<
    [
      dtype: number,
      dims: Dims,
      numDims: number,
      data: Pointer,
      bytes: number,
      deallocator: Pointer,
      argument: Pointer | null,
    ],
    Pointer | null
  >;
  TF_DeleteTensor: Call<[tensor: Pointer], void>;
  TF_TensorMaybeMove: Call<[tensor: Pointer], Pointer | null>;
  TF_TensorType: Call<[tensor: Pointer], number>;
  TF_NumDims: Call<[tensor: Pointer], number>;
  TF_Dim: Call<[tensor: Pointer, index: number], number | bigint>;
  TF_TensorByteSize: Call<[tensor: Pointer], number | bigint>;
  TF_TensorData: Call<[tensor: Pointer], Pointer | null>;
  TF_StringInit: Call<[string: Pointer], void>;
  TF_StringCopy: Call<[destination: Pointer, source: Bytes, bytes: number], void>;
  TF_StringGetDataPointer: Call<[string: Pointer], Pointer | null>;
  TF_StringGetSize: Call<[string: Pointer], number | bigint>;
  TF_StringDealloc: Call<[string: Pointer], void>;

  TF_NewGraph: Call<[], Pointer>;
  TF_DeleteGraph: Call<[graph: Pointer], void>;
  TF_NewOperation: Call<[graph: Pointer, type: string, name: string], Pointer>;
  TF_AddInput: Call<[description: Pointer, input: GraphOutput], void>;
  TF_AddInputList: Call<[description: Pointer, inputs: readonly GraphOutput[], count: number], void>;
  TF_AddControlInput: Call<[description: Pointer, operation: Pointer], void>;
  TF_AddOperationControlInput: Call<[graph: Pointer, operation: Pointer, input: Pointer], void>;
  TF_SetDevice: Call<[description: Pointer, device: string], void>;
  TF_SetAttrString: Call<[description: Pointer, name: string, value: Bytes, bytes: number], void>;
  TF_SetAttrStringList: Call<
    [description: Pointer, name: string, values: readonly string[], bytes: BigUint64Array, count: number],
    void
  >;
  TF_SetAttrInt: Call<[description: Pointer, name: string, value: bigint], void>;
  TF_SetAttrIntList: Call<[description: Pointer, name: string, values: Dims, count: number], void>;
  TF_SetAttrFloat: Call<[description: Pointer, name: string, value: number], void>;
  TF_SetAttrFloatList: Call<
    [description: Pointer, name: string, values: Float32Array | readonly number[], count: number],
    void
  >;
  TF_SetAttrBool: Call<[description: Pointer, name: string, value: number], void>;
  TF_SetAttrBoolList: Call<[description: Pointer, name: string, values: Uint8Array, count: number], void>;
  TF_SetAttrType: Call<[description: Pointer, name: string, value: number], void>;
  TF_SetAttrTypeList: Call<[description: Pointer, name: string, values: Int32Array, count: number], void>;
  TF_SetAttrShape: Call<[description: Pointer, name: string, dims: Dims, numDims: number], void>;
  TF_SetAttrShapeList: Call<
    [description: Pointer, name: string, dims: Dims[], numDims: Int32Array, count: number],
    void
  >;
  TF_SetAttrTensor: Call<[description: Pointer, name: string, tensor: Pointer, status: Pointer], void>;
  TF_SetAttrFuncName: Call<[description: Pointer, name: string, value: string, bytes: number], void>;
  TF_FinishOperation: Call<[description: Pointer, status: Pointer], Pointer>;
  TF_OperationOutputType: Call<[output: GraphOutput], number>;
  TF_OperationNumOutputs: Call<[operation: Pointer], number>;
  TF_GraphGetTensorNumDims: Call<[graph: Pointer, output: GraphOutput, status: Pointer], number>;
  TF_GraphGetTensorShape: Call<
    [graph: Pointer, output: GraphOutput, dims: BigInt64Array, numDims: number, status: Pointer],
    void
  >;
  TF_GraphToFunctionWithControlOutputs: Call<
    [
      graph: Pointer,
      name: string,
      appendHash: number,
      numOperations: number,
      operations: readonly Pointer[] | null,
      numInputs: number,
      inputs: readonly GraphOutput[],
      numOutputs: number,
      outputs: readonly GraphOutput[],
      outputNames: readonly string[] | null,
      numControlOutputs: number,
      controlOutputs: readonly Pointer[] | null,
      controlOutputNames: readonly string[] | null,
      options: Pointer | null,
      description: string | null,
      status: Pointer,
    ],
    Pointer
  >;
  TF_DeleteFunction: Call<[fn: Pointer], void>;
  TF_FunctionToFunctionDef: Call<[fn: Pointer, buffer: Pointer, status: Pointer], void>;
  TF_FunctionImportFunctionDef: Call<[proto: Uint8Array, bytes: number, status: Pointer], Pointer>;

  TFE_NewContextOptions: Call<[], Pointer>;
  TFE_ContextOptionsSetConfig: Call<[options: Pointer, proto: Uint8Array, bytes: number, status: Pointer], void>;
  TFE_DeleteContextOptions: Call<[options: Pointer], void>;
  TFE_NewContext: Call<[options: Pointer, status: Pointer], Pointer>;
  TFE_DeleteContext: Call<[context: Pointer], void>;
  TFE_ContextListDevices: Call<[context: Pointer, status: Pointer], Pointer>;
  TF_DeviceListCount: Call<[list: Pointer], number>;
  TF_DeviceListName: Call<[list: Pointer, index: number, status: Pointer], string>;
  TF_DeviceListMemoryBytes: Call<[list: Pointer, index: number, status: Pointer], number | bigint>;
  TF_DeviceListType: Call<[list: Pointer, index: number, status: Pointer], string>;
  TF_DeleteDeviceList: Call<[list: Pointer], void>;
  TFE_ContextAddFunction: Call<[context: Pointer, fn: Pointer, status: Pointer], void>;
  TFE_ContextRemoveFunction: Call<[context: Pointer, name: string, status: Pointer], void>;
  TFE_NewOp: Call<[context: Pointer, name: string, status: Pointer], Pointer>;
  TFE_DeleteOp: Call<[op: Pointer], void>;
  TFE_OpSetDevice: Call<[op: Pointer, device: string, status: Pointer], void>;
  TFE_OpAddInput: Call<[op: Pointer, handle: Pointer, status: Pointer], void>;
  TFE_OpAddInputList: Call<[op: Pointer, handles: readonly Pointer[], count: number, status: Pointer], void>;
  TFE_OpSetAttrString: Call<[op: Pointer, name: string, value: Bytes, bytes: number], void>;
  TFE_OpSetAttrInt: Call<[op: Pointer, name: string, value: bigint], void>;
  TFE_OpSetAttrIntList: Call<[op: Pointer, name: string, values: Dims, count: number], void>;
  TFE_OpSetAttrFloat: Call<[op: Pointer, name: string, value: number], void>;
  TFE_OpSetAttrFloatList: Call<
    [op: Pointer, name: string, values: Float32Array | readonly number[], count: number],
    void
  >;
  TFE_OpSetAttrBool: Call<[op: Pointer, name: string, value: number], void>;
  TFE_OpSetAttrBoolList: Call<[op: Pointer, name: string, values: Uint8Array, count: number], void>;
  TFE_OpSetAttrType: Call<[op: Pointer, name: string, value: number], void>;
  TFE_OpSetAttrTypeList: Call<[op: Pointer, name: string, values: Int32Array, count: number], void>;
  TFE_OpSetAttrShape: Call<[op: Pointer, name: string, dims: Dims, numDims: number, status: Pointer], void>;
  TFE_Execute: Call<[op: Pointer, results: OutPointers, numResults: [number], status: Pointer], void>;
  TFE_NewCancellationManager: Call<[], Pointer>;
  TFE_DeleteCancellationManager: Call<[manager: Pointer], void>;
  TFE_CancellationManagerStartCancel: Call<[manager: Pointer], void>;
  TFE_OpSetCancellationManager: Call<[op: Pointer, manager: Pointer, status: Pointer], void>;
  TFE_NewTensorHandle: Call<[tensor: Pointer, status: Pointer], Pointer>;
  TFE_DeleteTensorHandle: Call<[handle: Pointer], void>;
  TFE_TensorHandleNumDims: Call<[handle: Pointer, status: Pointer], number>;
  TFE_TensorHandleDim: Call<[handle: Pointer, index: number, status: Pointer], number | bigint>;
  TFE_TensorHandleDataType: Call<[handle: Pointer], number>;
  TFE_TensorHandleResolve: Call<[handle: Pointer, status: Pointer], Pointer>;
  TFE_TensorHandleCopyToDevice: Call<[handle: Pointer, context: Pointer, device: string, status: Pointer], Pointer>;
  TFE_TensorHandleDeviceName: Call<[handle: Pointer, status: Pointer], string>;
  TFE_TensorHandleCopySharingTensor: Call<[handle: Pointer, status: Pointer], Pointer>;

  TF_NewSessionOptions: Call<[], Pointer>;
  TF_SetConfig: Call<[options: Pointer, proto: Uint8Array, bytes: number, status: Pointer], void>;
  TF_DeleteSessionOptions: Call<[options: Pointer], void>;
  TF_LoadSessionFromSavedModel: Call<
    [
      options: Pointer,
      runOptions: Pointer | null,
      directory: string,
      tags: readonly string[],
      numTags: number,
      graph: Pointer,
      metaGraph: Pointer | null,
      status: Pointer,
    ],
    Pointer | null
  >;
  TF_CloseSession: Call<[session: Pointer, status: Pointer], void>;
  TF_DeleteSession: Call<[session: Pointer, status: Pointer], void>;
  TF_GraphOperationByName: Call<[graph: Pointer, name: string], Pointer | null>;
  TF_SessionRun: Call<
    [
      session: Pointer,
      runOptions: Pointer | null,
      inputs: readonly GraphOutput[],
      inputValues: readonly Pointer[],
      numInputs: number,
      outputs: readonly GraphOutput[],
      outputValues: OutPointers,
      numOutputs: number,
      targets: readonly Pointer[] | null,
      numTargets: number,
      metadata: Pointer | null,
      status: Pointer,
    ],
    void
  >;
}

type Declare = (name: string, result: TypeSpec, parameters: TypeSpec[]) => NativeFunction;

/** Binds every function of {@link CApi}; symbols are looked up on the first call (koffi's lazy mode). */
export function declareCApi(declare: Declare): CApi {
  const ptr = 'void *';
  const int = 'int';
  const sizeT = 'size_t';
  const str = 'str';
  const u8 = 'uint8_t';
  const i64 = 'int64_t';
  const bytes = koffi.pointer('uint8_t');
  const dims = koffi.pointer('int64_t');
  const ints = koffi.pointer('int');
  const floats = koffi.pointer('float');
  const output = koffi.struct({ oper: ptr, index: int });
  const outputs = koffi.pointer(output);
  const pointers = koffi.pointer(ptr);
  const strings = koffi.pointer('str');
  const outPointers = koffi.out(koffi.pointer(ptr));

  const table: Record<keyof CApi, [result: TypeSpec, parameters: TypeSpec[]]> = {
    TF_Version: [str, []],
    TF_NewStatus: [ptr, []],
    TF_DeleteStatus: ['void', [ptr]],
    TF_GetCode: [int, [ptr]],
    TF_Message: [str, [ptr]],
    TF_NewBuffer: [ptr, []],
    TF_DeleteBuffer: ['void', [ptr]],
    TF_AllocateTensor: [ptr, [int, dims, int, sizeT]],
    TF_NewTensor: [ptr, [int, dims, int, ptr, sizeT, ptr, ptr]],
    TF_DeleteTensor: ['void', [ptr]],
    TF_TensorMaybeMove: [ptr, [ptr]],
    TF_TensorType: [int, [ptr]],
    TF_NumDims: [int, [ptr]],
    TF_Dim: [i64, [ptr, int]],
    TF_TensorByteSize: [sizeT, [ptr]],
    TF_TensorData: [ptr, [ptr]],
    TF_StringInit: ['void', [ptr]],
    TF_StringCopy: ['void', [ptr, bytes, sizeT]],
    TF_StringGetDataPointer: [ptr, [ptr]],
    TF_StringGetSize: [sizeT, [ptr]],
    TF_StringDealloc: ['void', [ptr]],
    TF_NewGraph: [ptr, []],
    TF_DeleteGraph: ['void', [ptr]],
    TF_NewOperation: [ptr, [ptr, str, str]],
    TF_AddInput: ['void', [ptr, output]],
    TF_AddInputList: ['void', [ptr, outputs, int]],
    TF_AddControlInput: ['void', [ptr, ptr]],
    TF_AddOperationControlInput: ['void', [ptr, ptr, ptr]],
    TF_SetDevice: ['void', [ptr, str]],
    TF_SetAttrString: ['void', [ptr, str, bytes, sizeT]],
    TF_SetAttrStringList: ['void', [ptr, str, strings, koffi.pointer('size_t'), int]],
    TF_SetAttrInt: ['void', [ptr, str, i64]],
    TF_SetAttrIntList: ['void', [ptr, str, dims, int]],
    TF_SetAttrFloat: ['void', [ptr, str, 'float']],
    TF_SetAttrFloatList: ['void', [ptr, str, floats, int]],
    TF_SetAttrBool: ['void', [ptr, str, u8]],
    TF_SetAttrBoolList: ['void', [ptr, str, bytes, int]],
    TF_SetAttrType: ['void', [ptr, str, int]],
    TF_SetAttrTypeList: ['void', [ptr, str, ints, int]],
    TF_SetAttrShape: ['void', [ptr, str, dims, int]],
    TF_SetAttrShapeList: ['void', [ptr, str, 'void **', ints, int]],
    TF_SetAttrTensor: ['void', [ptr, str, ptr, ptr]],
    TF_SetAttrFuncName: ['void', [ptr, str, str, sizeT]],
    TF_FinishOperation: [ptr, [ptr, ptr]],
    TF_OperationOutputType: [int, [output]],
    TF_OperationNumOutputs: [int, [ptr]],
    TF_GraphGetTensorNumDims: [int, [ptr, output, ptr]],
    TF_GraphGetTensorShape: ['void', [ptr, output, koffi.out(dims), int, ptr]],
    TF_GraphToFunctionWithControlOutputs: [
      ptr,
      [ptr, str, u8, int, pointers, int, outputs, int, outputs, strings, int, pointers, strings, ptr, str, ptr],
    ],
    TF_DeleteFunction: ['void', [ptr]],
    TF_FunctionToFunctionDef: ['void', [ptr, ptr, ptr]],
    TF_FunctionImportFunctionDef: [ptr, [bytes, sizeT, ptr]],
    TFE_NewContextOptions: [ptr, []],
    TFE_ContextOptionsSetConfig: ['void', [ptr, bytes, sizeT, ptr]],
    TFE_DeleteContextOptions: ['void', [ptr]],
    TFE_NewContext: [ptr, [ptr, ptr]],
    TFE_DeleteContext: ['void', [ptr]],
    TFE_ContextListDevices: [ptr, [ptr, ptr]],
    TF_DeviceListCount: [int, [ptr]],
    TF_DeviceListName: [str, [ptr, int, ptr]],
    TF_DeviceListMemoryBytes: [i64, [ptr, int, ptr]],
    TF_DeviceListType: [str, [ptr, int, ptr]],
    TF_DeleteDeviceList: ['void', [ptr]],
    TFE_ContextAddFunction: ['void', [ptr, ptr, ptr]],
    TFE_ContextRemoveFunction: ['void', [ptr, str, ptr]],
    TFE_NewOp: [ptr, [ptr, str, ptr]],
    TFE_DeleteOp: ['void', [ptr]],
    TFE_OpSetDevice: ['void', [ptr, str, ptr]],
    TFE_OpAddInput: ['void', [ptr, ptr, ptr]],
    TFE_OpAddInputList: ['void', [ptr, pointers, int, ptr]],
    TFE_OpSetAttrString: ['void', [ptr, str, bytes, sizeT]],
    TFE_OpSetAttrInt: ['void', [ptr, str, i64]],
    TFE_OpSetAttrIntList: ['void', [ptr, str, dims, int]],
    TFE_OpSetAttrFloat: ['void', [ptr, str, 'float']],
    TFE_OpSetAttrFloatList: ['void', [ptr, str, floats, int]],
    TFE_OpSetAttrBool: ['void', [ptr, str, u8]],
    TFE_OpSetAttrBoolList: ['void', [ptr, str, bytes, int]],
    TFE_OpSetAttrType: ['void', [ptr, str, int]],
    TFE_OpSetAttrTypeList: ['void', [ptr, str, ints, int]],
    TFE_OpSetAttrShape: ['void', [ptr, str, dims, int, ptr]],
    TFE_Execute: ['void', [ptr, outPointers, koffi.inout(ints), ptr]],
    TFE_NewCancellationManager: [ptr, []],
    TFE_DeleteCancellationManager: ['void', [ptr]],
    TFE_CancellationManagerStartCancel: ['void', [ptr]],
    TFE_OpSetCancellationManager: ['void', [ptr, ptr, ptr]],
    TFE_NewTensorHandle: [ptr, [ptr, ptr]],
    TFE_DeleteTensorHandle: ['void', [ptr]],
    TFE_TensorHandleNumDims: [int, [ptr, ptr]],
    TFE_TensorHandleDim: [i64, [ptr, int, ptr]],
    TFE_TensorHandleDataType: [int, [ptr]],
    TFE_TensorHandleResolve: [ptr, [ptr, ptr]],
    TFE_TensorHandleCopyToDevice: [ptr, [ptr, ptr, str, ptr]],
    TFE_TensorHandleDeviceName: [str, [ptr, ptr]],
    TFE_TensorHandleCopySharingTensor: [ptr, [ptr, ptr]],
    TF_NewSessionOptions: [ptr, []],
    TF_SetConfig: ['void', [ptr, bytes, sizeT, ptr]],
    TF_DeleteSessionOptions: ['void', [ptr]],
    TF_LoadSessionFromSavedModel: [ptr, [ptr, ptr, str, strings, int, ptr, ptr, ptr]],
    TF_CloseSession: ['void', [ptr, ptr]],
    TF_DeleteSession: ['void', [ptr, ptr]],
    TF_GraphOperationByName: [ptr, [ptr, str]],
    TF_SessionRun: ['void', [ptr, ptr, outputs, pointers, int, outputs, outPointers, int, pointers, int, ptr, ptr]],
  };
  const entries = Object.entries(table).map(([name, signature]) => [name, declare(name, ...signature)]);
  // The table's C signatures match the types of CApi, but koffi cannot express that to the compiler.
  return Object.fromEntries(entries) as CApi;
}
