import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { ROOT } from '../../../tools/reference/src/markdown.ts';

const DEFINES = /\bdefine(?:Backbone|Loss|Dataset|Transform)\(/;

/** The API reference leaves this line out of its examples. */
const IMPORTS =
  "import { defineBackbone, defineDataset, defineLoss, defineTransform, fromLayersModel, nn, tf, z } from 'circlet';\n";

/** Returns every plugin of the guides, the API reference and the examples as a TypeScript file, by a file name. */
export function documentedPlugins(): Map<string, string> {
  const files = ['docs/train', 'docs/scale', 'docs/use', 'docs/reference/api', 'examples'].flatMap((folder) =>
    readdirSync(join(ROOT, folder)).map((name) => join(ROOT, folder, name)),
  );
  const plugins = files
    .filter((file) => /\.(?:md|mjs)$/.test(file))
    .flatMap((file) => {
      const text = readFileSync(file, 'utf8');
      const blocks = file.endsWith('.md')
        ? [...text.matchAll(/^```[jt]s\n(.*?)^```/gms)].map(([, code = '']) => code)
        : [text];
      return blocks
        .filter((code) => DEFINES.test(code) && /^export /m.test(code))
        .map(
          (code, index) =>
            [`${basename(file)}-${index}.ts`, code.includes("from 'circlet'") ? code : IMPORTS + code] as const,
        );
    });
  return new Map(plugins);
}
