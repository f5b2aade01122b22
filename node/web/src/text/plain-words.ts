// Replaces the API's internal terms in messages. Scripts rely on those messages, so the API keeps them.

import { moment } from './units';

const CLASSES: Record<string, string> = {
  VCPU: 'vCPUs',
  MEMORY_MB: 'memory in MiB',
  DISK_GB: 'disk space in GiB',
  VMS: 'VMs',
};

const UUID = /\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b/g;

export function isId(text: string): boolean {
  return text.match(UUID)?.[0] === text;
}

export function className(resourceClass: string): string {
  return Object.hasOwn(CLASSES, resourceClass) ? (CLASSES[resourceClass] as string) : resourceClass;
}

/** `nameOf` gives the name of a record. Other ids become their last digits, because ids of one minute begin alike. */
export function plainWords(text: string, nameOf: (id: string) => string | undefined): string {
  return text
    .replace(/(?:,| at(?: its)?) epoch \d+|(?<=[Pp]laced on \S+) at revision \d+/g, '')
    .replace(/\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/g, (time) => moment(time))
    .replace(/(?<![\w.-])(?:VCPU|MEMORY_MB|DISK_GB|VMS)(?![\w-])/g, className)
    .replace(UUID, (id) => nameOf(id) ?? `…${id.slice(-6)}`);
}

/** For names such as `DiskReadOnly` and `vm-failed-over`. */
export function spacedWords(name: string): string {
  const words = name.replace(/(?<=[a-z])(?=[A-Z])|[-_]/g, ' ').toLowerCase();
  const spelled = words.replace(/\b(vm|vmm|kvm|nic|ups|iso|cpu)\b/g, (word) => word.toUpperCase());
  return spelled.charAt(0).toUpperCase() + spelled.slice(1);
}
