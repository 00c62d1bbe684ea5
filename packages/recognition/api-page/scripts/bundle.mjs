// Puts the page's script, styles and HTML into dist/page.
import { cpSync } from 'node:fs';
import { bundlePage } from '../../../../tools/nx-plugin/bundle-page.mjs';

await bundlePage('recognise');
cpSync('static', 'dist/page', { recursive: true });
