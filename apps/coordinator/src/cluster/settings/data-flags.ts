import { resolve } from 'node:path';
import { expandHome, UsageError } from '@circlet/common';
import { isS3Url } from '@circlet/storage';

interface DataFlags {
  readonly data?: string | undefined;
  readonly moreData?: readonly string[];
  readonly validateOn?: readonly string[];
  readonly set?: readonly string[];
}

/** Turns further data sets, weights and verification sets into overrides of the recipe, so that `data` is a plain path. @throws UsageError */
export function withDataSets<Flags extends DataFlags>(flags: Flags): Flags {
  const first = flags.data === undefined ? undefined : weightedSource(flags.data);
  const more = (flags.moreData ?? [])
    .map(weightedSource)
    .map((set) => ({ ...set, source: absoluteSource(set.source) }));
  const settings = [
    ...verificationSettings(flags),
    ...(first?.weight === undefined ? [] : [`data.weight=${first.weight}`]),
    ...(more.length === 0 ? [] : [`data.more=${JSON.stringify(more)}`]),
  ];
  return settings.length === 0 ? flags : { ...flags, data: first?.source, set: [...settings, ...(flags.set ?? [])] };
}

/** Returns `--validate-on` in the form of `--set`. */
export function verificationSettings({ validateOn = [] }: DataFlags): string[] {
  return validateOn.length === 0 ? [] : [`validation.verification=${JSON.stringify(validateOn.map(verificationSet))}`];
}

/** Resolves the path of a data set, because workers may start in another folder. */
export function absoluteSource(source: string): string {
  return source === 'emoji' || isS3Url(source) ? source : resolve(source);
}

/** Parses `PATH,pairs=FILE,kind=KIND`. The recipe's schema reports an unknown option later. */
function verificationSet(text: string): Record<string, string> {
  const [source = '', ...options] = text.split(/,(?=\w+=)/);
  const entries = options.map((option) => {
    const [key, value] = [option.slice(0, option.indexOf('=')), option.slice(option.indexOf('=') + 1)];
    return [key, key === 'pairs' ? resolve(expandHome(value)) : value] as const;
  });
  return { source: absoluteSource(source), ...Object.fromEntries(entries) };
}

function weightedSource(text: string): { readonly source: string; readonly weight?: number } {
  const [, source = text, weight] = /^(.+),weight=([^/]*)$/s.exec(text) ?? [];
  if (weight === undefined) return { source };
  if (/^[1-9]\d*$/.test(weight)) return { source: expandHome(source), weight: Number(weight) };
  throw new UsageError(
    `--data: expected a whole number from 1 as the weight of ${source}, got '${weight}'. To train less on this data set, give the others a larger weight.`,
  );
}
