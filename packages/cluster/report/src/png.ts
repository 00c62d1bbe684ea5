import { createRequire } from 'node:module';

/** The PNG has two pixels for each SVG unit, for high-density screens. */
const DOTS_PER_INCH = 2 * 72;

/** Circlet brings the figures' font, because a container or a compute node often has none. */
const FONTS = [
  '@expo-google-fonts/inter/400Regular/Inter_400Regular.ttf',
  '@expo-google-fonts/inter/600SemiBold/Inter_600SemiBold.ttf',
];

/** Renders an SVG figure to PNG. Characters that its font lacks come from this machine's fonts. */
export async function pngOf(svg: string): Promise<Buffer> {
  // sharp is imported lazily, because the HTML page does not need it.
  const { default: sharp } = await import('sharp');
  // sharp takes a font file only to draw a text. The font is then known to the whole process.
  for (const font of FONTS) {
    await sharp({ text: { text: 'a', fontfile: createRequire(import.meta.url).resolve(font) } }).metadata();
  }
  return await sharp(Buffer.from(svg), { density: DOTS_PER_INCH }).png().toBuffer();
}
