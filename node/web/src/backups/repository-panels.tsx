import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import { asProblem, Problem } from '../api/problem';
import type { BackupRepository } from '../api/types';
import { notify, notifyProblem } from '../shell/notices';
import { holm } from '../text/command';
import { exactDuration, parseSeconds } from '../text/durations';
import { parseRate } from '../text/rates';
import { Callout } from '../widgets/callout';
import { useDraft } from '../widgets/draft';
import { CheckField, NameField, SelectField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { newPassphrase } from './recovery-sheet';
import { LimitFields, NO_S3, OffSiteField, rateText, S3Fields, s3Settings, s3Variables } from './repository-fields';
import { localTimeZone, protectionWarning, WRITE_LIMITS } from './repository-state';
import { type IssuedSheet, showSheet } from './sheet-forms';

const GRACE_S_MAX = 365 * 86_400;

interface AddRepositoryPanelProps {
  isFirst: boolean;
  onCreated: (sheet: IssuedSheet) => void;
}

export function AddRepositoryPanel({ isFirst, onCreated }: AddRepositoryPanelProps): VNode {
  const [generated] = useState(newPassphrase);
  const { values, bind } = useDraft({
    name: isFirst ? 'backups' : '',
    kind: 'directory',
    directory: '',
    bucket: '',
    offSite: '',
    existing: false,
    earlierVersions: false,
    passphrase: '',
  });
  const [s3, limits] = [useDraft(NO_S3), useDraft({ bandwidth: '', from: '', to: '' })];
  const { name, existing } = values;
  const { bandwidth, from, to } = limits.values;
  const isS3 = values.kind === 's3';
  const place = isS3
    ? values.bucket && `s3://${values.bucket.trim().replace(/^s3:\/\//, '')}`
    : values.directory.trim();
  const window = from && to ? { from, to, time_zone: localTimeZone() } : undefined;
  const earlierVersions = existing && isS3 && values.earlierVersions;

  async function submit(): Promise<undefined> {
    const url = location.href;
    const body = {
      name,
      location: place,
      passphrase: existing ? values.passphrase.trim() : generated,
      existing,
      earlier_versions: earlierVersions,
      off_site: values.offSite ? values.offSite === 'yes' : undefined,
      s3: isS3 ? s3Settings(s3.values) : undefined,
      bandwidth_bytes_per_s: parseRate(bandwidth),
      window,
    };
    const repository = await write('post', '/v1/backup-repositories', { body, ...WRITE_LIMITS }).catch((error) => {
      const { code, message, isOutcomeUnknown } = asProblem(error);
      throw isOutcomeUnknown && !existing
        ? new Problem(
            code,
            message,
            `If the repository was created, its passphrase is \`${generated}\`. Write it down now.`,
          )
        : error;
    });
    if (existing) {
      notify(`Added repository ${name}, read-only.`, repository.node_problems);
      await write('post', '/v1/backup-repositories/{repository}/scan', { path: { repository: repository.id } }).catch(
        (error) => notifyProblem(`Cannot list the backups in ${name}.`, asProblem(error)),
      );
      return;
    }
    const sheet = { repository, passphrase: generated };
    onCreated(sheet);
    showSheet(sheet, url, `Created repository ${name}.`);
  }

  const command = holm('backup repository create', [name || 'NAME', place || 'LOCATION'], {
    existing,
    'earlier-versions': earlierVersions,
    'off-site': values.offSite,
    bandwidth: rateText(parseRate(bandwidth)),
    window: window && `${from}-${to}`,
    'time-zone': window?.time_zone,
  });
  return (
    <FormPanel
      title="Add repository"
      command={(isS3 ? s3Variables(s3.values) : '') + command}
      submitLabel="Add repository"
      onSubmit={submit}
    >
      <NameField {...bind('name')} />
      <SelectField
        label="Store"
        {...bind('kind')}
        choices={[
          ['directory', 'A network share, such as a NAS'],
          ['s3', 'An S3 bucket'],
        ]}
      />
      {isS3 ? (
        <>
          <TextField label="Bucket and folder" required {...bind('bucket')} placeholder="backups/berlin" />
          <S3Fields bind={s3.bind} />
        </>
      ) : (
        <TextField
          label="Directory"
          required
          {...bind('directory')}
          placeholder="/mnt/backup"
          error={
            /^\s*(\/|$)/.test(values.directory)
              ? undefined
              : 'Enter the whole path on the nodes, such as `/mnt/backup`.'
          }
          help="An empty directory on a share that every node has mounted at this same path. Holm does not mount it. For NFS, each node needs a line such as `nas:/backup /mnt/backup nfs _netdev,nofail,x-systemd.automount,x-systemd.mount-timeout=30 0 0` in `/etc/fstab`. Many NAS devices also offer S3, which needs no change on the nodes."
        />
      )}
      <OffSiteField {...bind('offSite')} />
      <CheckField
        label="It already holds backups"
        {...bind('existing')}
        help={
          existing
            ? 'Holm only reads it until you take it over.'
            : 'Otherwise Holm generates a passphrase, and shows it in the next step.'
        }
      />
      {existing && (
        <TextField
          label="Passphrase"
          type="password"
          required
          {...bind('passphrase')}
          help="It is on the recovery sheet."
        />
      )}
      {existing && isS3 && (
        <CheckField
          label="Also read deleted and overwritten files"
          {...bind('earlierVersions')}
          help="Use this after an attack on a bucket with versioning."
        />
      )}
      <details class="more">
        <summary>Limits for a slow link</summary>
        <div class="stack">
          <LimitFields {...limits} timeZone={localTimeZone()} />
        </div>
      </details>
    </FormPanel>
  );
}

/** Sends only the settings that the user changed. */
export function EditRepositoryPanel({ repository }: { repository: BackupRepository }): VNode {
  const [before] = useState(repository);
  const { id, name, grace_s: presentGraceS = 0 } = before;
  const presentOffSite: string = typeof before.off_site === 'boolean' ? (before.off_site ? 'yes' : 'no') : '';
  const { values, bind } = useDraft({
    place: before.location,
    hasNewKeys: false,
    offSite: presentOffSite,
    passphrase: '',
    grace: exactDuration(presentGraceS),
  });
  const s3 = useDraft({ ...NO_S3, endpoint: before.endpoint ?? '', region: before.region ?? '' });
  const limits = useDraft({
    bandwidth: rateText(before.bandwidth_bytes_per_s),
    from: before.window?.from ?? '',
    to: before.window?.to ?? '',
  });
  const { from, to } = limits.values;
  const timeZone = before.window?.time_zone ?? localTimeZone();
  const graceS = parseSeconds(values.grace);
  const isGraceShorter = graceS !== undefined && graceS < presentGraceS;
  const rate = parseRate(limits.values.bandwidth) ?? 0;
  const body = {
    location: values.place.trim() === before.location ? undefined : values.place.trim(),
    s3: values.hasNewKeys ? s3Settings(s3.values) : undefined,
    passphrase: values.passphrase.trim() || undefined,
    bandwidth_bytes_per_s: rate === (before.bandwidth_bytes_per_s ?? 0) ? undefined : rate,
    window:
      from && to && (from !== before.window?.from || to !== before.window.to)
        ? { from, to, time_zone: timeZone }
        : undefined,
    grace_s: graceS === presentGraceS ? undefined : graceS,
    off_site: values.offSite === presentOffSite ? undefined : values.offSite === 'yes',
    remove_window: Boolean(before.window && !from && !to),
  };
  const command = holm('backup repository set', [name], {
    location: body.location,
    credentials: values.hasNewKeys,
    'off-site': body.off_site !== undefined && values.offSite,
    'test-passphrase': Boolean(body.passphrase),
    bandwidth: rateText(body.bandwidth_bytes_per_s),
    'no-bandwidth': body.bandwidth_bytes_per_s === 0,
    window: body.window && `${from}-${to}`,
    'time-zone': body.window?.time_zone,
    'no-window': body.remove_window,
    grace: body.grace_s === undefined ? undefined : exactDuration(body.grace_s).replace(' ', ''),
  });

  async function submit(): Promise<undefined> {
    const saved = await write('patch', '/v1/backup-repositories/{repository}', {
      path: { repository: id },
      body,
      ...WRITE_LIMITS,
    });
    notify(
      `Saved repository ${name}.${body.passphrase ? ' The passphrase is correct.' : ''}`,
      [(body.s3 && protectionWarning(saved)) || []].flat(),
    );
  }

  return (
    <FormPanel
      title={`Edit repository ${name}`}
      command={(values.hasNewKeys ? s3Variables(s3.values) : '') + command}
      submitLabel="Save"
      isDestructive={isGraceShorter}
      isBlocked={command === holm('backup repository set', [name])}
      onSubmit={submit}
    >
      <LimitFields {...limits} timeZone={timeZone} />
      <TextField
        label="Grace period"
        {...bind('grace')}
        help="How long you can bring back an expired or deleted backup."
        error={
          graceS === undefined || graceS > GRACE_S_MAX
            ? 'Enter a duration of at most 365 days, such as `12 h` or `7 d`, or enter `0`.'
            : undefined
        }
      />
      {isGraceShorter && (
        <Callout
          tone="bad"
          text="Holm permanently removes expired and deleted backups sooner. First bring back those that you need."
        />
      )}
      <TextField
        label="Location"
        required
        {...bind('place')}
        help="Change this only after you have moved the files yourself. Afterwards, state again whether they are off site."
      />
      <OffSiteField {...bind('offSite')} isAnswered={presentOffSite !== ''} />
      {before.endpoint && <CheckField label="Replace the credentials" {...bind('hasNewKeys')} />}
      {values.hasNewKeys && <S3Fields bind={s3.bind} />}
      <TextField
        label="Test a passphrase"
        type="password"
        {...bind('passphrase')}
        help="Enter the passphrase from your recovery sheet to check that it opens the repository."
      />
    </FormPanel>
  );
}
