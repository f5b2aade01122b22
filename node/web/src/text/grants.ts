import type { Grant } from '../api/types';
import { selectorText } from './selectors';

/** For example, `operator of shop in cells with region=north`. */
export function grantText({ role, project, cells }: Grant): string {
  return `${role}${project ? ` of ${project}` : ''}${cells.length > 0 ? ` in cells with ${selectorText(cells)}` : ''}`;
}
