const BYTE_UNITS = ['kB', 'MB', 'GB', 'TB'] as const;

/** Formats a size in decimal units, with at most one decimal place: `1.3 GB`, `64 kB`. */
export function formatBytes(bytes: number): string {
  let value = bytes / 1e3;
  let unit = 0;
  while (value >= 999.5 && unit < BYTE_UNITS.length - 1) {
    value /= 1e3;
    unit++;
  }
  return `${value < 10 ? Number(value.toFixed(1)) : Math.round(value)} ${BYTE_UNITS[unit]}`;
}

/** Formats a number with thousands separators: `4500` becomes `4,500`. */
export function formatCount(value: number): string {
  return value.toLocaleString('en');
}

/** Formats a count with its noun, as in `1 step` and `4,500 steps`. */
export function counted(count: number, singular: string, plural = `${singular}s`): string {
  return `${formatCount(count)} ${count === 1 ? singular : plural}`;
}

/** Formats a score with the digits that the half-width of its confidence interval justifies: `0.31 ± 0.05`. */
export function formatScore(value: number, margin?: number): string {
  if (margin === undefined || !(margin > 0)) return value.toFixed(3);
  // A margin keeps two digits if it begins with 1 or 2, and one otherwise.
  const decimals = Math.min(4, Math.max(2, Math.ceil(-Math.log10(margin / 2.95))));
  return `${value.toFixed(decimals)} ± ${Math.max(margin, 1e-4).toFixed(decimals)}`;
}

/** Returns what follows a score that leaves out queries, and nothing for any other score. */
export function leftOutSuffix(numQueries = 0): string {
  return numQueries === 0 ? '' : `, queries left out: ${formatCount(numQueries)}`;
}

/** Formats a speed such as images per second. Below 10 it keeps two significant digits, so it never reads 0. */
export function formatSpeed(perSecond: number): string {
  return perSecond < 10 ? String(Number(perSecond.toPrecision(2))) : perSecond.toFixed(0);
}

/** Formats a duration in its two largest units: `75` becomes `1 min 15 s`. */
export function duration(seconds: number): string {
  const rounded = Math.round(seconds);
  const minutes = Math.floor(rounded / 60);
  const hours = Math.floor(minutes / 60);
  if (hours > 0) return `${hours} h ${minutes % 60} min`;
  return minutes > 0 ? `${minutes} min ${rounded % 60} s` : `${rounded} s`;
}

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

/** Escapes text for use between HTML or XML tags, or in a quoted attribute. */
export function escapeHtml(text: string): string {
  return text.replaceAll(/[&<>"']/g, (character) => ENTITIES[character] as string);
}
