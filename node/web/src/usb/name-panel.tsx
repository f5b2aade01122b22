import type { VNode } from 'preact';
import { write } from '../api/client';
import type { UsbDevice, UsbEntry } from '../api/types';
import { homeProject } from '../session/session';
import { notify } from '../shell/notices';
import { param } from '../shell/router';
import { holm } from '../text/command';
import { words } from '../text/words';
import { useDraft } from '../widgets/draft';
import { CheckField, type Choice, NameField, SelectField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { criteriaOf, type Match, socketOf, suggestedMatch } from './selector';

const MATCHES: Choice<Match>[] = [
  ['id', 'Its id'],
  ['serial', 'Its id and serial number'],
  ['port', 'Its port'],
];

const UNEDITED = { usbId: undefined, serial: undefined, ports: undefined };

/** Names a device, or replaces the settings of `old`. */
export function NamePanel({ entries, old }: { entries: UsbEntry[]; old?: UsbDevice }): VNode {
  const plugged = new Map(entries.filter(({ node }) => node).map((entry) => [socketOf(entry), entry]));
  const { values, bind, edit } = useDraft(
    {
      name: old?.name ?? '',
      project: old?.project ?? homeProject(),
      socket: old ? '' : param('on'),
      match: undefined as Match | undefined,
      usbId: old?.usb_id ?? '',
      serial: old?.serial ?? '',
      ports: old?.ports.join(', ') ?? '',
      optional: old?.optional ?? false,
    },
    (chosen) => {
      const entry = plugged.get(chosen.socket);
      if (!entry) return { socket: '' };
      const match = chosen.match ?? suggestedMatch(entry, entries);
      return { match, ...criteriaOf(entry, match) };
    },
  );
  const { name, project, optional } = values;
  const [usbId, serial, ports] = [values.usbId.trim(), values.serial.trim(), words(values.ports)];
  const replace = Boolean(old);
  const source = plugged.get(values.socket);
  const sources = [...plugged].map(
    ([socket, { node, port, usb_id, product }]): Choice<string> => [
      socket,
      `${usb_id} in ${port}${product ? `: ${product}` : ''}`,
      node ?? undefined,
    ],
  );

  async function submit(): Promise<undefined> {
    const body = { name, usb_id: usbId || undefined, serial: serial || undefined, ports, optional, replace };
    const { warnings } = await write('post', '/v1/usb-devices', { project, body });
    notify(`Saved USB device ${name}.`, warnings);
  }

  return (
    <FormPanel
      title={old ? `Replace USB device ${old.name}` : 'Name USB device'}
      command={holm('usb create', [name || 'NAME'], { id: usbId, serial, port: ports, optional, replace, project })}
      submitLabel="Save"
      isBlocked={!usbId && !serial && ports.length === 0}
      onSubmit={submit}
    >
      {!old && <NameField {...bind('name')} />}
      {old?.vm ? <p>The device stays assigned to {old.vm}.</p> : <ProjectField {...bind('project')} />}
      <SelectField
        label="Copy from"
        value={values.socket}
        onChange={(socket) => edit({ socket, match: undefined, ...UNEDITED })}
        choices={[['', 'No device'], ...sources]}
        help="A device matches if it meets all the criteria that you fill in below."
      />
      {source && (
        <SelectField
          label="Match by"
          value={values.match ?? 'id'}
          onChange={(match) => edit({ match, ...UNEDITED })}
          choices={MATCHES.filter(([match]) => match !== 'serial' || source.serial)}
          help="An id also matches an equal device on another node. A port follows a device that changes its id."
        />
      )}
      <div class="field-row">
        <TextField label="Id" {...bind('usbId')} help="For example `04b8:0e15`." />
        <TextField label="Serial number" {...bind('serial')} />
      </div>
      <TextField
        label="Ports"
        {...bind('ports')}
        help="`NODE=PORT`, or `PORT` for all nodes. Separate them with commas."
      />
      <CheckField
        label="Optional"
        {...bind('optional')}
        help="Holm reports no problem while the device is unplugged."
      />
    </FormPanel>
  );
}
