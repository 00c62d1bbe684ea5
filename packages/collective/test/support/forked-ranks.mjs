// usage: node forked-ranks.mjs SIZE [FAULT], where a fault such as "1 during" says which rank exits, and when
import { forkGroup } from '@circlet/collective';

const [size, fault] = process.argv.slice(2);
const exitAt = (rank, moment) => fault === `${rank} ${moment}` && process.exit(7);

exitAt(process.send === undefined ? 0 : 1, 'before');
// Process managers await this message, and rank 0 must ignore it.
process.send?.('ready');
const group = await forkGroup(Number(size));
if (fault === 'twice') await forkGroup(2);
await group.barrier({ name: 'start' });
exitAt(group.rank, 'during');
const values = Float32Array.of(1);
await group.allReduce(values, { name: 'values' });
console.log(`rank ${group.rank} of ${group.size} has the sum ${values[0]}`);
await group.barrier({ name: 'end' });
await group[Symbol.asyncDispose]();
exitAt(group.rank, 'after');
