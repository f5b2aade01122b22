import type { VNode } from 'preact';
import { useId, useState } from 'preact/hooks';
import type { QueuedImage } from '../api/types';
import { homeProject } from '../session/session';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { Field, nameError, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { useAbortOnClose, useLeaveWarning } from '../widgets/unfinished-work';
import { checksumError } from './download';
import { TransferProgress } from './transfer-progress';
import { suggestedName, uploadImage } from './upload';

/** With `queued`, the file completes that image. */
export function UploadPanel({ queued }: { queued?: QueuedImage }): VNode {
  const id = useId();
  const [file, setFile] = useState<File>();
  const [typedName, setName] = useState<string>();
  const [project, setProject] = useState(queued?.project ?? homeProject());
  const [sha256, setSha256] = useState('');
  const [sentBytes, setSentBytes] = useState<number>();
  const closed = useAbortOnClose();
  const name = queued?.name ?? typedName ?? suggestedName(file?.name ?? '');
  const isUploading = sentBytes !== undefined;

  useLeaveWarning(isUploading);

  async function submit(): Promise<undefined> {
    if (!file) return;
    setSentBytes(0);
    try {
      const image = await uploadImage({ file, name, project, sha256 }, setSentBytes, closed);
      const steps = (image.next_steps ?? []).map(({ text, command }) => (command ? `${text} \`${command}\`` : text));
      notify(`Imported image ${image.name}.`, [...steps, ...(image.warnings ?? [])]);
    } finally {
      setSentBytes(undefined);
    }
  }

  return (
    <FormPanel
      title={queued ? `Upload the file of ${name}` : 'Upload image'}
      command={holm('image import', [file ? `./${file.name}` : 'FILE'], { name, sha256, project })}
      submitLabel="Upload image"
      onSubmit={submit}
    >
      <Field
        id={id}
        label="File"
        help="A disk in raw, qcow2, VMDK, VDI, VHD or OVA format, which can be compressed, an ISO, a kernel or an initramfs."
      >
        <input
          id={id}
          type="file"
          required
          autofocus
          disabled={isUploading}
          aria-describedby={`${id}-help`}
          onChange={(event) => setFile(event.currentTarget.files?.[0])}
        />
      </Field>
      {!queued && (
        <>
          <TextField label="Name" value={name} onChange={setName} error={nameError(name)} required />
          <ProjectField value={project} onChange={setProject} />
        </>
      )}
      <TextField
        label="SHA-256"
        value={sha256}
        onChange={(text) => setSha256(text.trim())}
        placeholder="Optional"
        help="The import fails if the file does not have this checksum."
        error={checksumError(sha256)}
      />
      {file && isUploading && <TransferProgress verb="Sent" doneBytes={sentBytes} totalBytes={file.size} />}
      {isUploading && <p class="help">Keep this form open until the upload has finished.</p>}
    </FormPanel>
  );
}
