import type { Campaign } from './campaign.ts';
import { chaos } from './chaos/chaos.ts';
import { endurance } from './chaos/endurance.ts';
import { fuzz } from './fuzz/fuzz.ts';
import { simulation } from './simulation/simulation.ts';

/** The campaigns run in this order. */
export const CAMPAIGNS: readonly Campaign[] = [fuzz, simulation, chaos, endurance];
