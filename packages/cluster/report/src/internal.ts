// The benchmarks draw their pictures with the report's charts.
export { type Line, type LineChart, lineChart } from './chart/line-chart.ts';
export { svgFile } from './chart/svg.ts';
export { markup } from './markup.ts';
export type { Colour } from './palette.ts';
