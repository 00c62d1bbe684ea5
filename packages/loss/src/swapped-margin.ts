// This file imports no tfjs, so that the trainer's `--check` can use it as `@circlet/loss/internal`.

/** Returns a warning if a margin on the cosine looks like the scale, whose option is named `scaleName`. */
export function swappedMarginWarning(scale: number, margin: number, scaleName = 'gamma'): string | null {
  if (!(margin > 1 && scale < margin)) return null;
  return `margin is ${margin}, although no cosine exceeds 1. Are ${scaleName} and margin swapped?`;
}

export function warnOfSwappedMargin(loss: string, scale: number, margin: number, scaleName?: string): void {
  const warning = swappedMarginWarning(scale, margin, scaleName);
  if (warning !== null) console.warn(`${loss}: ${warning}`);
}
