import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { postOnce, write } from '../api/client';
import type { RolloutPlan, StartRollout } from '../api/types';
import { homeProject, isLimitedToCells } from '../session/session';
import { notify } from '../shell/notices';
import { href, navigate } from '../shell/router';
import { holm } from '../text/command';
import { readText } from '../text/files';
import type { Pair } from '../text/pairs';
import { count } from '../text/units';
import { type Draft, useDraft } from '../widgets/draft';
import { CheckField } from '../widgets/fields';
import { FileField, TextFileField } from '../widgets/file-fields';
import { PairsField } from '../widgets/pairs-field';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { obstaclesOf, PlanView } from './plan-view';
import { DEFAULT_WAVES, LIMIT_MS, WaveFields, wavesOptions, wavesRequest } from './waves';

const FILE_MAX_BYTES = 2 * 2 ** 20;
const NAMED_FILE_MAX_BYTES = 128 * 1024;

const PERMISSIONS = {
  allow_restart: 'Restart VMs',
  allow_rebuild: 'Replace root disks with a new image',
  allow_replace: 'Delete VMs and create them again',
  prune: 'Delete records that the file no longer has',
} as const;
type Permission = keyof typeof PERMISSIONS;

const EMPTY = {
  text: '',
  files: [] as File[],
  variables: [] as Pair[],
  project: '',
  ...DEFAULT_WAVES,
  allow_restart: false,
  allow_rebuild: false,
  allow_replace: false,
  prune: false,
  follow: false,
  reset: false,
};

function requestOf(draft: typeof EMPTY, files: Record<string, string> = {}): StartRollout {
  const { text, allow_restart, allow_rebuild, allow_replace, prune } = draft;
  return {
    source: { text, files, variables: Object.fromEntries(draft.variables.filter(([name]) => name !== '')) },
    options: { allow_restart, allow_rebuild, allow_replace, prune, local_edits: 'keep' },
    ...wavesRequest(draft),
    follow: draft.follow,
    reset: draft.reset,
  };
}

/** The user first sees the plan, and then starts exactly the request that it was made for. */
export function PlanPanel(): VNode {
  const draft = useDraft({ ...EMPTY, project: homeProject() });
  const { project } = draft.values;
  const [planned, setPlanned] = useState<{ body: StartRollout; plan: RolloutPlan }>();
  const [ignoresPlan, setIgnoresPlan] = useState(false);
  const blocked = planned?.plan.cells.filter((cell) => obstaclesOf(cell).length > 0).length ?? 0;

  async function showPlan(): Promise<'stay'> {
    const files = await Promise.all(
      draft.values.files.map(async (file) => [file.name, await readText(file, NAMED_FILE_MAX_BYTES)]),
    );
    const body = requestOf(draft.values, Object.fromEntries(files));
    setPlanned({ body, plan: await postOnce('/v1/rollout-plan', { project, body, limitMs: LIMIT_MS }) });
    setIgnoresPlan(false);
    return 'stay';
  }

  async function start(body: StartRollout): Promise<undefined> {
    const { id } = await write('post', '/v1/rollouts', { project, body, limitMs: LIMIT_MS });
    notify(`Rollout ${id} has started.`);
    navigate(href(['cells', 'rollouts', id]), { replace: true });
  }

  const { source, follow, reset } = requestOf(draft.values);
  const command = holm(`rollout ${planned ? 'start' : 'plan'}`, [], {
    file: 'FILE',
    set: Object.keys(source.variables ?? {}).map((name) => `${name}=VALUE`),
    ...wavesOptions(draft.values),
    follow,
    reset,
    ...Object.fromEntries(
      (Object.keys(PERMISSIONS) as Permission[]).map((key) => [key.replace('_', '-'), draft.values[key]]),
    ),
    'ignore-plan': Boolean(planned) && ignoresPlan,
    project,
  });
  if (!planned) {
    return (
      <FormPanel title="Plan a rollout" command={command} submitLabel="Show plan" onSubmit={showPlan}>
        <Fields {...draft} />
      </FormPanel>
    );
  }
  return (
    <FormPanel
      key="plan"
      title={`Plan for ${planned.plan.site}`}
      command={command}
      submitLabel={`Start in ${count(planned.plan.cells.length, 'cell')}`}
      isBlocked={blocked > 0 && !ignoresPlan}
      isDestructive={planned.plan.cells.some(({ plan }) =>
        plan?.changes.some(({ effect }) => effect === 'destroys-data'),
      )}
      onSubmit={() => start(planned.body)}
    >
      <p>
        <button type="button" class="button" onClick={() => setPlanned(undefined)}>
          Back to the settings
        </button>
      </p>
      <PlanView plan={planned.plan} />
      {blocked > 0 && (
        <CheckField
          label={`Start although ${count(blocked, 'cell')} would fail`}
          value={ignoresPlan}
          onChange={setIgnoresPlan}
        />
      )}
    </FormPanel>
  );
}

function Fields({ values, edit, bind }: Draft<typeof EMPTY>): VNode {
  return (
    <>
      <TextFileField
        label="Site file"
        required
        {...bind('text')}
        maxBytes={FILE_MAX_BYTES}
        help="The YAML text that describes one site. Its images must already be on the Images page."
      />
      <ProjectField {...bind('project')} />
      <WaveFields values={values} bind={bind}>
        {!isLimitedToCells('POST /v1/rollouts') && (
          <CheckField
            label="Include new cells"
            {...bind('follow')}
            help="After the last wave, cells that join or get the label also receive the file."
          />
        )}
      </WaveFields>
      <fieldset class="pairs">
        <legend>The rollout may</legend>
        {(Object.keys(PERMISSIONS) as Permission[]).map((key) => (
          <CheckField key={key} label={PERMISSIONS[key]} {...bind(key)} />
        ))}
      </fieldset>
      <details class="more">
        <summary>Variables and further files</summary>
        <div class="stack">
          <PairsField label="Variables" {...bind('variables')} help="These values apply to all cells." />
          <CheckField
            label="Drop the stored variables"
            {...bind('reset')}
            help="Otherwise each cell keeps its values from the latest CSV file."
          />
          <FileField
            label="Files that the site file names"
            multiple
            onChange={(files) => edit({ files })}
            help={
              values.files.length > 0
                ? `Chosen: ${values.files.map(({ name }) => name).join(', ')}.`
                : 'For example, user data. The site file must name them without a folder.'
            }
          />
        </div>
      </details>
    </>
  );
}
