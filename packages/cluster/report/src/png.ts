/** The PNG has two pixels for each SVG unit, for high-density screens. */
const DOTS_PER_INCH = 2 * 72;

/** Renders an SVG figure to PNG, with this machine's fonts. */
export async function pngOf(svg: string): Promise<Buffer> {
  // sharp is imported lazily, because the HTML page does not need it.
  const { default: sharp } = await import('sharp');
  return await sharp(Buffer.from(svg), { density: DOTS_PER_INCH }).png().toBuffer();
}
