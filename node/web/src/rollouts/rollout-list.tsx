import type { VNode } from 'preact';
import type { Rollout } from '../api/types';
import { may } from '../session/session';
import { href, param } from '../shell/router';
import { Badge } from '../widgets/badge';
import { Bar } from '../widgets/meter';
import { Empty } from '../widgets/page';
import { Time } from '../widgets/prose';
import { projectColumn, Table } from '../widgets/table';
import { PlanPanel } from './plan-panel';
import { rolloutStatus, succeededCells } from './stages';
import { subjectOf } from './subject';

export function RolloutList({ rollouts }: { rollouts: Rollout[] }): VNode {
  return (
    <>
      {rollouts.length === 0 ? (
        <Empty
          icon="cell"
          title="No rollouts"
          text="A rollout applies one site file to many cells, in waves, and stops at the first failure. To upgrade the cells in the same way, run `holm rollout start --release FILE`. To reboot their hosts, run `holm rollout start --reboot`."
        />
      ) : (
        <Table
          label="Rollouts"
          rows={rollouts.toReversed()}
          rowKey={({ id }) => id}
          columns={[
            {
              title: 'Rollout',
              cell: (rollout) => (
                <a class="name" href={href(['cells', 'rollouts', rollout.id])}>
                  Rollout {rollout.id} of {subjectOf(rollout)}
                </a>
              ),
            },
            projectColumn(rollouts),
            { title: 'State', cell: (rollout) => <Badge {...rolloutStatus(rollout)} /> },
            {
              title: 'Cells',
              cell: (rollout) => (
                <span class="progress">
                  {succeededCells(rollout)} of {rollout.cells.length} done
                  <Bar share={succeededCells(rollout) / rollout.cells.length} />
                </span>
              ),
            },
            { title: 'Started', cell: ({ started_at }) => <Time at={started_at} /> },
            { title: 'By', cell: ({ actor }) => <span class="muted">{actor}</span> },
          ]}
        />
      )}
      {may('POST /v1/rollouts') && param('do') === 'plan' && <PlanPanel />}
    </>
  );
}
