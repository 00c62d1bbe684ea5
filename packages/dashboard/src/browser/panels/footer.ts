import { byId, element } from '../element.ts';
import type { PageState } from '../page-state.ts';

/** Shows the run's folder and the address of its Prometheus metrics. */
export function footer(): (page: PageState) => void {
  const root = byId('foot');
  return ({ live }) => {
    const run = live?.run ?? null;
    if (run === null) return;
    root.replaceChildren(
      element('p', {}, 'The run is saved in ', element('code', {}, run.folder)),
      element('p', {}, 'Prometheus metrics are at ', element('code', {}, run.metrics)),
    );
  };
}
