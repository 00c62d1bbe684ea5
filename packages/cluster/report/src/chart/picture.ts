import type { Markup } from '../markup.ts';
import type { Palette } from '../palette.ts';

/** A figure of the report, which is both inlined in the page and saved as a file. */
export interface Picture {
  /** The name of its files, without an extension. */
  readonly name: string;
  readonly title: string;
  /** The caption, which is also the alternative text. */
  readonly summary: string;
  /** The sprite sheet of its thumbnails, if it has any. */
  readonly sheet?: SheetDefinition;
  draw(palette: Palette): Drawing;
}

export interface Drawing {
  readonly width: number;
  readonly height: number;
  /** The SVG elements. */
  readonly content: Markup;
}

/** All charts have this width in SVG units. */
export const CHART_WIDTH = 640;

/** Formats a coordinate with at most two decimals. */
export function at(value: number): string {
  return String(Math.round(100 * value) / 100);
}

/** A sprite sheet of thumbnails, which is defined once in the page and in each file that uses it. */
export interface SheetDefinition {
  readonly id: string;
  readonly content: Markup;
}
