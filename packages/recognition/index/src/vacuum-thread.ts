// This thread runs a VACUUM on a connection of its own, because a large file would block the event loop for seconds.
import { DatabaseSync } from 'node:sqlite';
import { workerData } from 'node:worker_threads';

const { path, timeout, sql } = workerData as { path: string; timeout: number; sql: string };
using database = new DatabaseSync(path, { timeout });
database.exec(sql);
