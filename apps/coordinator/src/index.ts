export { callCommand } from './cli/call-command.ts';
export type { Report } from './output/report.ts';
