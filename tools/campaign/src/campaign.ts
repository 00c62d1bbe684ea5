/** The options of a campaign, which is a long, seeded search for failures. */
export interface CampaignOptions {
  /** The fraction of the full campaign to run. Tests use a small one. */
  readonly size: number;
  readonly seed: number;
  /** The names of the parts to run, such as single parsers. The default is all. */
  readonly parts?: readonly string[] | undefined;
  /** The size of every simulated cluster. By default each has 2 to 64 workers. */
  readonly workers?: number | undefined;
  /** The folder for failing inputs, which is created on the first failure. */
  readonly found: string;
  readonly print: (line: string) => void;
}

export interface CampaignResult {
  /** Whether the campaign found no failure. */
  readonly isGood: boolean;
  /** A Markdown report of what was tried. */
  readonly report: string;
}

/** A long search for failures. Its size and seed determine everything that it tries. */
export interface Campaign {
  readonly name: string;
  /** One sentence for `--help`. */
  readonly about: string;
  run(options: CampaignOptions): Promise<CampaignResult>;
  /** Runs a saved failing input again. Returns null if the file belongs to another campaign. */
  replay(path: string): Promise<CampaignResult | null>;
}
