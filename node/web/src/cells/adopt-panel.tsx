// Adopts a machine that has dialled this top. The first request only checks it, and each edit requires another check.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { postOnce, read, write } from '../api/client';
import type { Cell, CellAdoptionPlan } from '../api/types';
import { NO_S3, S3Fields, s3Settings } from '../backups/repository-fields';
import { useQuery } from '../live/query';
import { SpareList } from '../nodes/spares-panel';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { bytes, moment } from '../text/units';
import { Callout } from '../widgets/callout';
import { useDraft } from '../widgets/draft';
import { CheckField, choicesOf, SelectField, TextField } from '../widgets/fields';
import { Loaded } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

/** A request can include the transfer of a release. */
const LIMIT_MS = 60 * 60_000;
const PURPOSES: [string, string][] = [
  ['new', 'A new cell'],
  ['node', 'A further node of a cell'],
  ['witness', 'A witness of a cell'],
  ['dead', 'The replacement of a dead site'],
  ['stolen', 'The replacement of a stolen site'],
];
const EMPTY = {
  ...NO_S3,
  code: '',
  purpose: 'new',
  name: '',
  cell: '',
  labels: '',
  devices: '',
  location: '',
  newLocation: '',
  newPassphrase: '',
  passphrase: '',
  backup: '',
};

function words(text: string): string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}

function pairs(texts: string[]): Record<string, string> {
  return Object.fromEntries(texts.map((text) => text.split('=')).map(([key = '', ...rest]) => [key, rest.join('=')]));
}

function Plan({ plan: { node, address, release, restore, warnings } }: { plan: CellAdoptionPlan }): VNode {
  return (
    <>
      <p>
        The machine becomes {node} at {address}, with release {release}.
      </p>
      {restore && (
        <ul class="card list ruled" aria-label="Losses">
          <li>
            The cluster state is from {moment(restore.taken_at)}. The machine downloads up to{' '}
            {bytes(restore.download_bytes)} from {restore.location}.
          </li>
          {Object.entries(restore.vms).map(([name, at]) => (
            <li key={name}>
              {name} loses{' '}
              {at ? `its changes since ${moment(at)}` : 'ALL DATA, because this repository has no backup of it'}.
            </li>
          ))}
        </ul>
      )}
      {warnings.map((text) => (
        <Callout key={text} tone="warn" text={text} />
      ))}
    </>
  );
}

export function AdoptPanel({ cells }: { cells: Cell[] }): VNode {
  const spares = useQuery('cell-spares', (signal) => read('/v1/cell-spares', { signal }), { refreshMs: () => 5000 });
  const { values, bind } = useDraft(EMPTY);
  const [checked, setChecked] = useState<{ input: string; plan: CellAdoptionPlan }>();
  const [isConfirmed, setConfirmed] = useState(false);
  const { purpose, cell } = values;
  const isNew = purpose === 'new';
  const stolen = purpose === 'stolen';
  const restores = stolen || purpose === 'dead';
  const usesS3 = restores && !values.location.startsWith('/');
  const label = isNew ? words(values.labels) : [];
  const device = restores ? words(values.devices) : [];
  const body = {
    code: values.code,
    name: isNew ? values.name.trim() : undefined,
    labels: pairs(label),
    add_to: isNew || restores ? undefined : cell,
    witness: purpose === 'witness',
    replaces: restores ? cell : undefined,
    confirm_node_off: purpose === 'dead',
    stolen,
    location: (restores && values.location.trim()) || undefined,
    new_location: stolen ? values.newLocation.trim() : undefined,
    new_passphrase: stolen ? values.newPassphrase : undefined,
    passphrase: restores ? values.passphrase : undefined,
    backup: (restores && values.backup.trim()) || undefined,
    s3: usesS3 ? s3Settings(values) : undefined,
    devices: pairs(device),
  };
  const input = JSON.stringify(body);
  const plan = checked?.input === input ? checked.plan : undefined;
  async function submit(): Promise<'stay' | undefined> {
    if (plan) {
      const approved = { ...body, expected_digest: stolen ? plan.restore?.digest : undefined };
      await write('post', '/v1/cell-spares/adopt', { body: approved, limitMs: LIMIT_MS, retryLimitMs: 0 });
      notify('The adoption has begun.');
      return undefined;
    }
    const reply = await postOnce('/v1/cell-spares/adopt', { body: { ...body, dry_run: true }, limitMs: LIMIT_MS });
    setConfirmed(false);
    setChecked({ input, plan: reply.plan });
    return 'stay';
  }
  const command = holm('cell adopt', ['CODE'], {
    name: body.name,
    label,
    'add-to': body.add_to,
    witness: body.witness,
    replace: body.replaces,
    'confirm-node-off': body.confirm_node_off,
    stolen,
    from: body.location,
    backup: body.backup,
    'new-repository': body.new_location,
    'new-passphrase-file': stolen ? 'FILE' : undefined,
    device,
  });
  const needsConfirmation = restores && plan !== undefined;
  return (
    <FormPanel
      title="Adopt a machine"
      command={command}
      submitLabel={plan ? 'Adopt' : 'Check the machine'}
      isDestructive={needsConfirmation}
      isBlocked={(!isNew && !cell) || (needsConfirmation && !isConfirmed)}
      onSubmit={submit}
    >
      <TextField
        label="Code"
        isFirst
        required
        {...bind('code')}
        help="Take it only from the screen or the label of the machine."
      />
      <SelectField label="Use it as" {...bind('purpose')} choices={PURPOSES} />
      {isNew ? (
        <>
          <TextField label="Name" required {...bind('name')} />
          <TextField label="Labels" {...bind('labels')} placeholder="region=north" />
        </>
      ) : restores ? (
        <TextField
          label="Cell"
          required
          {...bind('cell')}
          help="One that you have removed also needs its repository."
        />
      ) : (
        <SelectField
          label="Cell"
          {...bind('cell')}
          choices={[['', 'Choose a cell'], ...choicesOf(cells.map(({ name }) => name))]}
        />
      )}
      {restores && (
        <>
          <TextField
            label="Repository"
            required={stolen}
            {...bind('location')}
            help={stolen ? 'From the recovery sheet.' : 'The default is the one that the cell has reported.'}
          />
          <TextField
            label="Passphrase"
            type="password"
            required
            {...bind('passphrase')}
            help="The top stores neither this nor the credentials. The new machine keeps the credentials."
          />
          {stolen && (
            <>
              <TextField label="New repository" required {...bind('newLocation')} placeholder="s3://backups/berlin-2" />
              <TextField
                label="New passphrase"
                type="password"
                required
                {...bind('newPassphrase')}
                help="The thief may know the old one. Keep this one, because a restore needs it."
              />
            </>
          )}
          <TextField label="Backup" {...bind('backup')} help="The id of an earlier one. The default is the newest." />
          {usesS3 && <S3Fields bind={bind} />}
          <TextField
            label="Network devices"
            {...bind('devices')}
            placeholder="OLD=NEW"
            help="Needed only if the site used several."
          />
        </>
      )}
      {plan ? (
        <Plan plan={plan} />
      ) : (
        <Loaded query={spares}>
          {({ items }) => (
            <SpareList
              spares={items}
              advice="Install a machine from the stick of `holm cell stick`. Its screen shows why it cannot connect."
            />
          )}
        </Loaded>
      )}
      {needsConfirmation && (
        <CheckField
          label={stolen ? `Lock out all machines of ${cell}` : `All machines of ${cell} are off, and stay off`}
          value={isConfirmed}
          onChange={setConfirmed}
        />
      )}
    </FormPanel>
  );
}
