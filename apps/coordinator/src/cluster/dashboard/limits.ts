/**
 * The maximum size of the dashboard's saved plots, which take under 1 MB. Above it, the dashboard warns and starts
 * without them.
 */
export const MAX_PLOTS_BYTES: number = 2 * 2 ** 20;
