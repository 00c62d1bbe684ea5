import { isPostgresUrl, openPostgresStore } from './postgres-store.ts';
import { openSqliteStore } from './sqlite-store.ts';
import type { Store, StoredModel } from './store.ts';

/** Opens the store at a location. If there is none, it makes one for the model `createFor`. @throws IndexError */
export function openStore(location: string, createFor: StoredModel | null): Promise<Store> {
  return (isPostgresUrl(location) ? openPostgresStore : openSqliteStore)(location, createFor);
}
