import { existsSync } from 'node:fs';

/** A replacement in the text of the built program. */
export interface Patch {
  readonly from: string;
  readonly to: string;
}

/** With this patch, augmentation changes the cached images, more in every epoch. */
export const AUGMENTATION_BUG: readonly Patch[] = [
  {
    from: 'pixels.set(values, jobIndex * imageBytes);',
    to: 'slot?.set(values); pixels.set(values, jobIndex * imageBytes);',
  },
];

/** Only a GPU worker fits its micro-batches to its memory. These patches make a CPU worker act like one that has 1 byte. */
export const FULL_GPU: readonly Patch[] = [
  { from: 'await availableGpuBytes(runtime, device?.gpu?.uuid)', to: '1' },
  { from: 'selectedDevice()?.gpu == null ? failureOf(error) : gpuFailureOf(', to: 'gpuFailureOf(' },
];

interface Patching {
  /** A program with these variables is patched, and so are the programs that it starts. */
  readonly env: Readonly<Record<string, string>>;
  /** Returns the patches whose text no process has found. */
  unapplied(): Patch[];
}

/** @param receiptPrefix The hook records each patch that it applies in a file whose path begins with this. */
export function patching(patches: readonly Patch[], receiptPrefix: string): Patching {
  const listed = patches.map((patch, index) => ({ ...patch, receipt: `${receiptPrefix}-${index}` }));
  const hook = `--import=${new URL('patch-hook.mjs', import.meta.url).href}`;
  const env = { NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} ${hook}`, TWIN_PATCHES: JSON.stringify(listed) };
  return {
    env: patches.length === 0 ? {} : env,
    unapplied: () => listed.filter(({ receipt }) => !existsSync(receipt)),
  };
}
