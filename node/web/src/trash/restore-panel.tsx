import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import { remoteCell } from '../api/remote';
import type { TrashItem } from '../api/types';
import { homeProject, may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref } from '../shell/router';
import { holm } from '../text/command';
import { Callout } from '../widgets/callout';
import { CheckField, nameError, TextField } from '../widgets/fields';
import { ImageField } from '../widgets/image-field';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { trashText, useTrashMs } from './retention';

function introduction({ kind, node }: TrashItem): string {
  if (kind === 'vm') return `The VM returns on ${node} with its settings and snapshots. It starts if it was running.`;
  if (kind === 'disks')
    return 'The VM still exists. Create another VM from these disks. An operator can also give them back to it.';
  return `Each disk of this item becomes a volume on ${node}.`;
}

export function RestoreItemPanel({ item, newer }: { item: TrashItem; newer?: TrashItem }): VNode {
  const [name, setName] = useState('');
  const [isReplacing, setReplacing] = useState(false);
  const [discards, setDiscards] = useState(false);
  const [isOff, setOff] = useState(false);
  const [image, setImage] = useState('');
  const [project, setProject] = useState(item.project || homeProject());
  const trashMs = useTrashMs();
  const site = remoteCell ? `@${remoteCell}` : '';
  const hasVm = item.kind === 'disks';
  const replaces = isReplacing && item.kind !== 'vm';
  const needsName = hasVm && !replaces;
  const body = replaces ? { replace_disk: true } : { name: name || undefined, off: isOff, image: image || undefined };

  async function submit(): Promise<undefined> {
    const { warnings } = await write('post', '/v1/trash/{item}/restore', {
      path: { item: item.id },
      project,
      body: { ...body, discard_snapshots: discards || undefined },
    });
    notify(`Restoring ${body.name ?? item.name}${site}.`, warnings);
  }

  return (
    <FormPanel
      title={`Restore ${item.name}${site}`}
      command={holm('trash restore', [item.id], {
        name: body.name ?? (needsName && 'NAME'),
        'replace-disk': replaces,
        'discard-snapshots': discards,
        off: body.off,
        image: body.image,
        project,
      })}
      submitLabel={replaces && hasVm ? 'Replace disks' : 'Restore'}
      isDestructive={(replaces && hasVm) || discards}
      onSubmit={submit}
    >
      <p>{introduction(item)}</p>
      {newer ? (
        <Callout
          tone="warn"
          title={`The trash has newer data of ${item.name}`}
          text="This copy lacks the later changes."
        >
          <p>
            <a href={panelHref('restore', newer.id)}>Restore the newer copy</a>
          </p>
        </Callout>
      ) : (
        item.kind === 'vm' &&
        item.cause !== 'deleted' && (
          <Callout
            tone="warn"
            text="The VM left these disks behind before it was deleted, so they may lack its later changes."
          />
        )
      )}
      {!item.project && <ProjectField value={project} onChange={setProject} />}
      {item.kind !== 'vm' && may('PATCH /v1/vms/{vm}') && (
        <CheckField
          label={hasVm ? 'Replace the disks of the VM' : 'Replace a missing file'}
          help={
            hasVm
              ? `The VM must be on ${item.node}.`
              : 'Use this if the volume still exists, and has the status `missing`.'
          }
          value={isReplacing}
          onChange={setReplacing}
        />
      )}
      {item.kind !== 'vm' && item.snapshots.length > 0 && may('PATCH /v1/vms/{vm}') && (
        <CheckField
          label="Discard snapshots"
          help="Permanently deletes the snapshots that only this item has. Otherwise Holm refuses a restore that would lose one."
          value={discards}
          onChange={setDiscards}
        />
      )}
      {replaces && hasVm && (
        <Callout
          tone="warn"
          text={[
            trashText('the present disks', trashMs),
            'A running VM is shut down for the restore, and then starts again.',
          ]}
        />
      )}
      {!replaces && (
        <TextField
          label="Name"
          value={name}
          onChange={setName}
          error={nameError(name)}
          required={needsName}
          help={needsName ? 'The name of the new VM.' : 'Leave this empty to keep the former name.'}
          isFirst
        />
      )}
      {!replaces && item.kind !== 'volume' && (
        <>
          <ImageField
            project={project}
            value={image}
            onChange={setImage}
            none="The image that the VM had"
            help="Choose another one if that image was deleted. This does not change the data."
          />
          <CheckField label="Leave the VM off" value={isOff} onChange={setOff} />
        </>
      )}
    </FormPanel>
  );
}
