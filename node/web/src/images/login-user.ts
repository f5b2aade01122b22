import { read } from '../api/client';
import type { Vm } from '../api/types';
import { useQuery } from '../live/query';

/** The user who gets the VM's keys and password, if its image names one. */
export function useLoginUser({ cell, project, image, rescue }: Vm): string | undefined {
  const { id } = rescue ?? image;
  const query = useQuery(
    cell ? null : id,
    (signal) => read('/v1/images/{image}', { path: { image: id }, project, signal }),
    { isPreview: true },
  );
  return query.data?.properties?.os_admin_user;
}
