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
