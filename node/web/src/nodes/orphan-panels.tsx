import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { OrphanFiles } from '../api/types';
import { homeProject } from '../session/session';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { gibibytes } from '../text/units';
import { deletionNotice, deletionText, trashText, useTrashMs } from '../trash/retention';
import { Callout } from '../widgets/callout';
import { CheckField, nameError, TextField } from '../widgets/fields';
import { ImageField } from '../widgets/image-field';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';

export function orphanName({ name, id }: OrphanFiles): string {
  return name ?? id;
}

export function AdoptOrphanPanel({ orphan }: { orphan: OrphanFiles }): VNode {
  const { id, node, kind, has_record } = orphan;
  const [name, setName] = useState('');
  const [image, setImage] = useState('');
  const [project, setProject] = useState(homeProject());
  const trashMs = useTrashMs();
  const isNewVm = kind === 'vm' && !has_record;
  const needsName = isNewVm && !orphan.name;

  async function submit(): Promise<undefined> {
    const adopted = await write('post', '/v1/orphans/{orphan}/adopt', {
      path: { orphan: id },
      project,
      body: { node, name: name || undefined, image: image || undefined },
    });
    notify(`Adopted ${adopted.name}.`, adopted.warnings);
  }

  return (
    <FormPanel
      title={`Adopt ${orphanName(orphan)}`}
      command={holm('orphan adopt', [id], {
        node,
        name: name || (needsName && 'NAME'),
        image: image || (isNewVm && 'IMAGE'),
        project,
      })}
      submitLabel="Adopt"
      isBlocked={isNewVm && !image}
      onSubmit={submit}
    >
      <p>
        {has_record
          ? `Holm changes the existing record to use the files on ${node}.`
          : `Holm creates a record for the files on ${node}.`}
        {isNewVm && ' The VM gets the default network and default settings.'}
        {orphan.is_running && ' The guest keeps running.'}
      </p>
      {has_record && kind === 'vm' && (
        <Callout
          tone="warn"
          text={[
            'If the VM has disks on another node, it no longer uses them. Stop it there first.',
            trashText('those disks', trashMs),
          ]}
        />
      )}
      {!has_record && (
        <TextField
          label="Name"
          value={name}
          onChange={setName}
          error={nameError(name)}
          required={needsName}
          placeholder={needsName ? undefined : (orphan.name ?? 'Optional')}
          isFirst
        />
      )}
      {!has_record && kind !== 'snapshot' && (
        <ProjectField
          value={project}
          onChange={(other) => {
            setProject(other);
            setImage('');
          }}
        />
      )}
      {isNewVm && (
        <ImageField
          project={project}
          value={image}
          onChange={setImage}
          none="Choose an image"
          help="The image that the VM was created from. This does not change the data."
        />
      )}
    </FormPanel>
  );
}

export function DeleteOrphanPanel({ orphan }: { orphan: OrphanFiles }): VNode {
  const { id, node, kind, is_running, size_gib } = orphan;
  const [isForced, setForced] = useState(false);
  const trashMs = useTrashMs();

  async function submit(): Promise<undefined> {
    const { warnings, trash_ms } = await write('delete', '/v1/orphans/{orphan}', {
      path: { orphan: id },
      query: { node, force: isForced },
    });
    notify(deletionNotice(`Deleting orphan ${orphanName(orphan)}.`, trash_ms), warnings);
  }

  return (
    <FormPanel
      title={`Delete orphan ${orphanName(orphan)}?`}
      isConfirmation
      isDestructive
      command={holm('orphan delete', [id], { node, force: isForced })}
      submitLabel="Delete orphan"
      isBlocked={is_running && !isForced}
      onSubmit={submit}
    >
      <Callout
        tone="bad"
        text={[
          deletionText(`the orphan's files (${gibibytes(size_gib)}) on ${node}`, trashMs, false),
          kind === 'snapshot' && 'You cannot restore a snapshot from the trash without its disk.',
        ]}
      />
      {is_running && (
        <CheckField
          label="Power off the running guest"
          help="The guest loses any data that it has not yet written to its disks."
          value={isForced}
          onChange={setForced}
        />
      )}
    </FormPanel>
  );
}
