import type { Recipe } from './recipe.ts';

/**
 * Returns the recipe with which a checkpoint is used as a model. It is the checkpoint's own, but the data and the plugins
 * may have moved before a resume copied the checkpoint, so their paths are those of the run that it is in.
 */
export function withPathsOfRun(own: Recipe, ofRun: Recipe | null): Recipe {
  if (ofRun === null) return own;
  const { source, more, imageRoot } = ofRun.data;
  const hasSamePlugins = ofRun.plugins !== undefined && ofRun.pluginsHash === own.pluginsHash;
  return {
    ...own,
    ...(hasSamePlugins && { plugins: ofRun.plugins }),
    data: { ...own.data, source, imageRoot, ...(more && { more }) },
  };
}
