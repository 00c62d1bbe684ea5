import type { StepConfiguration } from '../step/configuration.ts';
import { timeStart } from './one-start.ts';

// table.ts starts this program with a network, a precision and a thread count. It prints its startup times as JSON.
const [network, precision, threads] = process.argv.slice(2);
const configuration = { network, precision, batch: 8 } as StepConfiguration;
console.log(JSON.stringify(await timeStart(configuration, Number(threads))));
