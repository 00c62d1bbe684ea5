import * as grafana from '@grafana/grafana-foundation-sdk/dashboard';
import { DETAIL_ROWS } from './detail.ts';
import { DATASOURCE, rate, RUN, stat, status, WINDOW, WORKER, workerTable } from './panels.ts';

/** A run that has ended keeps its last value for as long as it is in the dashboard's time range. */
const last = (selector: string): string => `last_over_time(${selector}[$__range])`;
/** A run that was restarted on another host has two series, of which this keeps one. */
const lastOfRun = (metric: string): string => `max by (run) (${last(`${metric}{${RUN}}`)})`;

const OVERVIEW = [
  status('State', 'The last known state of each run. "unreachable" means that its coordinator does not answer.', [
    [
      `label_replace(circlet:run_unreachable{${RUN}}, "state", "unreachable", "", "") * 0 + 2`,
      `circlet:run_state{${RUN}, state=~"failed|preempted|stalled"} * 0 + 2`,
      `circlet:run_state{${RUN}, state=~"waiting|rendezvous"} * 0 + 1`,
      `circlet:run_state{${RUN}} * 0`,
    ].join(' or on (run) '),
    '· {{state}}',
  ]),
  status('Alerts', 'The alerts that fire now. The troubleshooting guide has their remedies.', [
    `ALERTS{${RUN}, alertstate="firing", severity="critical"} * 2 or ALERTS{${RUN}, alertstate="firing"}` +
      ` or on (run) label_replace(circlet:run_state{${RUN}} * 0, "alertname", "no alert", "", "")`,
    '· {{alertname}}',
  ]),
  stat('Progress', 'percentunit', 'The fraction of the planned steps that is done.', [
    `${lastOfRun('circlet_step')} / (${lastOfRun('circlet_steps_planned')} > 0)`,
  ]),
  // Unlike a rate, a slope is also right for a run that is younger than its window, but not for one that has gone back.
  stat('Time left', 'dtdurations', 'The remaining steps, at the speed of the last ten minutes.', [
    `(circlet_steps_planned{${RUN}} - circlet_step{${RUN}}) / ((` +
      `deriv((circlet_step{${RUN}} > 0)[10m:]) unless resets(circlet_step{${RUN}}[10m]) > 0` +
      ` or rate(circlet_steps_total{${RUN}}[10m])) > 0)`,
  ]),
  stat('Images per second', 'short', 'The speed of all workers in the last one to three minutes.', [
    `circlet:images_per_second{${RUN}}`,
  ]),
  stat('Score', 'percentunit', 'Recall@1 of the last validation, and the accuracy on each set of --validate-on.', [
    `${last(`circlet_validation_score{${RUN}, score="recallAt1"}`)} or ${last(`circlet_verification_accuracy{${RUN}}`)}`,
    '{{score}}{{set}}',
  ]),
  stat(
    'Workers',
    'none',
    'The workers that are connected, the number that the run should have, and how many of those it lacks.',
    [`circlet_workers_connected{${RUN}}`, 'connected'],
    [`circlet_workers_wanted{${RUN}}`, 'wanted'],
    [`circlet_workers_missing{${RUN}}`, 'missing'],
  ),
  stat('Loss', 'none', 'The mean loss over the global batch of the last step.', [
    `circlet_loss{${RUN}} * on (run, instance) group_left (loss) circlet_run_info{${RUN}}`,
    '{{loss}}',
  ]),
  workerTable('Workers', 'A straggler is the worker that waits least for the others.', [
    ['Rank', 'none', `circlet_worker_rank{${WORKER}}`],
    ['Images per second', 'short', rate(`circlet_worker_images_total{${WORKER}}`)],
    ['Waits for data', 'percentunit', rate(`circlet_worker_waiting_seconds_total{${WORKER}, for="data"}`)],
    ['Waits for others', 'percentunit', rate(`circlet_worker_waiting_seconds_total{${WORKER}, for="workers"}`)],
    ['CPU cores', 'short', rate(`process_cpu_seconds_total{${WORKER}, worker!=""}`)],
    ['Memory', 'bytes', `process_resident_memory_bytes{${WORKER}, worker!=""}`],
    ['GPU utilization', 'percentunit', `circlet_gpu_utilization_ratio{${WORKER}}`],
    ['GPU memory', 'bytes', `circlet_gpu_memory_bytes{${WORKER}, state="used"}`],
    ['GPU temperature', 'celsius', `circlet_gpu_temperature_celsius{${WORKER}}`],
  ]),
];

function variable(name: string, label: string, selector: string): grafana.QueryVariableBuilder {
  return new grafana.QueryVariableBuilder(name)
    .label(label)
    .datasource(DATASOURCE)
    .query(`label_values(${selector}, ${name})`)
    .refresh(grafana.VariableRefresh.OnTimeRangeChanged)
    .multi(true)
    .includeAll(true)
    .current({ text: ['All'], value: ['$__all'] });
}

export function dashboard(): grafana.Dashboard {
  const builder = new grafana.DashboardBuilder('Circlet')
    .uid('circlet')
    .tags(['circlet'])
    .readonly()
    .refresh('15s')
    .time({ from: 'now-1h', to: 'now' })
    .tooltip(grafana.DashboardCursorSync.Crosshair)
    .withVariable(new grafana.DatasourceVariableBuilder('datasource').label('Prometheus').type('prometheus'))
    // A run that died before the time range is still listed, for as long as its state is recorded.
    .withVariable(
      variable('run', 'Run', '{__name__=~"circlet_step|circlet:run_state"}').sort(
        grafana.VariableSort.AlphabeticalDesc,
      ),
    )
    .withVariable(
      variable('worker', 'Worker', `circlet_worker_rank{${RUN}}`)
        .sort(grafana.VariableSort.AlphabeticalAsc)
        .allValue('.*'),
    )
    .annotation(
      new grafana.AnnotationQueryBuilder()
        .name('A generation was abandoned')
        .datasource(DATASOURCE)
        .iconColor('red')
        .expr(`changes(circlet_generations_abandoned_total{${RUN}}[${WINDOW}]) > 0`),
    );
  let id = 0;
  for (const panel of OVERVIEW) builder.withPanel(panel.id(++id));
  for (const { title, panels, isCollapsed = false } of DETAIL_ROWS) {
    const row = new grafana.RowBuilder(title).id(++id);
    if (isCollapsed) panels.forEach((panel) => row.collapsed(true).withPanel(panel.id(++id)));
    builder.withRow(row);
    if (!isCollapsed) panels.forEach((panel) => builder.withPanel(panel.id(++id)));
  }
  return builder.build();
}
