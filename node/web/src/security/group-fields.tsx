import type { VNode } from 'preact';
import { list } from '../api/client';
import { useQuery } from '../live/query';
import { CheckField } from '../widgets/fields';
import { Loaded } from '../widgets/page';

interface GroupFieldsProps {
  project: string;
  value: string[];
  onChange: (groups: string[]) => void;
}

/** A check box for each security group of the project. */
export function GroupFields({ project, value, onChange }: GroupFieldsProps): VNode {
  const query = useQuery(project, (signal) => list('/v1/security-groups', { project, signal }));
  return (
    <Loaded query={query}>
      {(groups) =>
        groups.map(({ name }) => (
          <CheckField
            key={name}
            label={`Security group ${name}`}
            value={value.includes(name)}
            onChange={(isIn) => onChange(isIn ? [...value, name] : value.filter((other) => other !== name))}
          />
        ))
      }
    </Loaded>
  );
}
