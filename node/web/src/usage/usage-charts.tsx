import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { read } from '../api/client';
import type { UsageHistory } from '../api/types';
import { useQuery } from '../live/query';
import { param, setParams } from '../shell/router';
import { theme } from '../shell/theme';
import { bytes } from '../text/units';
import { Callout } from '../widgets/callout';
import { Empty, Loaded, Section } from '../widgets/page';
import type { Plot, PlotData } from './plot';

const PERIODS = [
  { name: '', label: 'Last hour', seconds: 3600 },
  { name: 'day', label: 'Last day', seconds: 86_400 },
  { name: 'month', label: 'Last 30 days', seconds: 30 * 86_400 },
];

type Figure = Exclude<keyof UsageHistory, 'node' | 'simulated' | 'step_s' | 'times_s' | 'warnings'>;

interface ChartSpec {
  title: string;
  figures: Record<string, Figure>;
  format: (value: number) => string;
}

const cores = (value: number): string => `${Number(value.toFixed(2))} ${value === 1 ? 'core' : 'cores'}`;
const rate = (value: number): string => `${bytes(value)}/s`;

const CPU_CHARTS: Record<'vm' | 'node', ChartSpec> = {
  vm: { title: 'CPU', figures: { Busy: 'cpu_cores', Waiting: 'cpu_wait_cores' }, format: cores },
  node: { title: 'CPU', figures: { Busy: 'cpu_cores' }, format: cores },
};

const CHARTS: ChartSpec[] = [
  { title: 'Memory', figures: { Used: 'memory_bytes' }, format: bytes },
  { title: 'Disk I/O', figures: { Read: 'disk_read_bytes_per_s', Written: 'disk_write_bytes_per_s' }, format: rate },
  {
    title: 'Network',
    figures: { Received: 'network_receive_bytes_per_s', Sent: 'network_transmit_bytes_per_s' },
    format: rate,
  },
];

export function UsageCharts({ of, id }: { of: 'vm' | 'node'; id: string }): VNode {
  const query = { last_s: PERIODS.find(({ name }) => name === param('period'))?.seconds };
  const usage = useQuery(
    `${id} ${query.last_s}`,
    (signal) =>
      of === 'vm'
        ? read('/v1/vms/{vm}/usage/history', { path: { vm: id }, query, signal })
        : read('/v1/nodes/{node}/usage/history', { path: { node: id }, query, signal }),
    { refreshMs: () => 20_000 },
  );
  const period = (
    <select
      aria-label="Period"
      value={param('period')}
      onChange={(event) => setParams({ period: event.currentTarget.value })}
    >
      {PERIODS.map(({ name, label }) => (
        <option key={name} value={name}>
          {label}
        </option>
      ))}
    </select>
  );
  return (
    <Section title="Usage" actions={period}>
      <Loaded query={usage}>
        {(history) =>
          history.simulated ? (
            <Empty
              icon="activity"
              title="A simulated VM has no usage"
              text={`No guest runs, so there is nothing to measure. The page of node ${history.node} shows the usage of the host.`}
            />
          ) : (
            <>
              {history.warnings.length > 0 && <Callout tone="warn" text={history.warnings} />}
              <div class="columns">
                {[CPU_CHARTS[of], ...CHARTS].map((chart) => (
                  <Chart key={chart.title} chart={chart} history={history} />
                ))}
              </div>
            </>
          )
        }
      </Loaded>
    </Section>
  );
}

function Chart({ chart: { title, figures, format }, history }: { chart: ChartSpec; history: UsageHistory }): VNode {
  const element = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<Plot | 'failed'>();
  const column = (figure: Figure): (number | null)[] => history[figure] ?? history.times_s.map(() => null);
  const data: PlotData = [history.times_s, ...Object.values(figures).map(column)];
  const latest = Object.entries(figures).flatMap(([label, figure]) => {
    const value = column(figure).findLast((one) => one !== null);
    return typeof value === 'number' ? `${label} ${format(value)}` : [];
  });

  useEffect(() => {
    const spec = { series: Object.keys(figures), format, isBytes: format !== cores };
    const drawn = import('./plot').then(
      ({ drawPlot }) => (element.current ? drawPlot(element.current, spec, data) : undefined),
      () => 'failed' as const,
    );
    void drawn.then(setPlot);
    return () => void drawn.then((old) => old !== 'failed' && old?.destroy());
  }, [theme.value]);
  useEffect(() => (plot === 'failed' ? undefined : plot?.update(data)), [plot, history]);

  return (
    <figure class="card padded chart" aria-label={title}>
      <figcaption class="row">
        <span class="strong grow">{title}</span>
        <span class="muted">{latest.join(' · ') || 'No measurements yet'}</span>
      </figcaption>
      {plot === 'failed' && <Callout tone="bad" text="The chart could not be loaded. Reload the page." />}
      <div ref={element} aria-hidden="true" />
    </figure>
  );
}
