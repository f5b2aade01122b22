import type { VNode } from 'preact';
import { Bar } from './meter';

/** One figure in a `<dl class="stats">`. */
export function Stat({
  label,
  figure = '–',
  detail,
  share,
}: {
  label: string;
  figure?: string;
  detail?: string;
  share?: number;
}): VNode {
  return (
    <div class="card padded">
      <dt class="label">{label}</dt>
      <dd>
        <p>
          <span class="figure">{figure}</span> <span class="muted">{detail}</span>
        </p>
        {share !== undefined && <Bar share={share} />}
      </dd>
    </div>
  );
}
