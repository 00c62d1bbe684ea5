import type { ControlBodies } from '@circlet/protocol';
import { dropShard, type RankState } from '@circlet/worker/simulation';
import type { SimulatedProcess } from './process.ts';
import type { RingEnd } from './ring.ts';
import type { SimulatedTrainer } from './trainer.ts';
import type { SimulatedSaves } from './training.ts';

interface RowsContext {
  readonly process: SimulatedProcess;
  readonly trainer: SimulatedTrainer;
  readonly end: RingEnd;
  readonly rankState: RankState;
  readonly saves: SimulatedSaves;
  readonly record: ControlBodies['prepare'];
  readonly signal: AbortSignal;
  /** The rows take this long to arrive, and the new trainer as long to build. */
  readonly moveMs: number;
  readonly onProblem: (text: string) => void;
  /** Plants the bug that a rank trains on with its old rows. */
  readonly keepsOldRows: boolean;
}

/** Models how a rank gets its rows of a sharded head, with the barriers of the real `moveRows`. A fault may strike between any two. */
export async function takeRows(context: RowsContext): Promise<void> {
  const { process, trainer, end, rankState, saves, record, signal, moveMs, onProblem, keepsOldRows } = context;
  const { rank, members, holders = [] } = record;
  const place = { rank, size: members.length };
  if (holders.length > 0) {
    if (rank === holders[0] && rank !== 0) saves.drop();
    const offered = await end.exchange('rows offered', 'urgent', trainer.rows, signal);
    for (const [shard, holder] of holders.entries()) {
      const rows = offered[holder];
      if (rows?.rank !== shard || rows.size !== holders.length || rows.replica !== trainer.held)
        onProblem(`generation ${record.generation} takes shard ${shard} from rank ${holder}, which lacks it`);
    }
    const keepsShard = holders.length === place.size && holders[rank] === rank;
    if (!keepsShard) await process.sleep(moveMs, signal);
    await end.exchange('rows received', 'urgent', null, signal);
    await end.exchange('rows moved', 'urgent', null, signal).catch(() => undefined);
    if (rank >= place.size) return dropShard(rankState);
    if (!keepsShard) await process.sleep(moveMs);
  }
  if (!keepsOldRows || holders.length === 0) trainer.rows = { ...place, replica: trainer.held };
  rankState.shard = place;
}
