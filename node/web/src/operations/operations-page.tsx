import type { VNode } from 'preact';
import { list, write } from '../api/client';
import type { Operation } from '../api/types';
import { actorName } from '../live/members';
import { useQuery } from '../live/query';
import { everyProject, may } from '../session/session';
import { notify } from '../shell/notices';
import { href, panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { Badge, type Tone } from '../widgets/badge';
import { NextActions } from '../widgets/next-actions';
import { Empty, Loaded, Page } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { Prose, Time } from '../widgets/prose';
import { RowAction, Table } from '../widgets/table';
import { Progress, progressRefreshMs } from './progress';

const TONES: Record<Operation['state'], Tone> = {
  running: 'info',
  succeeded: 'good',
  failed: 'bad',
  cancelled: 'neutral',
};

export function OperationsPage(): VNode {
  const query = useQuery('operations', (signal) => list('/v1/operations', { ...everyProject(), signal }), {
    refreshMs: progressRefreshMs,
  });
  const canCancel = may('POST /v1/operations/{operation}/cancel');
  const target = query.data?.find((operation) => operation.id === param('on'));
  return (
    <Page title="Operations" summary="Long jobs, such as drains, migrations and restores">
      <Loaded query={query}>
        {(operations) =>
          operations.length === 0 ? (
            <Empty
              icon="activity"
              title="No operations yet"
              text="When you migrate a VM or take a snapshot, its progress and result appear here."
            />
          ) : (
            <Table
              label="Operations"
              rows={operations.toReversed()}
              rowKey={(operation) => operation.id}
              columns={[
                {
                  title: 'Operation',
                  cell: ({ target, description }) =>
                    target.kind === 'vm' ? (
                      <a class="name" href={href(['vms', target.id])}>
                        {description}
                      </a>
                    ) : (
                      <span class="name">{description}</span>
                    ),
                },
                { title: 'State', cell: ({ state }) => <Badge label={state} tone={TONES[state]} /> },
                { title: 'Details', cell: (operation) => <Details operation={operation} /> },
                { title: 'Started', cell: (operation) => <Time at={operation.started_at} /> },
                { title: 'By', cell: (operation) => <span class="muted">{actorName(operation.actor)}</span> },
                canCancel && {
                  title: '',
                  cell: ({ id, state, may_cancel, description, cell }) =>
                    state === 'running' &&
                    may_cancel &&
                    may('POST /v1/operations/{operation}/cancel', { cell }) && (
                      <RowAction verb="Cancel" name={description} href={panelHref('cancel', id)} />
                    ),
                },
              ]}
            />
          )
        }
      </Loaded>
      {canCancel && target && param('do') === 'cancel' && <CancelPanel operation={target} />}
    </Page>
  );
}

function Details({ operation }: { operation: Operation }): VNode {
  return (
    <>
      {operation.result ? <Prose text={operation.result.message} /> : <Progress operation={operation} />}
      {operation.warnings?.map((warning) => (
        <p key={warning} class="warn toned">
          <Prose text={warning} />
        </p>
      ))}
      {operation.next_step && (
        <p class="muted">
          <Prose text={operation.next_step} />
        </p>
      )}
      {!operation.cell && <NextActions actions={operation.next_actions} />}
    </>
  );
}

function CancelPanel({ operation: { id, cell, description, project } }: { operation: Operation }): VNode {
  async function submit(): Promise<undefined> {
    await write('post', '/v1/operations/{operation}/cancel', {
      path: { operation: id },
      query: { cell: cell ?? undefined },
      project,
      body: {},
    });
    notify(`Cancelling: ${description}.`);
  }
  return (
    <FormPanel
      title="Cancel this operation?"
      isConfirmation
      isDestructive
      command={holm('operation cancel', [id], { cell, project })}
      submitLabel="Cancel operation"
      onSubmit={submit}
    >
      <p class="strong">{description}</p>
      <p>Unfinished work is discarded, and finished steps stay. Holm refuses if it is too late to cancel safely.</p>
    </FormPanel>
  );
}
