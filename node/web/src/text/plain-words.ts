// Plain words for the API's codes and ids.

import { count, gibibytes, mebibytes } from './units';

export function isId(text: string): boolean {
  return /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(text);
}

interface Coded {
  message: string;
  message_code?: string | null;
  message_args?: Record<string, unknown> | null;
}

function idsIn(value: unknown): string[] {
  if (typeof value === 'string') return isId(value) ? [value] : [];
  return Object.values(value ?? {}).flatMap(idsIn);
}

/** An event without its epoch. Ids become their last digits, because ids of one minute begin alike. */
export function eventDetails({ message, message_code: code, message_args: args }: Coded): string {
  if (code === 'placed') return `on ${args?.node}`;
  if (code === 'migration_reserved') return `to ${args?.node}`;
  if (code === 'handed_over') return `from ${args?.from} to ${args?.to}`;
  if (code === 'resized_to') {
    const [memory, disk] = [mebibytes(Number(args?.memory_mib)), gibibytes(Number(args?.disk_gib))];
    return `to ${count(Number(args?.vcpus), 'vCPU')}, ${memory} of memory and a root disk of ${disk}`;
  }
  return idsIn(args).reduce((text, id) => text.replaceAll(id, `…${id.slice(-6)}`), message);
}

/** For names such as `DiskReadOnly` and `vm-failed-over`. */
export function spacedWords(name: string): string {
  const words = name.replace(/(?<=[a-z])(?=[A-Z])|[-_]/g, ' ').toLowerCase();
  const spelled = words.replace(/\b(vm|vmm|kvm|nic|ups|usb|iso|cpu)\b/g, (word) => word.toUpperCase());
  return spelled.charAt(0).toUpperCase() + spelled.slice(1);
}

/** A cell of an earlier release sends no summary. */
export function eventSummary({ summary, name, what }: { summary?: string | null; name: string; what: string }): string {
  const sentence = summary ?? `${name}: ${what.replaceAll('-', ' ')}`;
  // A record without a name has its id in that place.
  return isId(name) ? sentence.replaceAll(name, `…${name.slice(-6)}`) : sentence;
}
