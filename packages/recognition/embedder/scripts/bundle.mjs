// Puts the parts of the page that compares two images into dist/page.
import { cpSync } from 'node:fs';
import { baseStyleFile } from '@circlet/api-page';
import { bundlePage } from '../../../../tools/nx-plugin/bundle-page.mjs';

await bundlePage('page');
cpSync('static', 'dist/page', { recursive: true });
cpSync(baseStyleFile, 'dist/page/page.css');
