import * as common from '@grafana/grafana-foundation-sdk/common';
import * as dashboard from '@grafana/grafana-foundation-sdk/dashboard';
import { DataqueryBuilder, PromQueryFormat } from '@grafana/grafana-foundation-sdk/prometheus';
import { PanelBuilder as StatBuilder } from '@grafana/grafana-foundation-sdk/stat';
import { PanelBuilder as TableBuilder } from '@grafana/grafana-foundation-sdk/table';
import { PanelBuilder as TimeseriesBuilder } from '@grafana/grafana-foundation-sdk/timeseries';

/** A variable of the dashboard chooses among the Prometheus servers that Grafana knows. */
export const DATASOURCE: common.DataSourceRef = { type: 'prometheus', uid: '${datasource}' };

/** The label matchers of the chosen runs, and of their chosen workers. */
export const RUN = 'run=~"$run"';
export const WORKER: string = `${RUN}, worker=~"$worker"`;

/**
 * This window holds two scrapes, even at Prometheus's default of one a minute. Grafana's `$__rate_interval`
 * would assume a scrape every 15 seconds, unless the data source's settings say otherwise.
 */
export const WINDOW = '3m';

/** Returns the rate over the last minute, or over `WINDOW` if that minute has fewer than two scrapes. */
export const rate = (selector: string): string => `(rate(${selector}[1m]) or rate(${selector}[${WINDOW}]))`;

/** A query and its legend, in front of which the run's name is put. */
type Series = readonly [expr: string, legend?: string];

function queryOf([expr, legend = '']: Series, index: number): DataqueryBuilder {
  return new DataqueryBuilder()
    .refId(String.fromCharCode('A'.charCodeAt(0) + index))
    .expr(expr)
    .legendFormat(`{{run}} ${legend}`.trim());
}

export function graph(
  title: string,
  unit: string,
  description: string,
  ...series: readonly Series[]
): TimeseriesBuilder {
  return new TimeseriesBuilder()
    .title(title)
    .description(description)
    .datasource(DATASOURCE)
    .unit(unit)
    .span(8)
    .height(8)
    .showPoints(common.VisibilityMode.Never)
    .legend(new common.VizLegendOptionsBuilder().showLegend(true).placement(common.LegendPlacement.Bottom))
    .targets(series.map(queryOf));
}

/** Shows the current value of each series. */
export function stat(title: string, unit: string, description: string, ...series: readonly Series[]): StatBuilder {
  return new StatBuilder()
    .title(title)
    .description(description)
    .datasource(DATASOURCE)
    .unit(unit)
    .span(4)
    .height(5)
    .noValue('–')
    .graphMode(common.BigValueGraphMode.None)
    .colorMode(common.BigValueColorMode.None)
    .textMode(common.BigValueTextMode.ValueAndName)
    .wideLayout(false)
    .reduceOptions(new common.ReduceDataOptionsBuilder().calcs(['lastNotNull']))
    .targets(series.map((one, index) => queryOf(one, index).instant()));
}

/** Shows the legend of each series on green, orange or red, for a value of 0, 1 or 2. */
export function status(title: string, description: string, series: Series): StatBuilder {
  const steps = ['green', 'orange', 'red'].map((color, level) => ({ color, value: level === 0 ? null : level }));
  return stat(title, 'none', description, series)
    .span(12)
    .height(4)
    .textMode(common.BigValueTextMode.Name)
    .colorMode(common.BigValueColorMode.BackgroundSolid)
    .thresholds(new dashboard.ThresholdsConfigBuilder().mode(dashboard.ThresholdsMode.Absolute).steps(steps));
}

type Column = readonly [title: string, unit: string, expr: string];

/** Shows a row for each worker. */
export function workerTable(title: string, description: string, columns: readonly Column[]): TableBuilder {
  const queries = columns.map(([, , expr], index) =>
    queryOf([`max by (run, worker) (${expr})`, '{{worker}}'], index)
      .instant()
      .format(PromQueryFormat.Table),
  );
  const table = new TableBuilder()
    .title(title)
    .description(description)
    .datasource(DATASOURCE)
    .span(24)
    .height(8)
    .targets(queries)
    .withTransformation({ id: 'merge', options: {} })
    .withTransformation({ id: 'organize', options: { excludeByName: { Time: true } } });
  columns.forEach(([name, unit], index) =>
    table.overrideByName(`Value #${queries[index]?.build().refId ?? ''}`, [
      { id: 'displayName', value: name },
      { id: 'unit', value: unit },
    ]),
  );
  return table;
}
