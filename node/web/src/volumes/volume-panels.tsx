import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Volume } from '../api/types';
import { homeProject } from '../session/session';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { parseGibibytes, sizeError } from '../text/sizes';
import { gibibytes } from '../text/units';
import { PurgeField } from '../trash/purge-field';
import { deletionNotice, deletionText, useTrashMs } from '../trash/retention';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { CheckField, NameField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';

export function CreateVolumePanel(): VNode {
  const [name, setName] = useState('');
  const [size, setSize] = useState('10');
  const sizeGib = parseGibibytes(size);
  const [project, setProject] = useState(homeProject());
  const [isExcluded, setExcluded] = useState(false);

  async function submit(): Promise<undefined> {
    await write('post', '/v1/volumes', {
      project,
      body: { name, size_gib: sizeGib, ...(isExcluded && { no_backup: true }) },
    });
    notify(`Created volume ${name}.`);
  }

  return (
    <FormPanel
      title="Create volume"
      command={holm('volume create', [name || 'NAME'], {
        size: sizeGib ? `${sizeGib}G` : 'SIZE',
        'no-backup': isExcluded,
        project,
      })}
      submitLabel="Create volume"
      onSubmit={submit}
    >
      <NameField value={name} onChange={setName} />
      <ProjectField value={project} onChange={setProject} />
      <TextField
        label="Size (GiB)"
        required
        value={size}
        error={sizeError(size)}
        onChange={setSize}
        help="The volume is stored on the node of the first VM that you attach it to."
      />
      <CheckField label="Leave out of backups" value={isExcluded} onChange={setExcluded} />
    </FormPanel>
  );
}

export function DeleteVolumePanel({
  volume: { id, name, project, size_gib, node, copies },
}: {
  volume: Volume;
}): VNode {
  const [isPurged, setPurged] = useState(false);
  const trashMs = useTrashMs();
  const isPlaced = Boolean(node || copies?.length);

  async function submit(): Promise<undefined> {
    const { warnings, trash_ms } = await write('delete', '/v1/volumes/{volume}', {
      path: { volume: id },
      query: { delete_data: true, purge: isPurged || undefined },
      project,
    });
    notify(deletionNotice(`Deleting volume ${name}.`, trash_ms), warnings);
  }

  return (
    <FormPanel
      title={`Delete volume ${name}?`}
      isConfirmation
      isDestructive
      command={holm('volume delete', [name], { 'delete-data': true, purge: isPurged, project })}
      submitLabel="Delete volume"
      onSubmit={submit}
    >
      <Callout
        tone="bad"
        text={
          isPlaced
            ? deletionText(`this volume of ${gibibytes(size_gib ?? 0)}`, trashMs, isPurged)
            : 'No node stores data for this volume, so it does not go to the trash.'
        }
      />
      {isPlaced && trashMs !== 0 && <PurgeField value={isPurged} onChange={setPurged} />}
    </FormPanel>
  );
}

export function GrowVolumePanel({ volume: { id, name, project, size_gib } }: { volume: Volume }): VNode {
  const [size, setSize] = useState(String(size_gib));
  const sizeGib = parseGibibytes(size) ?? 0;
  return (
    <ConfirmPanel
      action={`Grow ${name}`}
      command={holm('volume resize', [name], { size: `${sizeGib}G`, project })}
      isBlocked={sizeGib <= (size_gib ?? 0)}
      notice={`Growing volume ${name}.`}
      request={() =>
        write('post', '/v1/volumes/{volume}/resize', { path: { volume: id }, project, body: { size_gib: sizeGib } })
      }
    >
      <TextField
        label="Size (GiB)"
        isFirst
        value={size}
        onChange={setSize}
        error={sizeError(size)}
        help="A volume can only grow. Afterwards, grow its file system in the guest."
      />
    </ConfirmPanel>
  );
}

export function VolumeBackupPanel({ volume: { id, name, project, no_backup } }: { volume: Volume }): VNode {
  return (
    <ConfirmPanel
      action={no_backup ? `Include ${name} in backups` : `Leave ${name} out of backups`}
      command={holm('volume set', [name], { backup: no_backup ? 'on' : 'off', project })}
      notice={`Changed volume ${name}.`}
      request={() =>
        write('patch', '/v1/volumes/{volume}', { path: { volume: id }, project, body: { no_backup: !no_backup } })
      }
    >
      {no_backup ? (
        <p>The next backup of its VM includes the volume, and a restore can overwrite it.</p>
      ) : (
        <Callout
          tone="warn"
          text={[
            'No backup will have the data that is written to this volume from now on.',
            'Its last backup does not expire, and a restore never overwrites the volume.',
          ]}
        />
      )}
    </ConfirmPanel>
  );
}
