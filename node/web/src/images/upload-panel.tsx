import type { VNode } from 'preact';
import { useEffect, useId, useMemo, useState } from 'preact/hooks';
import { Problem } from '../api/problem';
import type { QueuedImage } from '../api/types';
import { homeProject } from '../session/session';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { bytes } from '../text/units';
import { Field, nameError, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { suggestedName, uploadImage } from './upload';

/** With `queued`, the file completes that image. */
export function UploadPanel({ queued }: { queued?: QueuedImage }): VNode {
  const id = useId();
  const [file, setFile] = useState<File>();
  const [typedName, setName] = useState<string>();
  const [project, setProject] = useState(queued?.project ?? homeProject());
  const [sha256, setSha256] = useState('');
  const [sentBytes, setSentBytes] = useState<number>();
  const open = useMemo(() => new AbortController(), []);
  const name = queued?.name ?? typedName ?? suggestedName(file?.name ?? '');
  const isUploading = sentBytes !== undefined;

  useEffect(
    () => () =>
      open.abort(
        new Problem(
          'in_page',
          'The upload was cancelled, and no image was created.',
          'Keep the form open until the upload has finished.',
        ),
      ),
    [],
  );
  useEffect(() => {
    const warn = (event: Event): void => event.preventDefault();
    if (isUploading) addEventListener('beforeunload', warn);
    return () => removeEventListener('beforeunload', warn);
  }, [isUploading]);

  async function submit(): Promise<undefined> {
    if (!file) return;
    if (file.size === 0)
      throw new Problem('in_page', `${file.name} is empty.`, 'Download the file again, or choose another one.');
    setSentBytes(0);
    try {
      const image = await uploadImage({ file, name, project, sha256 }, setSentBytes, open.signal);
      notify(`Imported image ${image.name}.`, image.warnings);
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
        help="A disk in raw, qcow2, VMDK, VDI, VHD or OVA format, which can be compressed, or a kernel."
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
        error={/^([0-9a-f]{64})?$/i.test(sha256) ? undefined : 'A SHA-256 checksum has 64 hexadecimal digits.'}
      />
      {file && isUploading && (
        <div class="field">
          <progress aria-label="Upload" value={sentBytes} max={file.size} />
          <p class="help">
            {sentBytes < file.size
              ? `Sent ${bytes(sentBytes)} of ${bytes(file.size)}. Keep this form open.`
              : 'The node is checking and converting the file…'}
          </p>
        </div>
      )}
    </FormPanel>
  );
}
