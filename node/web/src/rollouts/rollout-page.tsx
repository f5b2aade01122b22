import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read, write } from '../api/client';
import type { Rollout } from '../api/types';
import { useQuery } from '../live/query';
import { isLimitedToCells, may } from '../session/session';
import { href, panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { count, listed, moment, number } from '../text/units';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { CheckField } from '../widgets/fields';
import { ButtonLink, Loaded, Page } from '../widgets/page';
import { Prose } from '../widgets/prose';
import { SearchedTable } from '../widgets/searched-table';
import { Stat } from '../widgets/stat';
import { isOpen, rolloutStatus, STAGE_TONES, succeededCells } from './stages';
import { StoredVariables } from './stored-variables';
import { canUndo, isForHosts, summaryOf } from './subject';
import { UndoPanel } from './undo-panel';

export function RolloutPage({ id }: { id: string }): VNode {
  const query = useQuery(id, (signal) => read('/v1/rollouts/{rollout}', { path: { rollout: id }, signal }), {
    refreshMs: ({ state }) => (state === 'running' ? 2000 : 10_000),
  });
  const current = query.data;
  // A rollout that reaches beyond the user's cells has no `wait`.
  const isWithinLimit = Boolean(current?.wait && current.cells.every(({ cell }) => may('POST /v1/rollouts', { cell })));
  const canChange = may('POST /v1/rollouts') && (!isLimitedToCells('POST /v1/rollouts') || isWithinLimit);
  const actions = current && canChange && (
    <>
      {current.state === 'running' && <ButtonLink href={panelHref('pause')} label="Pause" />}
      {(current.state === 'paused' || current.state === 'failed') && (
        <ButtonLink href={panelHref('resume')} label="Resume" />
      )}
      {current.state === 'running' && current.cells.some(({ problem }) => problem) && (
        <ButtonLink href={panelHref('accept')} label="Accept problems" />
      )}
      {isOpen(current) && <ButtonLink href={panelHref('cancel')} label="Cancel rollout" />}
      {canUndo(current) && <ButtonLink href={panelHref('undo')} label="Undo" />}
    </>
  );
  return (
    <Page
      title={`Rollout ${id}`}
      parent={{ label: 'Rollouts', href: href(['cells', 'rollouts']) }}
      badges={current && <Badge {...rolloutStatus(current)} />}
      summary={current && `${summaryOf(current)}, started by ${current.actor} on ${moment(current.started_at)}`}
      actions={actions}
    >
      <Loaded query={query}>{(rollout) => <Progress rollout={rollout} />}</Loaded>
      {current && canChange && !isForHosts(current) && <StoredVariables rollout={current} />}
      {current && canChange && <SteerPanel key={param('do')} rollout={current} />}
    </Page>
  );
}

function Progress({ rollout }: { rollout: Rollout }): VNode {
  const { cells, wave, waves, soak_until, waiting, follow } = rollout;
  const hasFile = !isForHosts(rollout);
  const unprovenCells = cells.filter(({ unproven }) => unproven).map(({ cell }) => cell);
  const [done, isFailed] = [
    succeededCells(rollout),
    ({ stage }: Rollout['cells'][number]): boolean => stage === 'failed',
  ];
  return (
    <>
      <dl class="stats">
        <Stat
          label="Done"
          figure={number(done)}
          detail={`of ${count(cells.length, 'cell')}`}
          share={done / cells.length}
        />
        <Stat label="Wave" figure={number(wave)} detail={`of ${number(waves)}`} share={wave / waves} />
        <Stat label="Failed" figure={number(cells.filter(isFailed).length)} />
        <Stat label="Disconnected" figure={number(cells.filter(({ up }) => !up).length)} />
      </dl>
      {soak_until && (
        <Callout
          tone="info"
          text={`The next wave begins on ${moment(soak_until)}, unless a ${hasFile ? 'VM' : 'cell'} fails before.`}
        />
      )}
      {waiting && <Callout tone="warn" text={`The rollout is waiting, because ${waiting}.`} />}
      {unprovenCells.length > 0 && (
        <Callout
          tone="warn"
          title={`${count(unprovenCells.length, 'cell')} proved nothing`}
          text={`The result in ${listed(unprovenCells)} does not show that ${hasFile ? 'the changed VMs work' : 'the change works'}.`}
        />
      )}
      {follow && <Callout tone="info" text="New cells also get this file if their labels match." />}
      <SearchedTable
        label="Cells of the rollout"
        rows={cells.toSorted((a, b) => Number(isFailed(b)) - Number(isFailed(a)))}
        rowKey={({ cell }) => cell}
        searchText={({ cell, stage }) => `${cell} ${stage}`}
        columns={[
          {
            title: 'Cell',
            cell: ({ cell, up }) => (
              <>
                <span class="name">{cell}</span> {!up && <Badge label="disconnected" tone="warn" />}
              </>
            ),
          },
          { title: 'Wave', cell: (row) => row.wave },
          { title: 'Stage', cell: ({ stage }) => <Badge label={stage} tone={STAGE_TONES[stage]} /> },
          {
            title: 'Details',
            cell: ({ message, is_released, unproven, warnings }) => (
              <div class="lines">
                <p>
                  <Prose text={message || (is_released || rollout.state === 'replaced' ? '' : 'Waits for its wave.')} />
                </p>
                {[...(unproven ? [`Proved nothing: ${unproven}`] : []), ...warnings].map((note) => (
                  <p key={note} class="muted">
                    <Prose text={note} />
                  </p>
                ))}
              </div>
            ),
          },
        ]}
      />
    </>
  );
}

function SteerPanel({ rollout }: { rollout: Rollout }): VNode | null {
  const { id, state } = rollout;
  const [isChecked, setChecked] = useState(false);
  const [path, option] = [{ rollout: id }, { value: isChecked, onChange: setChecked }];
  switch (param('do')) {
    case 'pause':
      return (
        <ConfirmPanel
          action="Pause rollout"
          command={holm('rollout pause', [id])}
          notice={`Rollout ${id} is paused.`}
          request={() => write('post', '/v1/rollouts/{rollout}/pause', { path })}
        >
          <p>Cells that have not begun wait. Cells that have begun, or that cannot be reached, continue.</p>
        </ConfirmPanel>
      );
    case 'resume':
      return (
        <ConfirmPanel
          action="Resume rollout"
          command={holm('rollout resume', [id], { 'skip-failed': isChecked })}
          notice={`Rollout ${id} continues.`}
          request={() => write('post', '/v1/rollouts/{rollout}/resume', { path, body: { skip_failed: isChecked } })}
        >
          <p>The rollout continues with the remaining cells.</p>
          {state === 'failed' && (
            <CheckField label="Leave out the failed cells" {...option} help="Otherwise Holm tries them again." />
          )}
        </ConfirmPanel>
      );
    case 'accept':
      return (
        <ConfirmPanel
          action="Accept problems"
          command={holm('rollout resume', [id], { 'accept-problems': true })}
          notice={`Rollout ${id} continues.`}
          request={() => write('post', '/v1/rollouts/{rollout}/resume', { path, body: { accept_problems: true } })}
        >
          <p>The rollout continues despite these problems. A later problem holds it up again.</p>
          {rollout.cells.map(
            ({ cell, problem }) => problem && <Callout key={cell} tone="warn" text={`${cell}: ${problem}`} />,
          )}
        </ConfirmPanel>
      );
    case 'cancel':
      return (
        <ConfirmPanel
          action="Cancel rollout"
          command={holm('rollout cancel', [id])}
          notice={`Rollout ${id} is cancelled.`}
          request={() => write('post', '/v1/rollouts/{rollout}/cancel', { path })}
        >
          <p>Cells that have not begun drop their orders when the top reaches them. The others keep their changes.</p>
        </ConfirmPanel>
      );
    case 'undo':
      return isForHosts(rollout) ? null : <UndoPanel id={id} />;
    default:
      return null;
  }
}
