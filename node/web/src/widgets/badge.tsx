import type { VNode } from 'preact';

export type Tone = 'good' | 'info' | 'warn' | 'bad' | 'neutral';

export interface Status {
  label: string;
  tone: Tone;
}

export function Badge({ label, tone }: Status): VNode {
  return <span class={`badge ${tone}`}>{label}</span>;
}

export function SimulatedBadge(): VNode {
  return (
    <span class="badge outline" title="Holm simulates this VM. No guest runs.">
      simulated
    </span>
  );
}
