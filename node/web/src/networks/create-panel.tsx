import type { VNode } from 'preact';
import { write } from '../api/client';
import { homeProject, isAdministrator } from '../session/session';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { useDraft } from '../widgets/draft';
import { NameField, SelectField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { lanOptions, lanRequest, NEW_LAN } from './lan';
import { LanFields } from './lan-fields';

export function CreateNetworkPanel(): VNode {
  const { values, edit, bind } = useDraft({
    name: '',
    project: homeProject(),
    kind: 'private',
    subnet: '',
    lan: NEW_LAN,
  });
  const { name, project, subnet, lan } = values;
  const isLan = values.kind === 'lan';

  async function submit(): Promise<undefined> {
    const body = isLan ? lanRequest(name, lan) : { name, subnet: subnet || undefined };
    notify(`Created network ${name}.`, (await write('post', '/v1/networks', { project, body })).warnings);
  }

  return (
    <FormPanel
      title="Create network"
      command={holm('network create', [name || 'NAME'], { ...(isLan ? lanOptions(lan) : { subnet }), project })}
      submitLabel="Create network"
      onSubmit={submit}
    >
      <NameField {...bind('name')} />
      <ProjectField {...bind('project')} />
      {isAdministrator() && (
        <SelectField
          label="Kind"
          {...bind('kind')}
          choices={[
            ['private', 'Private'],
            ['lan', 'Your LAN'],
          ]}
          help={
            isLan
              ? 'Each VM is a machine on your LAN, with its own address.'
              : 'Other machines reach these VMs only through published ports.'
          }
        />
      )}
      {isLan ? (
        <LanFields lan={lan} onChange={(changed) => edit({ lan: changed })} />
      ) : (
        <TextField
          label="Subnet"
          value={subnet}
          onChange={(text) => edit({ subnet: text.trim() })}
          placeholder="Choose a free subnet"
          help="For example, `10.90.0.0/16`."
        />
      )}
    </FormPanel>
  );
}
