import type { VNode } from 'preact';
import { postOnce, write } from '../api/client';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { count } from '../text/units';
import { useDraft } from '../widgets/draft';
import { CheckField } from '../widgets/fields';
import { Loaded } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { obstaclesOf, PlanView } from './plan-view';

/** The top asks each cell for its plan. */
const LIMIT_MS = 10 * 60_000;

export function UndoPanel({ id }: { id: string }): VNode {
  const { values, bind } = useDraft({ now: false, ignore_plan: false, accept_data_loss: false });
  const { now, accept_data_loss } = values;
  const request = { path: { rollout: id }, limitMs: LIMIT_MS };
  const query = useQuery(
    `${id} ${accept_data_loss}`,
    (signal) => postOnce('/v1/rollouts/{rollout}/undo-plan', { ...request, body: { accept_data_loss }, signal }),
    { isPreview: true },
  );
  const blocked = query.data?.cells.filter((cell) => obstaclesOf(cell).length > 0).length ?? 0;
  const ignore_plan = blocked > 0 && values.ignore_plan;

  async function undo(): Promise<undefined> {
    await write('post', '/v1/rollouts/{rollout}/undo', { ...request, body: { now, ignore_plan, accept_data_loss } });
    notify(`Undoing rollout ${id}.`);
  }

  return (
    <FormPanel
      title={`Undo rollout ${id}`}
      command={holm('rollout undo', [id], { now, 'ignore-plan': ignore_plan, 'accept-data-loss': accept_data_loss })}
      submitLabel="Undo rollout"
      isDestructive
      isBlocked={!query.data || (blocked > 0 && !ignore_plan)}
      onSubmit={undo}
    >
      <p>Each cell reverses the changes that the rollout made there. Volumes keep their data.</p>
      <Loaded query={query}>{(plan) => <PlanView plan={plan} />}</Loaded>
      <CheckField label="Do not wait for the time windows of the cells" {...bind('now')} />
      {(blocked > 0 || accept_data_loss) && (
        <CheckField
          label="Accept the loss of data"
          {...bind('accept_data_loss')}
          help="A VM whose earlier root disk is gone gets a blank one from its image, and deleted volumes do not return. If the trash of a cell is off, the root disks of created and rebuilt VMs are deleted permanently. This also applies to cells that are away and have no plan."
        />
      )}
      {blocked > 0 && (
        <CheckField label={`Begin although ${count(blocked, 'cell')} would fail`} {...bind('ignore_plan')} />
      )}
    </FormPanel>
  );
}
