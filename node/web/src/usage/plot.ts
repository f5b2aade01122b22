// Draws one chart with uPlot. This module is loaded on demand.

import 'uplot/dist/uPlot.min.css';
import uPlot from 'uplot';

const HEIGHT_PX = 170;

export interface PlotSpec {
  series: string[];
  format: (value: number) => string;
  isBytes: boolean;
}

/** Times in seconds, and then one array per series. */
export type PlotData = [number[], ...(number | null)[][]];

export interface Plot {
  update: (data: PlotData) => void;
  destroy: () => void;
}

/** A canvas cannot use CSS variables, so the browser resolves them on a temporary element. */
function colour(element: HTMLElement, variable: string): string {
  const probe = element.appendChild(document.createElement('span'));
  probe.style.color = `var(${variable})`;
  const resolved = getComputedStyle(probe).color;
  probe.remove();
  return resolved;
}

function timeLabels(plot: uPlot, ticks: number[]): string[] {
  const { min = 0, max = 0 } = plot.scales.x ?? {};
  const isLong = Number(max) - Number(min) > 2 * 86_400;
  const format = new Intl.DateTimeFormat(
    undefined,
    isLong ? { month: 'short', day: 'numeric' } : { timeStyle: 'short' },
  );
  return ticks.map((seconds) => format.format(seconds * 1000));
}

export function drawPlot(element: HTMLElement, { series, format, isBytes }: PlotSpec, data: PlotData): Plot {
  const strokes = [colour(element, '--good'), colour(element, '--info')];
  const axis: uPlot.Axis = {
    stroke: colour(element, '--muted'),
    font: '11px "Geist Variable", sans-serif',
    ticks: { show: false },
  };
  const plot = new uPlot(
    {
      width: element.clientWidth,
      height: HEIGHT_PX,
      cursor: { y: false, drag: { x: false, y: false } },
      scales: { y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.1 : 1] } },
      axes: [
        { ...axis, size: 28, space: 80, grid: { show: false }, values: timeLabels },
        {
          ...axis,
          size: 72,
          incrs: isBytes ? Array.from({ length: 50 }, (_, power) => 2 ** power) : undefined,
          grid: { stroke: colour(element, '--line'), width: 1 },
          values: (_plot, ticks) => ticks.map(format),
        },
      ],
      series: [
        { label: 'Time' },
        ...series.map(
          (label, index): uPlot.Series => ({
            label,
            stroke: strokes[index],
            fill: strokes[index]?.replace(')', ', 0.08)'),
            width: 1.5,
            value: (_plot, value) => (typeof value === 'number' ? format(value) : '–'),
          }),
        ),
      ],
    },
    data,
    element,
  );
  const observer = new ResizeObserver(() => plot.setSize({ width: element.clientWidth, height: HEIGHT_PX }));
  observer.observe(element);
  return {
    update: (next) => plot.setData(next),
    destroy: () => {
      observer.disconnect();
      plot.destroy();
    },
  };
}
