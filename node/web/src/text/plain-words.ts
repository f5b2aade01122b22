// Replaces the API's internal terms in messages. Scripts rely on those messages, so the API keeps them.

const CLASSES: Record<string, string> = {
  VCPU: 'vCPUs',
  MEMORY_MB: 'memory in MiB',
  DISK_GB: 'disk space in GiB',
  VMS: 'VMs',
};

const UUID = /\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b/g;

export function className(resourceClass: string): string {
  return Object.hasOwn(CLASSES, resourceClass) ? (CLASSES[resourceClass] as string) : resourceClass;
}

/** `nameOf` gives the name of a record. Other ids become their first digits, which the `holm` command accepts too. */
export function plainWords(text: string, nameOf: (id: string) => string | undefined): string {
  return text
    .replace(/(?:,| at(?: its)?) epoch \d+/g, '')
    .replace(/(?<![\w.-])(?:VCPU|MEMORY_MB|DISK_GB|VMS)(?![\w-])/g, className)
    .replace(UUID, (id) => nameOf(id) ?? id.slice(0, 8));
}

/** For names such as `DiskReadOnly` and `vm-failed-over`. */
export function spacedWords(name: string): string {
  const words = name.replace(/(?<=[a-z])(?=[A-Z])|[-_]/g, ' ').toLowerCase();
  const spelled = words.replace(/\b(vm|vmm|kvm|nic|ups|iso|cpu)\b/g, (word) => word.toUpperCase());
  return spelled.charAt(0).toUpperCase() + spelled.slice(1);
}
