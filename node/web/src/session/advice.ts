import { remoteCell } from '../api/remote';
import { inCell } from '../text/command';
import { session } from './session';

/** A command as the user must type it to reach the cluster of this page. Advice about signing in is for the top. */
export function advised(command: string): string {
  return remoteCell && session.peek().state === 'signed-in' ? inCell(command, remoteCell) : command;
}
