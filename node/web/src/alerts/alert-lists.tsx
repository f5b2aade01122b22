import type { VNode } from 'preact';
import type { Alert } from '../api/types';
import { NodeLink } from '../nodes/node-link';
import { href } from '../shell/router';
import { spacedWords } from '../text/plain-words';
import { number } from '../text/units';
import { Badge } from '../widgets/badge';
import { Icon } from '../widgets/icon';
import { NextActions } from '../widgets/next-actions';
import { Section } from '../widgets/page';
import { Prose, Time } from '../widgets/prose';

const FIRING_LIMIT = 100;
const RESOLVED_LIMIT = 20;

/** The newest come first. Alerts about backups come last, because one failed job raises one for every VM. */
export function FiringAlerts({ alerts }: { alerts: Alert[] }): VNode {
  const rank = (alert: Alert): number => Number(alert.kind === 'backup-too-old');
  const firing = alerts
    .filter((alert) => alert.state === 'firing')
    .reverse()
    .sort((a, b) => rank(a) - rank(b));
  if (firing.length === 0) return <p class="card padded muted">No alerts are firing.</p>;
  return <AlertList alerts={firing} limit={FIRING_LIMIT} command="holm alert list" />;
}

export function ResolvedAlerts({ alerts }: { alerts: Alert[] }): VNode | null {
  const resolvedMs = (alert: Alert): number => Date.parse(alert.resolved_at ?? alert.since);
  const resolved = alerts.filter((alert) => alert.state === 'resolved').sort((a, b) => resolvedMs(b) - resolvedMs(a));
  if (resolved.length === 0) return null;
  return (
    <Section title="Recently resolved">
      <AlertList alerts={resolved} limit={RESOLVED_LIMIT} command="holm alert list --all" />
    </Section>
  );
}

function AlertList({ alerts, limit, command }: { alerts: Alert[]; limit: number; command: string }): VNode {
  return (
    <div class="card">
      <ul class="list">
        {alerts.slice(0, limit).map((alert) => (
          <AlertItem key={alert.id} alert={alert} />
        ))}
      </ul>
      {alerts.length > limit && (
        <p class="card-foot muted">
          <Prose text={`To see ${number(alerts.length - limit)} more, run \`${command}\`.`} />
        </p>
      )}
    </div>
  );
}

function AlertItem({ alert }: { alert: Alert }): VNode {
  // A failover ends within seconds, but it has restarted the guest and may have lost its disk.
  const isFailover = alert.kind === 'vm-failed-over';
  const tone = alert.state === 'firing' ? 'bad' : isFailover ? 'warn' : 'good';
  return (
    <li class={tone}>
      <Icon name={tone} />
      <div class="grow lines">
        <p>
          <Subject alert={alert} /> <Badge label={spacedWords(alert.kind)} tone={tone === 'good' ? 'neutral' : tone} />
        </p>
        {alert.description && <p class="muted">{alert.description}</p>}
        {alert.resolution && (
          <p>
            <Prose text={alert.resolution} />
          </p>
        )}
        <p class={alert.resolution ? 'muted' : undefined}>
          {alert.resolution && 'The alert was: '}
          <Prose text={alert.message} />
        </p>
        <NextActions actions={alert.next_actions} />
        <p class="muted">
          {alert.resolved_at ? 'From' : 'Since'} <Time at={alert.since} />
          {alert.resolved_at && (
            <>
              {' to '}
              <Time at={alert.resolved_at} />
            </>
          )}
        </p>
      </div>
    </li>
  );
}

function Subject({ alert: { subject_kind, subject_id, project, name } }: { alert: Alert }): VNode {
  if (subject_kind === 'node') return <NodeLink name={name} />;
  if (subject_kind === 'cluster') return <span class="name">{name}</span>;
  if (subject_kind !== 'vm')
    return (
      <a class="name" href={href([subject_kind === 'cell' ? 'cells' : 'backups'])}>
        {name}
      </a>
    );
  return (
    <a class="name" href={href(['vms', subject_id])}>
      {project && project !== 'default' ? `${project}/${name}` : name}
    </a>
  );
}
