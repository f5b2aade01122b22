import type { VNode } from 'preact';
import { write } from '../api/client';
import type { AlertTarget } from '../api/types';
import { may } from '../session/session';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { count } from '../text/units';
import { Badge, type Status } from '../widgets/badge';
import { DeletePanel } from '../widgets/delete-panel';
import { Prose, Time } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';
import { TargetPanel } from './target-panel';
import { TestPanel } from './test-panel';

export function TargetTable({ targets }: { targets: AlertTarget[] }): VNode {
  return (
    <Table
      label="Targets"
      rows={targets}
      rowKey={(target) => target.id}
      columns={[
        { title: 'Name', cell: (target) => <span class="name">{target.name}</span> },
        { title: 'Destination', cell: (target) => <Destination target={target} /> },
        { title: 'Delivery', cell: (target) => <Delivery target={target} /> },
        may('POST /v1/alert-targets') && {
          title: '',
          cell: ({ id, name }) => (
            <>
              <RowAction verb="Test" name={name} href={panelHref('test-target', id)} />
              <RowAction verb="Replace" name={name} href={panelHref('replace-target', id)} />
              <RowAction verb="Delete" name={name} href={panelHref('delete-target', id)} />
            </>
          ),
        },
      ]}
    />
  );
}

function Destination({ target: { kind, server, format, to } }: { target: AlertTarget }): VNode {
  return (
    <div class="lines destination">
      <p>{kind === 'email' ? to.join(', ') : server}</p>
      <p class="muted">{kind === 'email' ? `Email through ${server}` : `Webhook in the format ${format}`}</p>
    </div>
  );
}

function statusOf({ problem, delivered_at }: AlertTarget): Status {
  if (problem) return { label: 'failing', tone: 'bad' };
  return delivered_at ? { label: 'ok', tone: 'good' } : { label: 'no alerts sent yet', tone: 'neutral' };
}

function Delivery({ target }: { target: AlertTarget }): VNode {
  const { undelivered, problem, problem_since, delivered_at } = target;
  return (
    <div class="lines">
      <p>
        <Badge {...statusOf(target)} /> {undelivered > 0 && count(undelivered, 'undelivered alert')}
      </p>
      {problem && (
        <p>
          <Prose text={problem} />
        </p>
      )}
      {problem_since && (
        <p class="muted">
          Failing since <Time at={problem_since} />
        </p>
      )}
      {delivered_at && (
        <p class="muted">
          Last sent <Time at={delivered_at} />
        </p>
      )}
    </div>
  );
}

export function TargetPanels({ targets }: { targets?: AlertTarget[] }): VNode {
  const replaced = panelTarget('replace-target', targets);
  const tested = panelTarget('test-target', targets);
  const doomed = panelTarget('delete-target', targets);
  return (
    <>
      {param('do') === 'add-target' && <TargetPanel />}
      {replaced && <TargetPanel key={replaced.id} old={replaced} />}
      {tested && <TestPanel key={tested.id} target={tested} />}
      {doomed && (
        <DeletePanel
          noun="target"
          name={doomed.name}
          cost={costOfDeleting(doomed, targets?.length === 1)}
          command={holm('alert target delete', [doomed.name])}
          request={() => write('delete', '/v1/alert-targets/{target}', { path: { target: doomed.id } })}
        />
      )}
    </>
  );
}

function costOfDeleting({ undelivered }: AlertTarget, isLast: boolean): string {
  return [
    'This target receives no more alerts, and its settings and secrets are deleted.',
    undelivered > 0 && `Its ${count(undelivered, 'undelivered alert')} will not be sent.`,
    isLast && 'This is the last target, so Holm turns alerts off and discards the firing ones.',
  ]
    .filter(Boolean)
    .join(' ');
}
