import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read, write } from '../api/client';
import type { AlertPolicy } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { exactDuration, parseSeconds } from '../text/durations';
import { TextField } from '../widgets/fields';
import { Facts, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

const DAY_S = 86_400;

interface Setting {
  key: keyof AlertPolicy;
  option: string;
  label: string;
  help: string;
  /** The rule that an invalid text breaks. */
  error: string;
  format: (value: number) => string;
  parse: (text: string) => number | undefined;
}

function within(value: number | undefined, least: number, most: number): number | undefined {
  return value !== undefined && value >= least && value <= most ? value : undefined;
}

const WAIT = {
  error: 'Enter a duration of at most one day, such as `30 s` or `5 min`.',
  format: exactDuration,
  parse: (text: string) => within(parseSeconds(text), 0, DAY_S),
};

const SETTINGS: Setting[] = [
  {
    key: 'delay_s',
    option: 'delay',
    label: 'Delay',
    help: 'How long a problem must last before its alert begins, and be absent before the alert is resolved.',
    ...WAIT,
  },
  {
    key: 'group_s',
    option: 'group',
    label: 'Grouping',
    help: 'How long Holm collects changes for one message.',
    ...WAIT,
  },
  {
    key: 'disk_percent',
    option: 'disk-percent',
    label: 'Disk usage',
    help: "The used share of a node's disk at which an alert begins.",
    error: 'Enter a whole number from 1 to 100.',
    format: (percent) => `${percent}%`,
    parse: (text) => within(Number(/^\s*(\d+)\s*%?\s*$/.exec(text)?.[1]), 1, 100),
  },
  {
    key: 'backup_max_age_s',
    option: 'backup-max-age',
    label: 'Backup age',
    help: "The age of a VM's last backup at which an alert begins, or `never`. VMs with the tag `no-backup` are exempt.",
    error: 'Enter a duration from one second to one year, such as `36 h` or `2 d`, or enter `never`.',
    format: (seconds) => (seconds === 0 ? 'never' : exactDuration(seconds)),
    parse: (text) => (/^\s*never\s*$/i.test(text) ? 0 : within(parseSeconds(text), 1, 365 * DAY_S)),
  },
];

export function Policy(): VNode {
  const query = useQuery('alert-policy', (signal) => read('/v1/alert-policy', { signal }));
  const mayEdit = may('PATCH /v1/alert-policy');
  return (
    <Section
      title="Policy"
      actions={
        mayEdit && (
          <a class="button" href={panelHref('edit-policy')}>
            Edit policy
          </a>
        )
      }
    >
      <Loaded query={query}>
        {(policy) => (
          <Facts facts={Object.fromEntries(SETTINGS.map(({ key, label, format }) => [label, format(policy[key])]))} />
        )}
      </Loaded>
      {mayEdit && query.data && param('do') === 'edit-policy' && <PolicyPanel policy={query.data} />}
    </Section>
  );
}

/** Sends only the values that the user changed, so that another user's change to the others is kept. */
function PolicyPanel({ policy }: { policy: AlertPolicy }): VNode {
  const [before] = useState(policy);
  const [typed, setTyped] = useState<Partial<Record<Setting['key'], string>>>({});
  const fields = SETTINGS.map((setting) => {
    const text = typed[setting.key] ?? setting.format(before[setting.key]);
    return { ...setting, text, value: setting.parse(text) };
  });
  const changed = fields.flatMap(({ value, ...field }) =>
    value === undefined || value === before[field.key] ? [] : [{ ...field, value }],
  );
  const options = changed.map(({ option, format, value }) => [option, format(value).replace(/[ %]/, '')]);

  async function submit(): Promise<undefined> {
    const body = Object.fromEntries(changed.map(({ key, value }) => [key, value]));
    await write('patch', '/v1/alert-policy', { body });
    notify('Saved the alert policy.');
  }

  return (
    <FormPanel
      title="Edit alert policy"
      command={holm('alert policy set', [], Object.fromEntries(options))}
      submitLabel="Save"
      isBlocked={changed.length === 0}
      onSubmit={submit}
    >
      {fields.map(({ key, label, help, error, text, value }, index) => (
        <TextField
          key={key}
          label={label}
          value={text}
          onChange={(edited) => setTyped((others) => ({ ...others, [key]: edited }))}
          help={help}
          error={value === undefined ? error : undefined}
          isFirst={index === 0}
        />
      ))}
    </FormPanel>
  );
}
