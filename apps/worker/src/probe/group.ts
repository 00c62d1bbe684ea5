import { bindLanes, connectGroup, type Group } from '@circlet/collective';

/** Sends the socket addresses of this test process (a probe) to `circlet doctor`, which answers with all ranks'. */
export type Rendezvous = (
  endpoints: readonly string[],
) => Promise<{ readonly rank: number; readonly endpoints: readonly (readonly string[])[] }>;

/** Forms a process group with the other probes that the doctor has started. @throws ConnectError */
export async function probeGroup(rendezvous: Rendezvous): Promise<Group> {
  const lanes = await bindLanes();
  const { rank, endpoints } = await rendezvous(lanes.endpoints);
  return await connectGroup(lanes, { job: 'doctor', generation: 1, rank, endpoints });
}
