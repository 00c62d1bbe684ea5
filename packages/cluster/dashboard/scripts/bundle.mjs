// Puts the page's files into dist/page: the program as one file, the style, the type face and index.html.
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { bundlePage } from '../../../../tools/nx-plugin/bundle-page.mjs';

const { resolve } = createRequire(import.meta.url);
await bundlePage('page', 'esm');
const styles = [resolve('uplot/dist/uPlot.min.css'), 'static/colours.css', 'static/page.css'];
writeFileSync('dist/page/page.css', styles.map((path) => readFileSync(path, 'utf8')).join('\n'));
copyFileSync('static/index.html', 'dist/page/index.html');
copyFileSync('static/icon.svg', 'dist/page/icon.svg');
copyFileSync(resolve('@fontsource-variable/inter/files/inter-latin-wght-normal.woff2'), 'dist/page/inter.woff2');
