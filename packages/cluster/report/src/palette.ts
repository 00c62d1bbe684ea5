/** Maps a color's name to a value for an SVG attribute. */
export type Palette = (name: Colour) => string;

/** The dashboard's color names. `ground` is the background, `ink` is text, and `loss` to `rate` are for curves. */
export type Colour =
  | 'ground'
  | 'card'
  | 'raised'
  | 'ink'
  | 'muted'
  | 'hairline'
  | 'line'
  | 'accent'
  | 'loss'
  | 'recall'
  | 'speed'
  | 'rate'
  | 'good'
  | 'warn'
  | 'bad';

/** Figures in the page use CSS variables, so they follow the reader's light or dark theme. */
export const pagePalette: Palette = (name) => `var(--${name})`;

/** Returns the palette for standalone files: the light colors, which the style sheet defines first. */
export function filePalette(styleSheet: string): Palette {
  const colours = new Map<string, string>();
  for (const [, name = '', value = ''] of styleSheet.matchAll(/--([a-z0-9-]+):\s*(#[0-9a-f]{6})\b/gi)) {
    if (!colours.has(name)) colours.set(name, value);
  }
  return (name) => colours.get(name) ?? '#000000';
}

/** The line styles of compared runs: four solid colors, and then the same colors dashed and dotted. */
export const SERIES_STYLES: readonly { readonly colour: Colour; readonly dash: string }[] = ['', '6 3', '2 3'].flatMap(
  (dash) => (['loss', 'recall', 'speed', 'rate'] as const).map((colour) => ({ colour, dash })),
);
