/** Looks up the style sheet's colors for drawing on a canvas. The cache is cleared when the theme changes. */
export interface Colours {
  of(name: string): string;
}

export function pageColours(onChange: () => void): Colours {
  let cache = new Map<string, string>();
  const clearCache = (): void => {
    cache = new Map();
    onChange();
  };
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', clearCache);
  matchMedia('(prefers-contrast: more)').addEventListener('change', clearCache);
  return {
    of(name) {
      const value = cache.get(name) ?? getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
      cache.set(name, value);
      return value;
    },
  };
}
