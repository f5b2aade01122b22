import type { VNode } from 'preact';
import type { UsbEntry } from '../api/types';
import { Badge, SimulatedBadge, type Status } from '../widgets/badge';
import { Prose } from '../widgets/prose';

type State = UsbEntry['state'];

const STATUSES: Record<State, Status> = {
  unused: { label: 'unused', tone: 'neutral' },
  pending: { label: 'pending', tone: 'info' },
  attached: { label: 'attached', tone: 'good' },
  simulated: { label: 'attached', tone: 'good' },
  missing: { label: 'missing', tone: 'bad' },
  ambiguous: { label: 'ambiguous', tone: 'bad' },
  refused: { label: 'refused', tone: 'bad' },
  failed: { label: 'failed', tone: 'bad' },
  'needs-restart': { label: 'restart needed', tone: 'warn' },
  unknown: { label: 'unknown', tone: 'neutral' },
};

/** Only the absence of an optional device is not a problem. */
export function isExcused({ state, optional }: { state: State; optional: boolean }): boolean {
  return optional && state === 'missing';
}

interface UsbStatusProps {
  state: State;
  /** Whether a VM depends on the device. A refused hub, for example, is not a problem. */
  isNeeded: boolean;
  message?: string | null;
}

export function UsbStatus({ state, isNeeded, message }: UsbStatusProps): VNode {
  // A cell of a later release can report other states.
  const { label, tone } = STATUSES[state] ?? STATUSES.unknown;
  return (
    <>
      <Badge label={label} tone={tone === 'bad' && !isNeeded ? 'neutral' : tone} />{' '}
      {state === 'simulated' && <SimulatedBadge />}
      {message && (
        <p>
          <Prose text={message} />
        </p>
      )}
    </>
  );
}
