import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { postOnce, write } from '../api/client';
import type { RolloutPlan, StartHostRollout } from '../api/types';
import { notify } from '../shell/notices';
import { href, navigate } from '../shell/router';
import { holm } from '../text/command';
import { count } from '../text/units';
import { useDraft } from '../widgets/draft';
import { CheckField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { obstaclesOf, PlanView } from './plan-view';
import { DEFAULT_WAVES, LIMIT_MS, WaveFields, wavesOptions, wavesRequest } from './waves';

/** Plans and starts a rollout that updates the hosts of the cells. */
export function UpdatePanel(): VNode {
  const { values, bind } = useDraft({ ...DEFAULT_WAVES, allow_restart: false, retry_kernel: false });
  const [plan, setPlan] = useState<RolloutPlan>();
  const { allow_restart, retry_kernel } = values;
  const body: StartHostRollout = { ...wavesRequest(values), update: { retry_kernel }, allow_restart };
  const command = holm(`rollout ${plan ? 'start' : 'plan'}`, [], {
    update: true,
    'allow-restart': allow_restart,
    'retry-kernel': retry_kernel,
    ...wavesOptions(values),
  });

  async function showPlan(): Promise<'stay'> {
    setPlan(await postOnce('/v1/host-rollout-plan', { body, limitMs: LIMIT_MS }));
    return 'stay';
  }

  async function start(): Promise<undefined> {
    const { id } = await write('post', '/v1/host-rollouts', { body, limitMs: LIMIT_MS });
    notify(`Rollout ${id} has started.`);
    navigate(href(['cells', 'rollouts', id]), { replace: true });
  }

  return plan ? (
    <FormPanel
      key="plan"
      title="Plan for the updates"
      command={command}
      submitLabel={`Start in ${count(plan.cells.length, 'cell')}`}
      isBlocked={plan.cells.some((cell) => obstaclesOf(cell).length > 0)}
      onSubmit={start}
    >
      <p>
        <button type="button" class="button" onClick={() => setPlan(undefined)}>
          Back to the settings
        </button>
      </p>
      <PlanView plan={plan} />
    </FormPanel>
  ) : (
    <FormPanel title="Update the hosts" command={command} submitLabel="Show plan" onSubmit={showPlan}>
      <p>Later waves get the versions that the first wave has proved.</p>
      <WaveFields values={values} bind={bind} />
      <CheckField
        label="Restart the VMs that cannot migrate"
        {...bind('allow_restart')}
        help="A site of one or two machines needs this."
      />
      <CheckField label="Try a failed kernel again" {...bind('retry_kernel')} />
    </FormPanel>
  );
}
