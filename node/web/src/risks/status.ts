import type { VmRisk } from '../api/types';
import type { Status } from '../widgets/badge';

/** The worst status comes first. */
export const STATUSES: Record<VmRisk['status'], Status> = {
  lapsed: { label: 'worse than accepted', tone: 'warn' },
  'at-risk': { label: 'at risk', tone: 'warn' },
  unknown: { label: 'not assessed', tone: 'neutral' },
  accepted: { label: 'accepted', tone: 'info' },
  recoverable: { label: 'recoverable', tone: 'good' },
};
