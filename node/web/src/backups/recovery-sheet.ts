// The passphrase of a repository, and the sheet that a user needs after the loss of the site.

import type { BackupRepository } from '../api/types';
import { quote } from '../text/command';

/** 32 characters, without those that are easily misread. */
const DIGITS = '0123456789abcdefghjkmnpqrstvwxyz';

/** 150 random bits, in the same form as from the `holm` command. */
export function newPassphrase(): string {
  const digits = Array.from(crypto.getRandomValues(new Uint8Array(30)), (byte) => DIGITS[byte % DIGITS.length]);
  return digits.join('').replace(/(.{5})(?=.)/g, '$1-');
}

export function recoverySheet(repository: BackupRepository, cluster: string, passphrase: string | undefined): string {
  const { name, created_at, location, endpoint, region } = repository;
  const fields = {
    Cluster: cluster,
    Repository: name,
    Created: created_at,
    Location: location,
    Endpoint: endpoint,
    Region: region,
    Passphrase: passphrase ?? '(write it here)',
  };
  const variables = endpoint
    ? [
        `export AWS_ENDPOINT_URL=${quote(endpoint)} AWS_REGION=${quote(region ?? '')}`,
        'export AWS_ACCESS_KEY_ID=KEY AWS_SECRET_ACCESS_KEY=SECRET',
      ]
    : [];
  const commands = [
    ...variables,
    `holm backup recover ${quote(location)} --to cluster.holm`,
    'holmd init --restore cluster.holm --name NEW_NAME --address ADDRESS --install-hypervisor --start',
    'holm node token create  # for each further machine',
    'holm node remove OLD_NODE --confirm-node-off  # for each old node',
    'holm backup restore --all',
    `holm backup repository take-over ${name}`,
  ];
  return [
    'Holm recovery sheet',
    Object.entries(fields)
      .flatMap(([label, value]) => (value ? `${`${label}:`.padEnd(12)}${value}` : []))
      .join('\n'),
    'Keep this sheet away from the site. After the loss of all nodes, install Holm on a new machine, and run:',
    commands.join('\n'),
    ...(endpoint ? ['If the objects were deleted, add --earlier-versions to the first holm command.'] : []),
  ]
    .join('\n\n')
    .concat('\n');
}
