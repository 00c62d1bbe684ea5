export { callCommand } from './call-command.ts';
export type { Report } from './output/report.ts';
