/** Renders the HTML report and its figures from the data of one or more runs. All functions except `pngOf` are pure. */
export { type ComposedReport, composeReport } from './compose-report.ts';
export { composeFigures } from './figures/compose-figures.ts';
export type { BalancePanel, FigureFacts, GradientFacts, Sweep } from './figures/figure-facts.ts';
export { claims } from './figures/claims.ts';
export type { Gallery, GalleryRow, ImageMap, ModelSummary, PairScores, Places, Sheet } from '@circlet/common/internal';
export { pngOf } from './png.ts';
export { recipeDifference } from './recipe-difference.ts';
export type { ClusterHistory, Curves, Fact, HistoryEvent, RunFacts, WorkFacts } from './run-facts.ts';
