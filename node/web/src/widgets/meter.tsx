import type { VNode } from 'preact';

interface MeterProps {
  label: string;
  used: number;
  total: number;
  format: (amount: number) => string;
}

export function Bar({ share, tone = 'good' }: { share: number; tone?: string }): VNode {
  return (
    <span class={`bar ${tone}`} aria-hidden="true">
      <span style={{ width: `${Math.min(100, Math.max(0, share * 100))}%` }} />
    </span>
  );
}

/** How much of a capacity is allocated. */
export function Meter({ label, used, total, format }: MeterProps): VNode {
  const share = total > 0 ? used / total : 0;
  return (
    <div class="meter">
      <span class="muted">{label}</span>
      <span>
        {format(used)} <span class="muted">of {format(total)}</span>
      </span>
      <Bar share={share} tone={share >= 0.9 ? 'warn' : 'good'} />
    </div>
  );
}
