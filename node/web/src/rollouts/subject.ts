// A rollout applies a site file, or it upgrades, updates or reboots the hosts of cells.

import type { Rollout } from '../api/types';
import { isOpen } from './stages';

/** These take the place of the name of a site file, which cannot contain parentheses. */
const HOST_WORK = new Map([
  ['(release)', 'Upgrade'],
  ['(reboot)', 'Reboot'],
  ['(update)', 'Host updates'],
]);

export function isForHosts({ site }: Pick<Rollout, 'site'>): boolean {
  return HOST_WORK.has(site);
}

/** The name of the site file, or the kind of work for the hosts. */
export function siteLabel(site: string): string {
  return HOST_WORK.get(site) ?? site;
}

/** Completes "Rollout 3 of". */
export function subjectOf({ site, release, reboot }: Rollout): string {
  if (release) return reboot ? `release ${release} and reboots` : `release ${release}`;
  if (site === '(update)') return 'host updates';
  return reboot ? 'reboots' : site;
}

export function summaryOf(rollout: Rollout): string {
  const { site, release, reboot } = rollout;
  const hosts = reboot === 'all' ? 'all hosts' : 'the hosts that need it';
  if (release) return reboot ? `Release ${release} and a reboot of ${hosts}` : `Release ${release}`;
  if (reboot) return `Reboot of ${hosts}`;
  return isForHosts(rollout) ? siteLabel(site) : `Site file ${site}`;
}

/** A repeated undo can add options, or continue a cancelled one. */
export function canUndo(rollout: Rollout): boolean {
  if (isForHosts(rollout)) return false;
  return Boolean(rollout.cancelled_by) || (rollout.is_undo ? isOpen(rollout) : rollout.state !== 'replaced');
}
