import type { VNode } from 'preact';
import { list } from '../api/client';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { CheckField } from '../widgets/fields';
import { Loaded } from '../widgets/page';

interface GroupFieldsProps {
  project: string;
  value: string[];
  onChange: (groups: string[]) => void;
}

/** A check box for each security group of the project. */
export function GroupFields({ project, value, onChange }: GroupFieldsProps): VNode | null {
  const isAllowed = may('GET /v1/security-groups');
  const query = useQuery(isAllowed ? project : null, (signal) => list('/v1/security-groups', { project, signal }));
  if (!isAllowed) return null;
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
