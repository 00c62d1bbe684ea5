// These are entries for ESLint's `no-restricted-syntax`. They keep the packages working in Jest and under `node --watch`.

const BUILT_IN =
  '/^(Object|Function|Array|(Big)?(Int|Uint|Float)\\d+(Clamped)?Array|(Shared)?ArrayBuffer|DataView|Buffer|URL|Blob|File|' +
  '(Weak)?(Map|Set)|Date|RegExp|Promise|AbortSignal|(Aggregate|Range|Reference|Syntax|Type)?Error)$/';

/** Each realm has its own built-in classes. */
export const acrossRealms = [
  `BinaryExpression[operator='instanceof'][right.name=${BUILT_IN}]`,
  `BinaryExpression[operator=/^[!=]==$/] > Identifier[name=${BUILT_IN}]`,
  `BinaryExpression[operator=/^[!=]==$/] > MemberExpression[object.name=${BUILT_IN}][property.name='prototype']`,
  "ImportSpecifier[imported.name='isDeepStrictEqual']",
].map((selector) => ({
  selector,
  message: "This fails for a value from another realm, as in Jest. Use '@circlet/common/internal/realms'.",
}));

/** A child must not inherit what Node has set up for the user's own program. */
export const nodeChildren = [
  "NewExpression[callee.name='Worker']",
  "ImportDeclaration[source.value='node:child_process'] > ImportSpecifier[imported.name='fork']",
  "CallExpression[callee.name=/^(spawn|execFile)(Sync)?$/][arguments.0.property.name='execPath']",
].map((selector) => ({
  selector,
  message: "Start Node's processes and threads with spawnNode, runNode or startThread of '@circlet/common/internal'.",
}));
