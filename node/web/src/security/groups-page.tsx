import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, write } from '../api/client';
import type { SecurityGroup } from '../api/types';
import { useQuery } from '../live/query';
import { ExplainPanel } from '../networks/explain-panel';
import { everyProject, homeProject, may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { DeletePanel } from '../widgets/delete-panel';
import { NameField, TextField } from '../widgets/fields';
import { CreateLink, Empty, Loaded, Page, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { RowAction, Table } from '../widgets/table';
import { AllowPanel, otherEnd, RevokePanel } from './rule-panels';

export function SecurityGroupsPage(): VNode {
  const query = useQuery('security-groups', (signal) => list('/v1/security-groups', { ...everyProject(), signal }));
  const canChange = may('POST /v1/security-groups');
  return (
    <Page
      title="Security groups"
      summary="A VM in a group passes only the connections that a rule allows"
      actions={
        <>
          <a class="button" href={panelHref('explain')}>
            Check a connection
          </a>
          {canChange && <CreateLink href={panelHref('create')} label="Create group" />}
        </>
      }
    >
      <Loaded query={query}>
        {(groups) =>
          groups.length === 0 ? (
            <Empty icon="shield" title="No security groups" text="A VM without a group passes all connections." />
          ) : (
            groups.map((group) => <Group key={group.id} group={group} canChange={canChange} />)
          )
        }
      </Loaded>
      {param('do') === 'explain' && <ExplainPanel />}
      {canChange && <OpenPanel groups={query.data ?? []} />}
    </Page>
  );
}

function Group({ group, canChange }: { group: SecurityGroup; canChange: boolean }): VNode {
  const { id, project, vms, rules } = group;
  const name = project === 'default' ? group.name : `${project}/${group.name}`;
  const members = vms.length > 0 ? `VMs: ${vms.join(', ')}` : 'No VMs. Add them on the Network tab of a VM.';
  return (
    <Section
      title={name}
      actions={
        canChange && (
          <>
            <RowAction verb="Add rule" name={`to ${name}`} href={panelHref('allow', id)} />
            {vms.length === 0 && <RowAction verb="Delete" name={name} href={panelHref('delete', id)} />}
          </>
        )
      }
    >
      <p class="muted">{[group.description, members].filter(Boolean).join(' · ')}</p>
      {rules.length === 0 ? (
        <Empty icon="shield" title="No rules" text="This group allows no connections." />
      ) : (
        <Table
          label={`Rules of ${name}`}
          rows={rules}
          rowKey={(rule) => rule.number}
          columns={[
            { title: 'Rule', cell: (rule) => rule.number },
            { title: 'Direction', cell: (rule) => (rule.direction === 'ingress' ? 'Incoming' : 'Outgoing') },
            { title: 'Protocol', cell: (rule) => rule.protocol ?? 'All' },
            { title: 'Ports', cell: (rule) => rule.ports ?? 'All' },
            { title: 'Other end', cell: otherEnd },
            rules.some((rule) => rule.description) && { title: 'Description', cell: (rule) => rule.description },
            canChange && {
              title: '',
              cell: ({ number }) => (
                <RowAction
                  verb="Remove"
                  name={`rule ${number} of ${name}`}
                  href={panelHref('revoke', `${id}/${number}`)}
                />
              ),
            },
          ]}
        />
      )}
    </Section>
  );
}

function OpenPanel({ groups }: { groups: SecurityGroup[] }): VNode | null {
  if (param('do') === 'create') return <CreateGroupPanel />;
  const extended = panelTarget('allow', groups);
  if (extended) return <AllowPanel group={extended} groups={groups} />;
  const rules = groups.flatMap((group) =>
    group.rules.map((rule) => ({ id: `${group.id}/${rule.number}`, group, rule })),
  );
  const revoked = panelTarget('revoke', rules);
  if (revoked) return <RevokePanel group={revoked.group} rule={revoked.rule} />;
  const doomed = panelTarget('delete', groups);
  if (!doomed) return null;
  const { id, name, project } = doomed;
  return (
    <DeletePanel
      noun="security group"
      name={name}
      cost="Its rules are deleted too. No VM is in it now."
      command={holm('security-group delete', [name], { project })}
      request={() => write('delete', '/v1/security-groups/{group}', { path: { group: id }, project })}
    />
  );
}

function CreateGroupPanel(): VNode {
  const [name, setName] = useState('');
  const [description, setDescription] = useState('');
  const [project, setProject] = useState(homeProject());

  async function submit(): Promise<undefined> {
    await write('post', '/v1/security-groups', { project, body: { name, description } });
    notify(`Created security group ${name}.`);
  }

  return (
    <FormPanel
      title="Create a security group"
      command={holm('security-group create', [name || 'NAME'], { description, project })}
      submitLabel="Create group"
      onSubmit={submit}
    >
      <NameField value={name} onChange={setName} />
      <ProjectField value={project} onChange={setProject} />
      <TextField label="Description" value={description} onChange={setDescription} />
      <p class="muted">The group allows all outgoing connections, and no incoming ones until you add rules.</p>
    </FormPanel>
  );
}
