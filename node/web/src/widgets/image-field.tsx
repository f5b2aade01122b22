import type { VNode } from 'preact';
import { list } from '../api/client';
import type { Image } from '../api/types';
import { isRelease } from '../images/kinds';
import { useQuery } from '../live/query';
import { choicesOf, SelectField } from './fields';

interface ImageFieldProps {
  project: string;
  value: string;
  onChange: (image: string) => void;
  /** The label of the empty value. */
  none: string;
  help: string;
  isOffered?: (image: Image) => boolean;
}

/** Offers the images that the VMs of `project` can use. */
export function ImageField({
  project,
  none,
  isOffered = (image) => !isRelease(image),
  ...field
}: ImageFieldProps): VNode {
  const { data = [], problem } = useQuery(project, (signal) => list('/v1/images', { project, signal }));
  const names = [...new Set(data.filter(isOffered).map((image) => image.name))];
  return (
    <SelectField
      {...field}
      label="Image"
      choices={[['', none], ...choicesOf(names)]}
      help={problem?.message ?? field.help}
    />
  );
}
