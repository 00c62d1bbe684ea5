import { bindLanes, connectGroup, type Group } from '@circlet/collective';

/** Sends this process's socket addresses to the self-test `circlet doctor`, which answers with those of all ranks. */
export type Rendezvous = (
  endpoints: readonly string[],
) => Promise<{ readonly rank: number; readonly endpoints: readonly (readonly string[])[] }>;

/** Binds sockets (lanes), and forms a process group with the doctor's other test processes. @throws ConnectError */
export async function probeGroup(rendezvous: Rendezvous): Promise<Group> {
  const lanes = await bindLanes();
  const { rank, endpoints } = await rendezvous(lanes.endpoints);
  return await connectGroup(lanes, { job: 'doctor', generation: 1, rank, endpoints });
}
