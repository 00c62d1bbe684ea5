/**
 * Tracks the partitions between simulated hosts, which can be one-way. As with TCP, data is delivered once a partition
 * heals.
 */
export interface Network {
  isCut(from: string, to: string): boolean;
  /** Returns whether two hosts are cut off from each other in either direction. */
  isApart(a: string, b: string): boolean;
  /** Returns whether any partition or firewall involves a host. */
  isTouched(place: string): boolean;
  cut(from: string, to: string): void;
  heal(from: string, to: string): void;
  /** Returns whether a firewall drops new connections from one worker's host to another's. Those that exist go on. */
  isBlocked(from: string, to: string): boolean;
  setFirewall(place: string, drops: 'incoming' | 'outgoing' | null): void;
  healAll(): void;
  /** Breaks a host's connections to its peers, as a TCP reset does. New ones succeed. */
  reset(place: string): void;
  onReset(listener: (place: string) => void): void;
  /** Adds a listener for every change of the partitions. */
  onChange(listener: () => void): void;
}

export const COORDINATOR = 'coordinator';

export function simulatedNetwork(): Network {
  const cuts = new Map<string, readonly [string, string]>();
  const firewalls = new Map<string, 'incoming' | 'outgoing' | null>();
  const listeners: (() => void)[] = [];
  const resetListeners: ((place: string) => void)[] = [];
  const changed = (): void => listeners.forEach((listener) => listener());
  const isCut = (from: string, to: string): boolean => cuts.size > 0 && cuts.has(`${from} ${to}`);
  return {
    isCut,
    isApart: (a, b) => isCut(a, b) || isCut(b, a),
    isTouched: (place) => firewalls.get(place) != null || [...cuts.values()].some((pair) => pair.includes(place)),
    cut(from, to) {
      cuts.set(`${from} ${to}`, [from, to]);
      changed();
    },
    heal(from, to) {
      if (cuts.delete(`${from} ${to}`)) changed();
    },
    isBlocked: (from, to) => firewalls.get(from) === 'outgoing' || firewalls.get(to) === 'incoming',
    setFirewall(place, drops) {
      firewalls.set(place, drops);
      changed();
    },
    healAll() {
      firewalls.clear();
      cuts.clear();
      changed();
    },
    reset: (place) => resetListeners.forEach((listener) => listener(place)),
    onReset: (listener) => void resetListeners.push(listener),
    onChange: (listener) => void listeners.push(listener),
  };
}
