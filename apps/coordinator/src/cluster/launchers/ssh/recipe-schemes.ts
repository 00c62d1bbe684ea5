import { expandHome } from '@circlet/common';
import { readIfPresent } from '../../run-folder/status-file.ts';
import { resumePoint } from '../../settings/resume-point.ts';

/** The flags that can name the file of a job's recipe. */
export interface RecipeFlags {
  readonly runs: string;
  readonly recipe?: string | undefined;
  readonly resume?: string | undefined;
  readonly runDir?: string | undefined;
}

/** Reading a URL with one of these may need credentials. */
const SCHEMES = ['s3://', 'hf://'];

/**
 * Returns the kinds of URL in the job's recipe, as this host has it. A resumed run names its data only there, and the
 * launcher's machine may lack that file.
 */
export function recipeSchemes({ runs, recipe, resume, runDir }: RecipeFlags): string[] {
  const storedIn = (run: string | undefined): string | undefined => {
    try {
      return run === undefined ? undefined : resumePoint(expandHome(run), expandHome(runs)).recipe;
    } catch {
      // The run is new, or on another host.
      return undefined;
    }
  };
  const texts = [recipe, storedIn(resume), storedIn(runDir)].map((file) => file && readIfPresent(expandHome(file)));
  return SCHEMES.filter((scheme) => texts.some((text) => text?.includes(scheme)));
}
